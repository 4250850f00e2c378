package localfs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/filter"
	"github.com/ashlar/ashlar/protocol"
)

// Walk calls fn for every item below root that needs an object, in bytewise order of the object names. For an entry
// that cannot be stored (a device, a pipe, a socket, an unreadable folder) it calls skip with the reason, and
// continues. For an entry deleted or renamed since its folder was listed, the reason is fs.ErrNotExist, unless the
// entry was on another file system than root: that whole disk may have disappeared. An error from fn ends the walk.
func Walk(ctx context.Context, root string, fn func(Item) error, skip func(path string, err error)) error {
	return WalkChosen(ctx, root, filter.Filter{}, fn, skip)
}

// WalkChosen is Walk for what f includes. It reads no folder that f excludes as a whole.
func WalkChosen(ctx context.Context, root string, f filter.Filter, fn func(Item) error, skip func(path string, err error)) error {
	w := walker{ctx: ctx, root: root, filter: f, fn: fn, skip: skip}
	info, err := os.Stat(root)
	if err != nil {
		return protocol.Errorf(protocol.NotFound, "%w", err)
	}
	if !info.IsDir() {
		return protocol.Errorf(protocol.InvalidArgument, "%s is not a folder", root)
	}
	w.disk = diskOf(info)
	return w.visitFolder("", nil)
}

type walker struct {
	ctx    context.Context
	root   string
	filter filter.Filter
	fn     func(Item) error
	skip   func(string, error)
	// disk identifies the root's file system.
	disk uint64
}

// skipUnread calls skip for an unreadable folder or entry. onOtherDisk says whether the folder is on another file
// system than the root.
func (w *walker) skipUnread(rel string, onOtherDisk bool, err error) {
	if onOtherDisk && errors.Is(err, fs.ErrNotExist) {
		err = errors.New(err.Error()) // without its cause
	}
	w.skip(rel, err)
}

// visitFolder visits the folder rel and its entries. it is the folder's item, or nil for
// the root.
func (w *walker) visitFolder(rel string, it *Item) error {
	onOtherDisk := it != nil && it.OnOtherDisk
	entries, err := os.ReadDir(filepath.Join(w.root, rel))
	if err != nil {
		w.skipUnread(rel, onOtherDisk, err)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	// A folder with entries needs an object only if its mode is not the default.
	if it != nil && (it.Mode != defaultDirMode || err == nil && len(entries) == 0) && w.filter.Includes(it.ObjectName()) {
		if err := w.fn(*it); err != nil {
			return err
		}
	}
	sortEntries(entries)
	folder := ""
	if it != nil {
		folder = it.ObjectName()
	}
	for _, e := range entries {
		if err := w.ctx.Err(); err != nil {
			return protocol.Errorf(protocol.Canceled, "%w", err)
		}
		if !w.filter.Reaches(folder + sortKey(e)) {
			continue
		}
		if err := w.visitEntry(filepath.Join(rel, e.Name()), e, onOtherDisk); err != nil {
			return err
		}
	}
	return nil
}

// sortEntries sorts like the names of objects: the objects in a folder begin with "NAME/".
func sortEntries(entries []fs.DirEntry) {
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(sortKey(a), sortKey(b)) })
}

func sortKey(e fs.DirEntry) string {
	if e.IsDir() {
		return e.Name() + "/"
	}
	return e.Name()
}

const notStorable = "not a file, folder or symbolic link, so it is not copied"

// visitEntry visits an entry of a folder. onOtherDisk says whether the folder is on another file system than the root.
func (w *walker) visitEntry(rel string, e fs.DirEntry, onOtherDisk bool) error {
	info, err := e.Info()
	if err != nil {
		w.skipUnread(rel, onOtherDisk, err)
		return nil
	}
	if info.IsDir() != e.IsDir() {
		// Folders sort as "NAME/", so the entry would now be out of order, and the sorted comparison with the bucket
		// would treat its neighbors as missing.
		w.skip(rel, errors.New("has changed between file and folder since its folder was listed, so it is not copied"))
		return nil
	}
	it := ItemOf(filepath.ToSlash(rel), info)
	it.OnOtherDisk = onOtherDisk
	switch it.Type {
	case 0:
	case fs.ModeSymlink:
		if it.Target, err = os.Readlink(filepath.Join(w.root, rel)); err != nil {
			w.skipUnread(rel, onOtherDisk, err)
			return nil
		}
		it.Target = filepath.ToSlash(it.Target)
		it.Size = int64(len(it.Target))
	case fs.ModeDir:
		it.Size = 0
		it.OnOtherDisk = diskOf(info) != w.disk // some file systems report another disk for files than for their folder
		return w.visitFolder(rel, &it)
	case fs.ModeIrregular, fs.ModeIrregular | fs.ModeDir:
		// Unlike a pipe, an irregular file such as a Windows junction may lead to real files, so it is reported as a
		// failure rather than as Unsupported.
		w.skip(rel, errors.New(notStorable))
		return nil
	default:
		w.skip(rel, protocol.Errorf(protocol.Unsupported, notStorable))
		return nil
	}
	return w.fn(it)
}
