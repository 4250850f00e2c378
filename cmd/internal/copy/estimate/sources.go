package estimate

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/filter"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/protocol"
)

// Folders returns what `ashlar cp -r` would store of these folders. A path may also be that of a file.
func Folders(paths []string, f filter.Filter) Source {
	return func(ctx context.Context, visit func(Item) error, unread func(string, error)) error {
		return walkFolders(ctx, paths, f, func(root folder, it localfs.Item) error {
			return visit(Item{Shown: root.join(it.Path), Name: it.ObjectName(), Read: func(_ context.Context, use func(io.Reader) error) error {
				return root.read(it, use)
			}})
		}, unread)
	}
}

// SizeOfFolders returns the total size of the files that Folders would yield, skipping those that cannot be listed.
func SizeOfFolders(ctx context.Context, paths []string, f filter.Filter) (size int64) {
	// Errors are ignored here, because the estimate itself encounters them too.
	_ = walkFolders(ctx, paths, f, func(_ folder, it localfs.Item) error { size += it.Size; return nil }, func(string, error) {})
	return size
}

// folder is a path that the user has named, with its file info from the start of the run.
type folder struct {
	path string
	info fs.FileInfo
}

func walkFolders(ctx context.Context, paths []string, f filter.Filter, visit func(folder, localfs.Item) error, unread func(string, error)) error {
	var roots []folder
	for _, path := range paths {
		info, err := os.Stat(path)
		switch {
		case err != nil:
			return protocol.Errorf(protocol.NotFound, "%w", err)
		case !info.IsDir() && !info.Mode().IsRegular():
			return protocol.Errorf(protocol.InvalidArgument, "%s is neither a folder nor a file", protocol.Quote(path))
		}
		roots = append(roots, folder{path, info})
	}
	for _, root := range roots {
		var err error
		if root.info.IsDir() {
			err = localfs.WalkChosen(ctx, root.path, f, func(it localfs.Item) error { return visit(root, it) },
				func(path string, err error) { unread(root.join(path), root.explain(err, false)) })
		} else if f.Includes(root.info.Name()) {
			err = visit(root, localfs.ItemOf(root.info.Name(), root.info))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (root folder) join(below string) string {
	if !root.info.IsDir() {
		return root.path
	}
	return filepath.Join(root.path, below)
}

// read stops at the size that the file had when it was listed, because the file may keep growing.
func (root folder) read(it localfs.Item, use func(io.Reader) error) error {
	if it.Type != 0 {
		return use(strings.NewReader(it.Target))
	}
	file, err := os.Open(root.join(it.Path))
	if err != nil {
		return root.explain(err, it.OnOtherDisk)
	}
	defer file.Close()
	return use(io.LimitReader(file, it.Size))
}

// explain returns fs.ErrNotExist only if the file was really deleted. If its whole disk may have disappeared, it
// returns another error, so that the file counts as unread.
func (root folder) explain(err error, onOtherDisk bool) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if now, gone := os.Stat(root.path); gone != nil || !os.SameFile(now, root.info) || onOtherDisk {
		return errors.New(err.Error())
	}
	return err
}

// Store returns what `ashlar import` would copy from another S3 store. f sees the names below the last slash of a prefix.
func Store(from s3.ImportSource, places []s3.ImportPlace, f filter.Filter) Source {
	return func(ctx context.Context, visit func(Item) error, unread func(string, error)) error {
		return from.Walk(ctx, places, func(v s3.SourceVersion) error {
			above := v.Place.Prefix[:strings.LastIndex(v.Place.Prefix, "/")+1]
			if !f.Includes(strings.TrimPrefix(v.Name, above)) {
				return nil
			}
			shown := v.Place.Bucket + "/" + v.Name
			if v.ID != "" && v.ID != protocol.NullVersionID {
				shown += ", version " + v.ID
			}
			return visit(Item{Shown: shown, Name: v.Name, Read: v.Read})
		}, func(place s3.ImportPlace, err error) { unread(place.Bucket+"/"+place.Prefix, err) })
	}
}
