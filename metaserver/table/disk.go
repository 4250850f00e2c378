package table

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// disk is the file system that pebble uses. When pebble cannot write its files, it exits the process, panics on a
// goroutine of its own, or blocks writers forever. So disk does not report such failures to pebble. The first failure
// disables the table (*poison*). From then on the files are frozen, as if the process had crashed at that moment.
// Pebble still makes some changes while it shuts down. They go to memory and are lost.
//
// An SSTable that does not fit on a full disk is different, because no data is lost. Pebble retries after a pause, and
// continues once there is space.
type disk struct {
	vfs.FS
	// dir is the database's folder. Failures elsewhere, such as in the folder of a
	// checkpoint, are returned to pebble.
	dir    string
	health *health
	// runs is true once the database is open. Until then, only the output of a compaction may wait for space. If any
	// other file does not fit, opening fails.
	runs atomic.Bool
	// creates is true while pebble creates the database. It would sync the folder for each format since its first one, so
	// those syncs are left to endCreation.
	creates  atomic.Bool
	frozen   atomic.Bool
	makeRoom func() bool
	// keepFree is PebbleConfig.KeepFree.
	keepFree func(total uint64) uint64
	// memory receives all file changes after a disk failure has frozen the real files.
	memory *vfs.MemFS
}

func newDisk(real vfs.FS, dir string, h *health) *disk {
	return &disk{FS: real, dir: filepath.Clean(dir), health: h, memory: vfs.NewMem()}
}

// spacePause is the retry interval for writing an SSTable on a full disk.
const spacePause = 200 * time.Millisecond

// IsOutOfSpace reports whether an error says that a disk has no space, inode or quota left.
func IsOutOfSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// isTableFile reports whether a file is an SSTable or a blob file. The other files are logs, manifests and their
// markers, without which pebble cannot continue.
func isTableFile(name string) bool {
	return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob")
}

// isMerge reports whether a write belongs to a compaction. Pebble can do without its output for a while, even while it
// opens the database.
func isMerge(c vfs.DiskWriteCategory) bool {
	return c == "pebble-compaction" || c == "pebble-blob-file-rewrite"
}

// waitsForRoom reports whether pebble tries a file again later if there is no space for it
// now.
func (d *disk) waitsForRoom(name string, c vfs.DiskWriteCategory) bool {
	return isTableFile(name) && (d.runs.Load() || isMerge(c))
}

// checkMergeFits returns ENOSPC if size more bytes of compaction output would use the reserved free space.
func (d *disk) checkMergeFits(size int) error {
	if d.keepFree == nil {
		return nil
	}
	usage, err := d.GetDiskUsage(d.dir)
	if err == nil && usage.TotalBytes > 0 && usage.AvailBytes < d.keepFree(usage.TotalBytes)+uint64(size) {
		return syscall.ENOSPC
	}
	return nil
}

// freezeOnFailure handles a failed file operation, and reports whether it has stopped all further writes to disk. If
// waits is set, pebble retries this file, so a full disk only causes a pause.
func (d *disk) freezeOnFailure(name, what string, waits bool, err error) bool {
	if filepath.Dir(name) != d.dir || errors.Is(err, fs.ErrNotExist) {
		return false
	}
	if waits && IsOutOfSpace(err) {
		time.Sleep(spacePause)
		return false
	}
	d.frozen.Store(true)
	_ = d.health.recordFailure(what+" "+filepath.Base(name), err)
	return true
}

// verbSync names the only file operation that is never retried.
const verbSync = "sync"

// changeFile runs one mutating file operation by calling real. After a fatal disk failure it calls simulated instead,
// which leaves the disk untouched.
func (d *disk) changeFile(name, what string, c vfs.DiskWriteCategory, real, simulated func() error) error {
	if !d.frozen.Load() {
		waits := d.waitsForRoom(name, c)
		err := real()
		// Never retry an fsync: after a failure the kernel may have dropped the data, and a second fsync would not
		// report that. Space is still freed, so that the server can restart.
		if IsOutOfSpace(err) && d.makeRoom != nil && !waits && d.makeRoom() && what != verbSync {
			err = real()
		}
		if err == nil || !d.freezeOnFailure(name, what, waits, err) {
			return err
		}
	}
	return simulated()
}

func (d *disk) createFile(name string, c vfs.DiskWriteCategory, real func() (vfs.File, error)) (f vfs.File, err error) {
	err = d.changeFile(name, "create", c, func() error {
		f, err = real()
		if err == nil {
			f = &file{File: f, disk: d, name: name, category: c}
		}
		return err
	}, func() error {
		if err := d.memory.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			return err
		}
		f, err = d.memory.Create(name, vfs.WriteCategoryUnspecified)
		return err
	})
	return f, err
}

// Create implements vfs.FS.
func (d *disk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.createFile(name, c, func() (vfs.File, error) { return d.FS.Create(name, c) })
}

// ReuseForWrite implements vfs.FS. It creates a new log instead of recycling the old one. An encrypted file needs a new
// salt, and each checkpoint would copy the old content too.
func (d *disk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.createFile(to, c, func() (vfs.File, error) {
		// The old file is gone already if this call is repeated after a full disk.
		if err := d.FS.Remove(from); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		return d.FS.Create(to, c)
	})
}

