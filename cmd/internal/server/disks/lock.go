package disks

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/protocol"
)

// A disk has two locks. The lock file keeps two processes from using the disk at once, and safety rests on it alone.
// The lock on the folder itself, the turn, tells a brief user such as `ashlar doctor` from a server: only a brief user
// keeps it. So a server that finds the disk locked waits for its turn, and gives up only if the disk is still locked then.

// ErrInUse is the cause if another process has locked a disk.
var ErrInUse = errors.New("stop that one first, or name other folders")

// acquire locks the disk against other processes, unless this process already holds the lock.
func (d *Disk) acquire() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isClosed.Load() {
		return protocol.Errorf(protocol.Disk, "%s: %w", d.Path, fs.ErrClosed)
	}
	info, err := os.Stat(d.File(LockFile))
	if err == nil && d.lock != nil && os.SameFile(info, d.lockInfo) {
		return nil
	}
	d.closeLocks()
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
	d.lockInfo, _ = os.Stat(d.File(LockFile)) // without it, the next call locks again
	return nil
}

// lockInTurn waits for a brief user, but not for a server. The caller holds d.mu.
func (d *Disk) lockInTurn(tryLock func(name string) (io.Closer, error)) (io.Closer, error) {
	if !d.isBrief {
		lock, err := tryLock(LockFile)
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return lock, err
		}
	}
	endTurn := AwaitTurn(d.Path)
	lock, err := tryLock(LockFile)
	if err == nil && d.isBrief {
		d.endTurn = endTurn
	} else {
		endTurn()
	}
	return lock, err
}

// release unlocks the disk until its next use.
func (d *Disk) release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closeLocks()
}

// closeLocks gives up the lock file and the turn. The caller holds d.mu.
func (d *Disk) closeLocks() {
	if d.lock != nil {
		_ = d.lock.Close()
		d.lock = nil
	}
	if d.endTurn != nil {
		d.endTurn()
		d.endTurn = nil
	}
}

// IsLocked reports whether a server uses the disk at path. It keeps no starting server from that disk.
func IsLocked(path string) bool {
	d := &Disk{Path: path, isBrief: true}
	_, err := os.Stat(d.File(LockFile))
	if err != nil {
		return false // locking would create the file
	}
	defer d.release()
	err = d.acquire()
	return errors.Is(err, ErrInUse)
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
