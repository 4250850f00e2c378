package target

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"runtime"
	"syscall"

	"github.com/ashlar/ashlar/internal/disk/syncfs"
)

// maxDirtyFolders bounds the folders that wait for an fsync.
const maxDirtyFolders = 4096

// markDirty notes that the folders above a name have changed.
func (f *folder) markDirty(name string) error {
	if f.hasSyncfs {
		return nil
	}
	f.syncing.Lock()
	defer f.syncing.Unlock()
	for name != "." {
		name = path.Dir(name)
		f.dirty[name] = true
	}
	if len(f.dirty) >= maxDirtyFolders {
		f.syncDirty()
	}
	return f.syncErr
}

func (f *folder) syncDirty() {
	for dir := range f.dirty {
		f.syncErr = cmp.Or(f.syncErr, f.explain(dir, f.syncFolder(dir, fsync)))
	}
	clear(f.dirty)
}

func (f *folder) syncFolder(dir string, sync func(*os.File) error) error {
	if runtime.GOOS == "windows" { // It cannot sync a folder.
		return nil
	}
	open, err := f.root.Open(dir)
	if err == nil {
		err = cmp.Or(sync(open), open.Close())
	}
	// The folder may have become empty and been removed. SMB has no fsync for folders.
	if isAny(err, fs.ErrNotExist, syscall.ENOTDIR, syscall.EINVAL, errors.ErrUnsupported) {
		return nil
	}
	return err
}

func (f *folder) Sync(context.Context) error {
	f.syncing.Lock()
	defer f.syncing.Unlock()
	var err error
	if f.syncDirty(); f.hasSyncfs {
		err = syncfs.Sync(f.top)
	}
	// On exFAT, macOS and Windows, only these calls flush the drive's write cache.
	if err = cmp.Or(err, f.syncFolder(".", (*os.File).Sync)); err == nil && f.lock != nil {
		err = f.lock.Sync()
	}
	f.syncErr = cmp.Or(f.syncErr, f.explain(".", err))
	return cmp.Or(f.syncErr, f.checkAttached())
}