// isInMemory reports whether a file exists only in memory.
func (d *disk) isInMemory(name string) bool {
	if !d.frozen.Load() {
		return false
	}
	_, err := d.memory.Stat(name)
	return err == nil
}

// Open implements vfs.FS.
func (d *disk) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if d.isInMemory(name) {
		return d.memory.Open(name, opts...)
	}
	return d.FS.Open(name, opts...)
}

// Stat implements vfs.FS.
func (d *disk) Stat(name string) (vfs.FileInfo, error) {
	if d.isInMemory(name) {
		return d.memory.Stat(name)
	}
	return d.FS.Stat(name)
}

// OpenDir implements vfs.FS.
func (d *disk) OpenDir(name string) (vfs.File, error) {
	f, err := d.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	guarded := &file{File: f, disk: d, name: filepath.Join(name, "folder")}
	if filepath.Clean(name) == d.dir {
		return ownFolder{guarded}, nil
	}
	return guarded, nil
}

// ownFolder is the open folder of the database.
type ownFolder struct{ *file }

// Sync implements vfs.File.
func (f ownFolder) Sync() error {
	if f.disk.creates.Load() {
		return nil
	}
	return f.file.Sync()
}

// endCreation makes the names of a new database's files durable.
func (d *disk) endCreation() error {
	if !d.creates.Swap(false) {
		return nil
	}
	folder, err := d.OpenDir(d.dir)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

// Rename implements vfs.FS.
func (d *disk) Rename(from, to string) error {
	return d.changeFile(to, "rename", vfs.WriteCategoryUnspecified, func() error { return d.FS.Rename(from, to) }, func() error {
		if d.isInMemory(from) {
			return d.memory.Rename(from, to)
		}
		return nil
	})
}

// Remove implements vfs.FS. After a fatal disk failure it removes nothing from disk; pebble removes such files at the
// next start.
func (d *disk) Remove(name string) error {
	switch {
	case d.isInMemory(name):
		return d.memory.Remove(name)
	case d.frozen.Load():
		return nil
	}
	return d.FS.Remove(name)
}

// RemoveAll implements vfs.FS.
func (d *disk) RemoveAll(name string) error {
	if d.frozen.Load() {
		return nil
	}
	return d.FS.RemoveAll(name)
}

// Unwrap implements vfs.FS.
func (d *disk) Unwrap() vfs.FS { return d.FS }

// file wraps a file on the real disk. After a fatal disk failure, all writes to it are discarded. A write to an SSTable
// then returns an error, because pebble would read the data back.
type file struct {
	vfs.File
	disk   *disk
	name   string
	closed atomic.Bool
	// category says why pebble writes the file.
	category vfs.DiskWriteCategory
	// unchecked is how many bytes a compaction may still write before it checks the free space again.
	unchecked int
}

// checkEvery is the number of bytes between two checks of the free space.
const checkEvery = 256 << 10

var errFrozen = errors.New("the metadata table has failed and writes nothing any more")

func (f *file) guardWrite(what string, real func() error) error {
	if f.closed.Load() {
		return fs.ErrClosed
	}
	err := f.disk.changeFile(f.name, what, f.category, real, func() error {
		if isTableFile(f.name) {
			return errFrozen
		}
		return nil
	})
	if err != nil && isTableFile(f.name) {
		// When pebble cannot write a table file, it does not close the file and tries again
		// with a new one. So the file is closed here. Otherwise more and more files would
		// stay open.
		_ = f.Close()
	}
	return err
}

// Close implements vfs.File. It may be called more than once.
func (f *file) Close() error {
	if f.closed.Swap(true) {
		return nil
	}
	return f.File.Close()
}

// Write implements vfs.File.
func (f *file) Write(p []byte) (int, error) {
	left := p // a second attempt continues where the first one ended
	if err := f.guardWrite("write", func() error {
		if f.unchecked -= len(left); f.unchecked < 0 && isMerge(f.category) && isTableFile(f.name) {
			if err := f.disk.checkMergeFits(len(left) + checkEvery); err != nil {
				return err
			}
			f.unchecked = checkEvery
		}
		n, err := f.File.Write(left)
		left = left[n:]
		return err
	}); err != nil {
		return len(p) - len(left), err
	}
	return len(p), nil
}

// WriteAt implements vfs.File.
func (f *file) WriteAt(p []byte, at int64) (int, error) {
	if err := f.guardWrite("write", func() error { _, err := f.File.WriteAt(p, at); return err }); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Sync implements vfs.File.
func (f *file) Sync() error { return f.guardWrite(verbSync, f.File.Sync) }

// SyncData implements vfs.File.
func (f *file) SyncData() error { return f.guardWrite(verbSync, f.File.SyncData) }

// SyncTo implements vfs.File.
func (f *file) SyncTo(length int64) (whole bool, err error) {
	err = f.guardWrite(verbSync, func() error { whole, err = f.File.SyncTo(length); return err })
	return whole, err
}
