package machine

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/foreign"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/internal/mount"
	"github.com/ashlar/ashlar/protocol"
)

// MinIOFolder marks a data folder of MinIO.
const MinIOFolder = ".minio.sys"

func refuseMinIOData(dir string) error {
	return refuse("%s has MinIO's data (%s), which is unchanged. `ashlar minio server DIR...`, with MinIO's folders and variables, moves it into a store in DIR/_ashlar and serves that. Or start on empty folders, and copy it with `ashlar import DIR...`",
		dir, MinIOFolder)
}

// folder is the result of inspecting, at startup, one directory named on the command line.
type folder struct {
	path     string
	capacity uint64
	// metadataOnly means that the folder was given as a metadata disk, which stores no blocks.
	metadataOnly bool
	// mount is the mount point of the folder's file system. unmounted is a mount point at or above the folder that is
	// configured for a disk, but has nothing mounted.
	mount, unmounted string
	// marker is the content of the folder's marker file, or nil if it has none. In that case, foreign names a file in
	// it that is not Ashlar's, if any.
	marker  *marker
	foreign string
	// isFormerDisk means that the folder has a machine's login.
	isFormerDisk bool
	// err says why the folder cannot be read.
	err error
}

// inspect looks at a folder, and changes nothing.
func inspect(path string) folder {
	f := folder{path: path, isFormerDisk: exists(filepath.Join(path, loginFile))}
	if f.mount, f.err = mount.PointOf(path); f.err != nil {
		return f
	}
	switch f.marker, f.err = readMarker(filepath.Join(path, markerFile)); {
	case f.err == nil && find(f.marker.Disks, f.marker.Disk) == nil:
		f.marker, f.err = nil, protocol.Errorf(protocol.Corrupt,
			"%s is damaged: it does not name its own disk; `ashlar rebuild` repairs it", filepath.Join(path, markerFile))
		return f
	case !errors.Is(f.err, fs.ErrNotExist):
		return f
	}
	names, err := foreign.ReadDirWithout(path) // the home folder of a service may be on its disk, too
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.err = protocol.Errorf(protocol.Disk, "%w", err)
		return f
	}
	harmless := []string{lockFile, markerFile + durablefile.TempSuffix, calledFile, calledFile + durablefile.TempSuffix}
	harmless = append(harmless, httpsFile) // the gateway may renew it while a disk is being replaced
	harmless = append(harmless, atrest.KeyFile, atrest.KeyFile+durablefile.TempSuffix, atrest.KeyFileCopy, atrest.KeyFileCopy+durablefile.TempSuffix)
	for _, e := range names {
		if !slices.Contains(harmless, e.Name()) {
			f.foreign = e.Name()
		}
	}
	if _, err := os.Stat(filepath.Join(path, MinIOFolder)); err == nil && f.foreign != "" {
		f.foreign = MinIOFolder
	}
	f.unmounted, f.err = mount.FindUnmounted(filepath.Join(path, blocksFolder), mount.Table, mount.Now)
	return f
}

// disk is a folder that this process uses.
type disk struct {
	id, path     string
	capacity     uint64
	metadataOnly bool
	// folder has the key of an encrypted disk. It is nil if the disk is unencrypted, or whyLocked is set.
	folder    *atrest.Folder
	whyLocked error
	// isNew means that the disk was added during this startup, and isReplaced that it has been retired (convert.go)
	// or given up (release.go).
	isNew      bool
	isReplaced atomic.Bool
	// hadNode means that a node has run on the disk in this process, or was renewed (rejoin.go).
	hadNode atomic.Bool
	// blockserver and metaserver keep the disk's roles running.
	blockserver, metaserver supervisor

	// reads and writes run the machine's own I/O on the disk, and checks the periodic checks of its roles (disks.go).
	reads, writes, checks hung.Guard
	// isLiveCopy means that the folder was copied from under a running server (origin.go).
	isLiveCopy atomic.Bool
	// tableDamage is what this start has found wrong with the table of the disk's metaserver (selfrepair.go).
	tableDamage atomic.Pointer[error]
	// revision is that of the last machine record that this process has written to the disk.
	revision atomic.Uint64
	// hasFailed is set once a role has failed. From then on the disk is locked only while it has users, because the open
	// lock file prevents unmounting. After isClosed is set, it is never locked again.
	hasFailed, isClosed atomic.Bool
	users               atomic.Int32

	// awayWhenFull is the id of the disk's metaserver if that is away for lack of space, or was when it left the Raft
	// group. Machine.mu guards it.
	awayWhenFull string

	// mu is held during I/O.
	mu   sync.Mutex
	lock io.Closer
	// locked identifies the lock file. The file's identity changes when the disk is remounted.
	locked fs.FileInfo
	// isBrief makes others wait for the lock, until endTurn is called (awaitTurn).
	isBrief bool
	endTurn func()
}

