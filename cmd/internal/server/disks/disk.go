package disks

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// Disk is a folder that this process uses. It is safe for concurrent use.
type Disk struct {
	// These fields are constant once the disk is in a set.
	ID, Path string
	// Capacity limits the bytes of the disk's blockserver; 0 means the size of the file system.
	Capacity     uint64
	MetadataOnly bool
	// IsNew means that the disk was added during this start.
	IsNew bool
	// Encryption has the key of an encrypted disk. It is nil if the disk is unencrypted, or whyLocked is set.
	Encryption *atrest.Folder
	// whyLocked is set if the root key does not open the disk.
	whyLocked error
	// found is the folder of a late disk, as it was when the disk was locked.
	found Folder

	// Watcher has the disk's state, and is shared with its blockserver. Its Reads and Writes run the machine's own I/O on
	// the disk, and Checks runs the periodic checks of its roles (hung.go).
	diskwatch.Watcher

	// IsLiveCopy means that the folder was copied from under a running server (origin.go).
	IsLiveCopy atomic.Bool
	// isReplaced is set when the disk has been retired or given up.
	isReplaced atomic.Bool
	// tableDamage is what this start has found wrong with the table of the disk's metaserver (damage.go).
	tableDamage atomic.Pointer[error]
	// revision is that of the last record that this process has written to the disk.
	revision atomic.Uint64

	// users counts the calls of Use. After hasFailed is set, the disk is locked only while it has users, because the
	// open lock file prevents unmounting. After isClosed is set, it is never locked again.
	users               atomic.Int32
	hasFailed, isClosed atomic.Bool

	// mu guards the fields below (lock.go). It is held during I/O.
	mu   sync.Mutex
	lock io.Closer
	// lockInfo identifies the lock file. The file's identity changes when the disk is remounted.
	lockInfo fs.FileInfo
	// isBrief makes others wait for the lock, until endTurn is called.
	isBrief bool
	endTurn func()
}

// File returns the path of a file in the disk's folder.
func (d *Disk) File(name string) string { return filepath.Join(d.Path, name) }

// Use calls fn if the disk is still mounted at its folder, and keeps it locked meanwhile.
func (d *Disk) Use(fn func() error) error {
	d.users.Add(1)
	defer d.endUse()
	err := d.Check()
	if err != nil {
		return err
	}
	return fn()
}

// endUse unlocks a failed disk when its last user leaves.
func (d *Disk) endUse() {
	left := d.users.Add(-1)
	if left > 0 || !d.hasFailed.Load() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.users.Load() == 0 { // another may have come meanwhile
		d.closeLocks()
	}
}

// Check returns an error unless the disk is still mounted at its folder, and locked. Its reads are served from the page
// cache, so an idle disk can spin down.
func (d *Disk) Check() error {
	found, err := d.checkMarker()
	d.SetMount(found)
	if err != nil {
		d.release() // an open file would prevent unmounting
		return err
	}
	return d.acquire()
}

func (d *Disk) checkMarker() (diskwatch.State, error) {
	m, err := readMarker(d.File(MarkerFile))
	switch {
	case d.IsReplaced():
		return diskwatch.Absent, errReplaced
	case errors.Is(err, fs.ErrNotExist):
		return diskwatch.Absent, protocol.Errorf(protocol.Disk, "%s has no %s any more: the disk was unmounted or emptied", d.Path, MarkerFile)
	case err != nil:
		return diskwatch.Failed, err
	case m.Disk != d.ID:
		return diskwatch.Absent, protocol.Errorf(protocol.Disk, "%s is another disk now; mount the original one", d.Path)
	}
	return diskwatch.Works, nil
}

// IsWritable reports whether the disk is mounted at its folder, and not read-only.
func (d *Disk) IsWritable() bool {
	err := d.Use(func() error {
		f, err := os.OpenFile(d.File(LockFile), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return f.Close()
	})
	return err == nil
}

// close unlocks the disk for good. A disk that hangs is unlocked when it responds.
func (d *Disk) close() {
	d.isClosed.Store(true)
	AwaitAtMost(Timeout, d.release)
}

// IsEncrypted reports whether the disk has a key.
func (d *Disk) IsEncrypted() bool { return d.Encryption != nil }

// IsReplaced reports whether the disk has been retired or given up. It is never used again.
func (d *Disk) IsReplaced() bool { return d.isReplaced.Load() }

// NoteFailure records that a role has failed on the disk, so that the disk can be unmounted while nothing uses it.
func (d *Disk) NoteFailure() { d.hasFailed.Store(true) }

// CloseAfterWrites closes the disk when its pending writes have ended, however long they take.
func (d *Disk) CloseAfterWrites() {
	_ = d.Writes.Do(noTimeout, func() error {
		d.close()
		return nil
	})
}

// HasMetaFolder reports whether a metaserver has begun on the disk.
func (d *Disk) HasMetaFolder() bool { return !metaserver.IsEmpty(d.File(MetaFolder)) }
