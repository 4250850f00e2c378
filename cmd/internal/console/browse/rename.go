package browse

import (
	"errors"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
)

// rename gives an object or a folder another name in its bucket. It replaces nothing, unless the user merges two folders.
func rename(r *web.Request) error {
	from, err := parseItem(param(r, "item"))
	if err != nil {
		return err
	}
	bucket, to := r.PathValue("bucket"), r.PostFormValue("to")
	if err := protocol.CheckName(to); err != nil {
		return err
	}
	// An HTML text input drops line breaks. If the folder's name contains any, put them back, or the rename would move
	// the object to another folder.
	folder := folderOf(from.Name)
	if rest, stays := strings.CutPrefix(to, strings.NewReplacer("\n", "", "\r", "").Replace(folder)); stays {
		to = folder + rest
	}
	if from.IsFolder {
		return renameFolder(r, bucket, from.Name, strings.TrimSuffix(to, "/")+"/")
	}
	if strings.HasSuffix(to, "/") {
		to += strings.TrimPrefix(from.Name, folder)
	}
	_, err = r.Client.Move(r.Context(), client.Source{Bucket: bucket, Name: from.Name, Version: from.Version}, bucket, to, client.IfAbsent())
	if errors.Is(err, client.ErrPreconditionFailed) {
		return protocol.Errorf(protocol.PreconditionFailed, "there is an object %s already; choose another name, or delete that one first", protocol.Quote(to))
	}
	if err != nil {
		return explainChange(err, from.Name)
	}
	return r.Done(web.BucketURL(bucket, "", "prefix", folderOf(to)), "Renamed to "+toastName(to))
}

func renameFolder(r *web.Request, bucket, from, to string) error {
	if r.PostFormValue("merge") == "" {
		if err := checkNoFolder(r, bucket, to); err != nil {
			return err
		}
	}
	job, err := r.Client.MovePrefix(r.Context(), bucket, from, bucket, to)
	if err != nil {
		return err
	}
	listing := web.BucketURL(bucket, "", "prefix", folderOf(to))
	switch ended, isComplete := awaitLastJob(r, job); {
	case isComplete:
		return r.Done(listing, "Renamed to "+toastName(to))
	case hasFallenShort(ended):
		r.Alert("some objects still have their old names; to move them, rename the folder again with \"Merge folders\"")
		return r.Done(listing, "")
	}
	return r.Done(listing, "Began to rename to "+toastName(to))
}

func checkNoFolder(r *web.Request, bucket, folder string) error {
	for _, err := range r.Client.List(r.Context(), bucket, client.WithPrefix(folder), client.WithPageSize(1)) {
		if err != nil {
			return err
		}
		return protocol.Errorf(protocol.PreconditionFailed, "there is a folder %s already; choose another name, or tick \"Merge folders\"", protocol.Quote(folder))
	}
	return nil
}