func (d *disk) file(name string) string { return filepath.Join(d.path, name) }

// errInUse is the cause if another process has locked a disk.
var errInUse = errors.New("stop that one first, or name other folders")

// acquire locks the disk against other processes, unless this process already holds the lock.
func (d *disk) acquire() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isClosed.Load() {
		return protocol.Errorf(protocol.Disk, "%s: %w", d.path, fs.ErrClosed)
	}
	if now, err := os.Stat(d.file(lockFile)); err == nil && d.lock != nil && os.SameFile(now, d.locked) {
		return nil
	}
	d.releaseLocked()
	root, err := durable.OpenReal(d.path)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	defer root.Close()
	lock, err := d.lockInTurn(root.Lock)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return refuse("%s is in use by another `ashlar server`; %w", d.path, errInUse)
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%s: %w", d.path, err)
	}
	d.lock = lock
	d.locked, _ = os.Stat(d.file(lockFile)) // without it, the next call locks again
	return nil
}

// lockInTurn waits for `ashlar doctor`, but not for another server. The caller holds d.mu.
func (d *disk) lockInTurn(take func(name string) (io.Closer, error)) (io.Closer, error) {
	if !d.isBrief {
		if lock, err := take(lockFile); !errors.Is(err, syscall.EWOULDBLOCK) {
			return lock, err
		}
	}
	endTurn := awaitTurn(d.path)
	lock, err := take(lockFile)
	if err == nil && d.isBrief {
		d.endTurn = endTurn
	} else {
		endTurn()
	}
	return lock, err
}

// use calls fn if the disk is still mounted at its folder, and keeps it locked meanwhile.
func (d *disk) use(fn func() error) error {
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
	if err := d.check(); err != nil {
		return err
	}
	return fn()
}

// close unlocks the disk for good. A disk that hangs is unlocked when it responds.
func (d *disk) close() {
	d.isClosed.Store(true)
	awaitAtMost(diskTimeout, d.release)
}

// isWritable reports whether the disk is mounted at its folder, and not read-only.
func (d *disk) isWritable() bool {
	return d.use(func() error {
		f, err := os.OpenFile(d.file(lockFile), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return f.Close()
	}) == nil
}

func (d *disk) release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.releaseLocked()
}

func (d *disk) releaseLocked() {
	if d.lock != nil {
		_ = d.lock.Close()
		d.lock = nil
	}
	if d.endTurn != nil {
		d.endTurn()
		d.endTurn = nil
	}
}

// check returns an error unless the disk is still mounted at its folder, and locked. Its reads are served from the page
// cache, so an idle disk can spin down.
func (d *disk) check() error {
	m, err := readMarker(d.file(markerFile))
	switch {
	case d.isReplaced.Load():
		err = errReplaced
	case errors.Is(err, fs.ErrNotExist):
		err = protocol.Errorf(protocol.Disk, "%s has no %s any more: the disk was unmounted or emptied", d.path, markerFile)
	case err == nil && m.Disk != d.id:
		err = protocol.Errorf(protocol.Disk, "%s is another disk now; mount the original one", d.path)
	case err == nil:
		return d.acquire()
	}
	d.release() // an open file would prevent unmounting
	return err
}
