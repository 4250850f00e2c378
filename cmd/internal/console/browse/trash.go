package browse

import (
	"errors"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

type trashView struct {
	place
	Query      string
	Rows       []client.DeletedObject
	Pager      web.Pager
	Refusal    string
	OwnFolders []string
	IsOperator bool
	// Amount is the object count and size of the whole trash, or zero if the signed-in key may not read the usage.
	Amount client.Amount
}

func listTrash(r *web.Request) error {
	p, err := openPlace(r)
	if err != nil {
		return err
	}
	after, err := versionParam(r, "after-version")
	if err != nil {
		return err
	}
	v := trashView{place: p, Query: param(r, "q"), IsOperator: r.Who.Operator, Pager: r.Pager()}
	rows, more, err := web.TakePage(r.Client.ListDeleted(r.Context(), p.Bucket, client.WithPrefix(v.Query),
		client.StartAfterTrashed(param(r, "after"), after), client.WithPageSize(web.PageRows+1)))
	if isRefusal(err) {
		v.Refusal, v.OwnFolders = protocol.AsError(err).Detail, listOwnFolders(r, p.Bucket)
	} else if err != nil {
		return err
	}
	if v.Rows = rows; more {
		v.Pager = r.Pager(rows[web.PageRows-1].Name, rows[web.PageRows-1].Version.String())
	}
	u, err := r.Client.Usage(r.Context(), p.Bucket)
	if v.Amount = u.Trash; err != nil && !isRefusal(err) {
		return err
	}
	return p.render(r, "trash.html", "trash", v)
}

// causeText describes a client.DeletedObject.Cause for users.
func causeText(cause string) string {
	switch cause {
	case "prefix":
		return "deleted with its folder"
	case "expired":
		return "expired by a lifecycle rule"
	case "version":
		return "version deleted"
	}
	return cause
}

func undelete(r *web.Request) error {
	bucket, name := r.PathValue("bucket"), param(r, "name")
	version, err := protocol.ParseVersion(param(r, "trashed"))
	if err != nil {
		return err
	}
	opts := []client.Option{client.Trashed(version)}
	if r.PostFormValue("replace") != "" {
		opts = append(opts, client.Replacing())
	}
	if _, err = r.Client.Undelete(r.Context(), bucket, name, opts...); errors.Is(err, client.ErrPreconditionFailed) {
		return protocol.Errorf(protocol.PreconditionFailed, "there is an object with this name now; tick the box to replace it, or rename it first")
	} else if err != nil {
		return err
	}
	next := web.BucketURL(bucket, "/object", "name", name)
	if param(r, "from") == "trash" {
		next = web.BucketURL(bucket, "/trash", "q", param(r, "q"))
	}
	return r.Done(next, describeRestored(r, bucket, name))
}

// describeRestored reports that an object is back, and whether a lifecycle rule selects it.
func describeRestored(r *web.Request, bucket, name string) string {
	said := "Restored " + toastName(name)
	// The object becomes the current version, so rules for noncurrent ones do not select it.
	if rules, err := query.ListExpiry(r.Context(), r.Client, query.Restored{Bucket: bucket, Prefix: name, IsObject: true}); err != nil {
		said += ". The lifecycle rules could not be read, and one may expire it again"
	} else if len(rules) > 0 {
		said += ". A lifecycle rule may expire it again"
	}
	return said
}

func emptyTrash(r *web.Request) error {
	bucket := r.PathValue("bucket")
	if err := r.Confirm(bucket); err != nil {
		return err
	}
	done, err := r.Direct.EmptyTrash(r.DirectContext(), bucket, client.WithPrefix(param(r, "q")))
	what := text.Count(uint64(done.Objects), "object") + " (" + text.Size(uint64(done.Bytes)) + ")"
	if err != nil && done.Objects > 0 {
		return protocol.Errorf(protocol.KindOf(err), "stopped after %s; empty the trash again for the rest: %w", what, err)
	} else if err != nil {
		return err
	}
	return r.Done(web.BucketURL(bucket, "/trash"), "Deleted "+what+" permanently")
}
