package client

import (
	"context"
	"io/fs"
	"path"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
)

// FS returns a bucket as a read-only file system, which is also an fs.StatFS, an fs.SubFS and an fs.GlobFS. ctx
// applies to all its calls and files. It takes WithLevel and At. Without At each call sees the current state, so a walk
// may see concurrent changes.
//
// Objects are files with the methods of a Reader that was opened with OnDemand. The Sys of their fs.FileInfo is the
// Object. A directory exists while a name begins with its path and a slash, and has no date. The root exists while the
// bucket does.
//
// Some objects do not fit into a tree:
//
//   - a name that is no valid path (fs.ValidPath), such as "a//b" or "../a"
//   - an object "a/" with content; an empty one only makes the directory "a" exist
//   - "a/b" or even an empty "a/" beside an object "a", although "a/b" can be opened
//
// ReadDir of their directory returns the other entries, and then an error that matches fs.ErrInvalid. So a walk or
// os.CopyFS never succeeds without them. Glob matches the other entries.
//
// Open, Stat and ReadDir fail with an *fs.PathError. To tell a missing file from a directory, the key must be allowed
// to list; otherwise the error is fs.ErrPermission. Objects hide directories, and not the reverse, so that opening a
// file needs no listing.
func (c *Client) FS(ctx context.Context, bucket string, opts ...Option) fs.FS {
	o, err := applyOptions(verbFS, opts)
	if err == nil {
		err = protocol.CheckBucket(bucket)
	}
	return &bucketFS{ctx: ctx, client: c, bucket: bucket, level: WithLevel(o.level), at: At(pbversion.From(o.at)), invalid: err}
}

// bucketFS shows the names that begin with root, which is empty or ends in a slash.
type bucketFS struct {
	ctx          context.Context
	client       *Client
	bucket, root string
	level, at    Option
	// invalid is the error of all calls if the arguments of FS were wrong.
	invalid error
	// skipsMisfits lets ReadDir leave out the objects that do not fit into a tree without an error.
	skipsMisfits bool
}

// Open opens a file or a directory.
func (f *bucketFS) Open(name string) (fs.File, error) {
	var r *Reader
	dir, err := f.resolve(name, protocol.MaxListPage, func(object string) (err error) {
		r, err = f.client.Get(f.ctx, f.bucket, object, f.level, f.at, OnDemand())
		return err
	})
	switch {
	case err != nil:
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	case dir != nil:
		return dir, nil
	}
	return &bucketFile{r}, nil
}

// Stat describes a file or a directory without opening it.
func (f *bucketFS) Stat(name string) (fs.FileInfo, error) {
	var o Object
	dir, err := f.resolve(name, 1, func(object string) (err error) {
		o, err = f.client.Stat(f.ctx, f.bucket, object, f.level, f.at)
		return err
	})
	switch {
	case err != nil:
		return nil, &fs.PathError{Op: "stat", Path: name, Err: err}
	case dir != nil:
		return dir.Stat()
	}
	return infoOfObject(o), nil
}

// Sub returns the file system below dir, which need not exist.
func (f *bucketFS) Sub(dir string) (fs.FS, error) {
	if !fs.ValidPath(dir) {
		return nil, &fs.PathError{Op: "sub", Path: dir, Err: fs.ErrInvalid}
	}
	sub := *f
	sub.root = f.prefixOf(dir)
	return &sub, nil
}

// Glob returns the paths that match a pattern. fs.Glob alone would silently drop each directory whose ReadDir fails.
func (f *bucketFS) Glob(pattern string) ([]string, error) {
	lenient := *f
	lenient.skipsMisfits = true
	return fs.Glob(struct{ fs.StatFS }{&lenient}, pattern)
}

func (f *bucketFS) prefixOf(dir string) string {
	if dir == "." {
		return f.root
	}
	return f.root + dir + "/"
}

// resolve calls lookUp for the object with this path, and returns a nil directory if the object exists. Otherwise it
// returns the directory at that path, with its first entries. For a missing path the error is fs.ErrNotExist itself,
// because os.IsNotExist accepts no other.
func (f *bucketFS) resolve(name string, entries int, lookUp func(object string) error) (*bucketDir, error) {
	switch {
	case f.invalid != nil:
		return nil, f.invalid
	case !fs.ValidPath(name):
		return nil, fs.ErrInvalid
	}
	missing := fs.ErrNotExist
	if name != "." && protocol.CheckName(f.root+name) == nil {
		switch err := lookUp(f.root + name); protocol.KindOf(err) {
		case 0:
			return nil, nil
		case protocol.NotFound:
		case protocol.Unauthorized:
			missing = err // A key for the prefix "a/" may not look up "a".
		default:
			return nil, err
		}
	}
	dir := &bucketDir{fsys: f, path: name, prefix: f.prefixOf(name)}
	if protocol.CheckPrefix(dir.prefix) != nil {
		return nil, missing
	}
	if err := dir.listMore(entries); err != nil {
		return nil, err
	}
	if dir.after == "" && name != "." {
		return nil, missing
	}
	return dir, nil
}

// bucketFile is an open object.
type bucketFile struct{ *Reader }

// Stat describes the version that is being read.
func (f *bucketFile) Stat() (fs.FileInfo, error) { return infoOfObject(f.Object()), nil }

// fileInfo describes an object, or a directory if object is nil.
type fileInfo struct {
	name   string
	object *Object
}

func infoOfObject(o Object) fileInfo { return fileInfo{path.Base(o.Name), &o} }

// Name returns the last element of the path.
func (i fileInfo) Name() string { return i.name }

// IsDir reports whether i describes a directory rather than an object.
func (i fileInfo) IsDir() bool { return i.object == nil }

// Mode is read-only for everybody, whatever the key may do.
func (i fileInfo) Mode() fs.FileMode {
	if i.IsDir() {
		return fs.ModeDir | 0o555
	}
	return 0o444
}

// Size is 0 for a directory.
func (i fileInfo) Size() int64 {
	if i.IsDir() {
		return 0
	}
	return i.object.Size
}

// ModTime is Object.Modified, and zero for a directory.
func (i fileInfo) ModTime() time.Time {
	if i.IsDir() {
		return time.Time{}
	}
	return i.object.Modified
}

// Sys returns the Object, and nil for a directory.
func (i fileInfo) Sys() any {
	if i.IsDir() {
		return nil
	}
	return *i.object
}
