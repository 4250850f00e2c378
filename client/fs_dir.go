package client

import (
	"cmp"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// bucketDir is an open directory of a bucketFS. It lists one page at a time.
type bucketDir struct {
	fsys         *bucketFS
	path, prefix string
	// unread are listed, and not returned yet. after is the last key that was listed.
	unread        []fs.DirEntry
	after         string
	ended, closed bool
	// files are the listed files whose names are prefixes of the last entry. A file hides a directory of the same name,
	// and only these files can still do so. The directory may be listed much later: "a", "a.txt", "a/".
	files []string
	// misfit is the first listed key that no entry stands for.
	misfit string
}

// listMore lists up to n more keys.
func (d *bucketDir) listMore(n int) error {
	f := d.fsys
	for e, err := range f.client.List(f.ctx, f.bucket, f.level, f.at, WithPrefix(d.prefix), WithDelimiter("/"), StartAfter(d.after), WithPageSize(n)) {
		if err != nil {
			return err
		}
		d.add(e)
		if n--; n == 0 {
			return nil
		}
	}
	d.ended = true
	return nil
}

func (d *bucketDir) add(e Entry) {
	d.after = e.Key()
	name := strings.TrimSuffix(strings.TrimPrefix(e.Key(), d.prefix), "/")
	d.files = slices.DeleteFunc(d.files, func(file string) bool { return !strings.HasPrefix(name, file) })
	switch {
	case e.Key() == d.prefix && e.Size == 0: // a folder marker
	case name == "." || !fs.ValidPath(name) || slices.Contains(d.files, name):
		d.misfit = cmp.Or(d.misfit, e.Key())
	case !e.IsPrefix():
		d.files = append(d.files, name)
		d.unread = append(d.unread, fs.FileInfoToDirEntry(infoOfObject(e.Object)))
	default:
		d.unread = append(d.unread, fs.FileInfoToDirEntry(fileInfo{name: name}))
	}
}

// ReadDir returns the next n entries in the order of the bucket, or all if n is not positive. If an object does not fit
// into the tree, the directory ends with an error.
func (d *bucketDir) ReadDir(n int) (entries []fs.DirEntry, err error) {
	if d.closed {
		err = fs.ErrClosed
	}
	for err == nil && !d.ended && (n <= 0 || len(d.unread) < n) {
		err = d.listMore(protocol.MaxListPage)
	}
	count := len(d.unread)
	if n > 0 {
		count = min(count, n)
	}
	entries, d.unread = d.unread[:count:count], d.unread[count:]
	isAtEnd := err == nil && (n <= 0 || count == 0)
	if isAtEnd && d.misfit != "" && !d.fsys.skipsMisfits {
		err = protocol.Errorf(protocol.InvalidArgument,
			"%s is left out, because it is no valid path or an object has the name of that directory; use List and Get, or rename it",
			protocol.Quote(d.misfit))
	}
	switch {
	case err != nil:
		err = &fs.PathError{Op: "readdir", Path: d.path, Err: err}
	case n > 0 && count == 0:
		err = io.EOF
	}
	return entries, err
}

// Stat describes the directory.
func (d *bucketDir) Stat() (fs.FileInfo, error) { return fileInfo{name: path.Base(d.path)}, nil }

// Read always fails.
func (d *bucketDir) Read([]byte) (int, error) {
	return 0, &fs.PathError{Op: "read", Path: d.path, Err: protocol.Errorf(protocol.InvalidArgument, "this is a directory; use ReadDir")}
}

// Close never fails.
func (d *bucketDir) Close() error {
	d.closed, d.unread = true, nil
	return nil
}
