package disks

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// Disk is a folder that this process uses.
type Disk struct {
	ID, Path     string
	Capacity     uint64
	MetadataOnly bool
	// Encryption has the key of an encrypted disk. It is nil if the disk is unencrypted, or whyLocked is set.
	Encryption *atrest.Folder
	whyLocked  error
	// found is the folder of a late disk, as it was when the disk was locked.
	found Folder
	// IsNew means that the disk was added during this start.
	IsNew bool
	// isReplaced is set when the disk has been retired or given up.
	isReplaced atomic.Bool

	// Reads and writes run the machine's own I/O on the disk, and checks the periodic checks of its roles (disks.go).
	Reads, Writes, Checks hung.Guard
	// IsLiveCopy means that the folder was copied from under a running server (origin.go).
	IsLiveCopy atomic.Bool
	// tableDamage is what this start has found wrong with the table of the disk's metaserver (damage.go).
	tableDamage atomic.Pointer[error]
	// revision is that of the last machine record that this process has written to the disk.
	revision atomic.Uint64
	// hasFailed is set once a role has failed. From then on the disk is locked only while it has users, because the open
	// lock file prevents unmounting. After isClosed is set, it is never locked again.
	hasFailed, isClosed atomic.Bool
	users               atomic.Int32

	// mu is held during I/O.
	mu   sync.Mutex
	lock io.Closer
	// locked identifies the lock file. The file's identity changes when the disk is remounted.
	locked fs.FileInfo
	// isBrief makes others wait for the lock, until endTurn is called (AwaitTurn).
	isBrief bool
	endTurn func()
}

// File returns the path of a file in the disk's folder.
func (d *Disk) File(name string) string { return filepath.Join(d.Path, name) }

// ErrInUse is the cause if another process has locked a disk.
var ErrInUse = errors.New("stop that one first, or name other folders")

// acquire locks the disk against other processes, unless this process already holds the lock.
func (d *Disk) acquire() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isClosed.Load() {
		return protocol.Errorf(protocol.Disk, "%s: %w", d.Path, fs.ErrClosed)
	}
	if now, err := os.Stat(d.File(LockFile)); err == nil && d.lock != nil && os.SameFile(now, d.locked) {
		return nil
	}
	d.releaseLocked()
	root, err := durable.OpenReal(d.Path)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	defer root.Close()
	lock, err := d.lockInTurn(root.Lock)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return refuse("%s is in use by another `ashlar server`; %w", d.Path, ErrInUse)
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%s: %w", d.Path, err)
	}
	d.lock = lock
	d.locked, _ = os.Stat(d.File(LockFile)) // without it, the next call locks again
	return nil
}

// lockInTurn waits for `ashlar doctor`, but not for another server. The caller holds d.mu.
func (d *Disk) lockInTurn(take func(name string) (io.Closer, error)) (io.Closer, error) {
	if !d.isBrief {
		if lock, err := take(LockFile); !errors.Is(err, syscall.EWOULDBLOCK) {
			return lock, err
		}
	}
	endTurn := AwaitTurn(d.Path)
	lock, err := take(LockFile)
	if err == nil && d.isBrief {
		d.endTurn = endTurn
	} else {
		endTurn()
	}
	return lock, err
}

// Use calls fn if the disk is still mounted at its folder, and keeps it locked meanwhile.
func (d *Disk) Use(fn func() error) error {
	d.users.Add(1)
	defer func() {
		if d.users.Add(-1) > 0 || !d.hasFailed.Load() {
			return
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.users.Load() == 0 {
			d.releaseLocked()
		}
	}()
	if err := d.Check(); err != nil {
		return err
	}
	return fn()
}

// close unlocks the disk for good. A disk that hangs is unlocked when it responds.
func (d *Disk) close() {
	d.isClosed.Store(true)
	AwaitAtMost(Timeout, d.release)
}

// IsWritable reports whether the disk is mounted at its folder, and not read-only.
func (d *Disk) IsWritable() bool {
	return d.Use(func() error {
		f, err := os.OpenFile(d.File(LockFile), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return f.Close()
	}) == nil
}

func (d *Disk) release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.releaseLocked()
}

func (d *Disk) releaseLocked() {
	if d.lock != nil {
		_ = d.lock.Close()
		d.lock = nil
	}
	if d.endTurn != nil {
		d.endTurn()
		d.endTurn = nil
	}
}

// Check returns an error unless the disk is still mounted at its folder, and locked. Its reads are served from the page
// cache, so an idle disk can spin down.
func (d *Disk) Check() error {
	m, err := readMarker(d.File(MarkerFile))
	switch {
	case d.IsReplaced():
		err = errReplaced
	case errors.Is(err, fs.ErrNotExist):
		err = protocol.Errorf(protocol.Disk, "%s has no %s any more: the disk was unmounted or emptied", d.Path, MarkerFile)
	case err == nil && m.Disk != d.ID:
		err = protocol.Errorf(protocol.Disk, "%s is another disk now; mount the original one", d.Path)
	case err == nil:
		return d.acquire()
	}
	d.release() // an open file would prevent unmounting
	return err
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

// HealAdvice returns the advice for a disk that was declared lost and has reappeared.
func HealAdvice(path string) string {
	return "If objects are damaged, first run `ashlar heal --from-disk " + path + "`"
}

// DescribeReplaced tells the operator what to do with a retired disk.
func DescribeReplaced(path string, metadataOnly bool) string {
	if metadataOnly {
		return path + " has no metadata any more, and is not used: empty it, or erase its disk after `ashlar cluster encrypt`. Then leave out --metadata-dir, or name the folder again as a new one"
	}
	return path + " is not encrypted, and has left the cluster: erase its disk. Then leave it out, or name it again as a new disk. " + HealAdvice(path)
}

var errReplaced = errors.New("the disk was replaced by another one")

// IsLocked reports whether a server uses the disk at path. It keeps no starting server from that disk.
func IsLocked(path string) bool {
	d := &Disk{Path: path, isBrief: true}
	if _, err := os.Stat(d.File(LockFile)); err != nil {
		return false
	}
	defer d.release()
	return errors.Is(d.acquire(), ErrInUse)
}

// WithLock calls fn while it has the lock of the disk at path. The error wraps ErrInUse if a server has it.
func WithLock(path string, fn func() error) error {
	d := &Disk{Path: path}
	err := d.acquire()
	if err != nil {
		return err
	}
	defer d.release()
	return fn()
}
