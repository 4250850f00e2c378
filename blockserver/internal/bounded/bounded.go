// Package bounded keeps a disk that hangs from stalling the other disks of its node. A store looks for each block on all
// of its disks, and a system call cannot be interrupted. So an [FS] runs each call on a goroutine of its own, which the
// caller can leave behind.
//
// A busy disk may take long for one call. So a late call only makes the disk's watcher probe it, by reading a small file
// from the device. If the watcher finds it hung, all calls that wait, and all later ones, fail with [ErrHung]. The store
// treats that like any failed device.
//
// Invariants, by name:
//   - No shared memory: a call that was left behind has its own buffer, so it cannot touch one that the caller reuses.
//   - Locked until quiet: the disk's lock is released only after the last call has returned. So a late write cannot
//     overwrite that of the next owner.
package bounded

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/directio"
	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/internal/disk/hung"
)

// Waits are counted in ticks, so that the time in which the process was suspended does not count.
const (
	tick = time.Second
	// A call is late after lateTicks. The opening may take openTicks, and any other call callTicks.
	lateTicks, openTicks, callTicks = 2, int(diskwatch.HungAfter / tick), 120
	// confirmTicks is how often in a row the watcher must say that the disk hangs. After a suspension, it only seems so.
	confirmTicks = 2
	// unlimited is for the sync of a whole file system, which may have minutes of writes to do.
	unlimited = math.MaxInt
	// pieceSize is the most bytes that one call reads, or writes to the page cache. Up to smallSize, they need no pooled buffer.
	pieceSize, smallSize = 256 << 10, 4 << 10
)

// ErrHung is the error of all calls to a disk that has hung.
var ErrHung = fmt.Errorf("%w (%w)", hung.ErrNoResponse, syscall.ETIMEDOUT)

// FS is a durable.FS whose calls return even if the disk hangs.
type FS struct {
	inner   durable.FS
	watcher diskwatch.Watcher

	// running counts the calls that have not returned, including those that were left behind.
	running atomic.Int64
	// hasHung is closed by giveUp.
	hasHung chan struct{}
	giveUp  func()
}

// Open calls open, and wraps its result. The disk hangs if open or probe takes longer than diskwatch.HungAfter.
func Open(open func() (durable.FS, error), probe func(durable.FS)) (f *FS, err error) {
	f = &FS{hasHung: make(chan struct{})}
	f.giveUp = sync.OnceFunc(func() { close(f.hasHung) })
	f.inner, err = call(f, openTicks, open)
	f.watcher.SetProbe(func() {
		f.running.Add(1)
		defer f.running.Add(-1)
		if !f.isHung() {
			probe(f.inner)
		}
	})
	return f, err
}

// Watcher returns the watcher of the disk, which the store shares.
func (f *FS) Watcher() *diskwatch.Watcher { return &f.watcher }

// IsStuck reports whether the disk has hung, and some call has still not returned.
func (f *FS) IsStuck() bool { return f.isHung() && f.running.Load() > 0 }

func (f *FS) isHung() bool {
	select {
	case <-f.hasHung:
		return true
	default:
		return false
	}
}

// call returns the result of fn, or ErrHung. After that, it closes what fn may still open.
func call[T any](f *FS, maxTicks int, fn func() (T, error)) (none T, err error) {
	f.running.Add(1) // before the check, so that closeWhenQuiet misses no call
	if f.isHung() {
		f.running.Add(-1)
		return none, ErrHung
	}
	results := make(chan hung.Result[T])
	go func() {
		defer f.running.Add(-1)
		value, err := fn()
		select {
		case results <- hung.Result[T]{Value: value, Err: err}:
		case <-f.hasHung:
			if opened, ok := any(value).(io.Closer); ok && err == nil {
				_ = opened.Close()
			}
		}
	}()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for ticks, hungTicks := 1, 0; ticks <= maxTicks && hungTicks < confirmTicks; ticks++ {
		select {
		case r := <-results:
			return r.Value, r.Err
		case <-f.hasHung:
			return none, ErrHung
		case <-ticker.C:
		}
		if f.watcher.State() == diskwatch.Hung {
			hungTicks++
		} else {
			hungTicks = 0
		}
		if ticks%lateTicks == 0 {
			f.watcher.Suspect()
		}
	}
	f.giveUp()
	return none, ErrHung
}

func (f *FS) do(maxTicks int, fn func() error) error {
	_, err := call(f, maxTicks, func() (struct{}, error) { return struct{}{}, fn() })
	return err
}

// close closes c even after the disk has hung, so that it can be unmounted when it responds again.
func (f *FS) close(c io.Closer) error {
	closeOnce := sync.OnceValue(c.Close)
	err := f.do(callTicks, closeOnce)
	if errors.Is(err, ErrHung) {
		go func() { _ = closeOnce() }()
		return nil
	}
	return err
}

// lock is the lock of a disk.
type lock struct {
	fs    *FS
	inner io.Closer
}

// Close releases the lock once no call is left behind.
func (l lock) Close() error {
	if !l.fs.isHung() {
		return l.fs.close(l.inner)
	}
	if !l.fs.IsStuck() {
		return new(hung.Guard).Do(lateTicks*tick, l.inner.Close) // the disk may be opened again at once
	}
	go l.closeWhenQuiet()
	return nil
}

func (l lock) closeWhenQuiet() {
	for l.fs.IsStuck() {
		time.Sleep(tick / 5)
	}
	_ = l.inner.Close()
}

// Lock implements durable.FS.
func (f *FS) Lock(name string) (io.Closer, error) {
	inner, err := call(f, callTicks, func() (io.Closer, error) { return f.inner.Lock(name) })
	if err != nil {
		return nil, err
	}
	return lock{f, inner}, nil
}

func (f *FS) open(open func(string) (durable.File, error), name string) (durable.File, error) {
	inner, err := call(f, callTicks, func() (durable.File, error) { return open(name) })
	if err != nil {
		return nil, err
	}
	return file{f, inner}, nil
}

// Create implements durable.FS.
func (f *FS) Create(name string) (durable.File, error) { return f.open(f.inner.Create, name) }

// Open implements durable.FS.
func (f *FS) Open(name string) (durable.File, error) { return f.open(f.inner.Open, name) }

// OpenUpdate implements durable.FS.
func (f *FS) OpenUpdate(name string) (durable.File, error) { return f.open(f.inner.OpenUpdate, name) }

// ReadPastCache implements durable.FS. It never uses the caller's buffer.
func (f *FS) ReadPastCache(name string, limit int64, _ []byte) ([]byte, error) {
	return call(f, callTicks, func() ([]byte, error) { return f.inner.ReadPastCache(name, limit, nil) })
}

// Mkdir implements durable.FS.
func (f *FS) Mkdir(name string) error {
	return f.do(callTicks, func() error { return f.inner.Mkdir(name) })
}

// Rename implements durable.FS.
func (f *FS) Rename(oldName, newName string) error {
	return f.do(callTicks, func() error { return f.inner.Rename(oldName, newName) })
}

// Remove implements durable.FS.
func (f *FS) Remove(name string) error {
	return f.do(callTicks, func() error { return f.inner.Remove(name) })
}

// ReadDir implements durable.FS.
func (f *FS) ReadDir(name string) ([]durable.Entry, error) {
	return call(f, callTicks, func() ([]durable.Entry, error) { return f.inner.ReadDir(name) })
}

// Stat implements durable.FS.
func (f *FS) Stat(name string) (durable.Entry, error) {
	return call(f, callTicks, func() (durable.Entry, error) { return f.inner.Stat(name) })
}

// SyncDir implements durable.FS.
func (f *FS) SyncDir(name string) error {
	return f.do(callTicks, func() error { return f.inner.SyncDir(name) })
}

// SyncAll implements durable.FS.
func (f *FS) SyncAll() error { return f.do(unlimited, f.inner.SyncAll) }

// SyncAllTells implements durable.FS.
func (f *FS) SyncAllTells() bool {
	tells, _ := call(f, callTicks, func() (bool, error) { return f.inner.SyncAllTells(), nil })
	return tells
}

// Space implements durable.FS.
func (f *FS) Space() (durable.Space, error) { return call(f, callTicks, f.inner.Space) }

// Close implements durable.FS.
func (f *FS) Close() error { return f.close(f.inner) }

// file is an open file of an FS.
type file struct {
	fs    *FS
	inner durable.File
}

var pieces = sync.Pool{New: func() any { return new([pieceSize]byte) }}

// transfer calls move for each piece of p, with a buffer of the same length.
func transfer(p []byte, move func(piece, own []byte, offset int64) (int, error)) (done int, err error) {
	var own []byte
	if len(p) <= smallSize {
		own = make([]byte, len(p))
	} else {
		pooled := pieces.Get().(*[pieceSize]byte)
		own = pooled[:]
		defer func() {
			if !errors.Is(err, ErrHung) {
				pieces.Put(pooled)
			}
		}()
	}
	for done < len(p) && err == nil {
		size := min(len(p)-done, len(own))
		var n int
		n, err = move(p[done:done+size], own[:size], int64(done))
		done += n
	}
	return done, err
}

func (f file) ReadAt(p []byte, at int64) (int, error) {
	return transfer(p, func(piece, own []byte, offset int64) (int, error) {
		n, err := call(f.fs, callTicks, func() (int, error) { return f.inner.ReadAt(own, at+offset) })
		return copy(piece, own[:n]), err
	})
}

func (f file) WriteAt(p []byte, at int64) (int, error) {
	return transfer(p, func(piece, own []byte, offset int64) (int, error) {
		copy(own, piece)
		return call(f.fs, callTicks, func() (int, error) { return f.inner.WriteAt(own, at+offset) })
	})
}

// DirectLimits implements directio.File.
func (f file) DirectLimits() (limits directio.Limits) {
	if inner, ok := f.inner.(directio.File); ok {
		limits, _ = call(f.fs, callTicks, func() (directio.Limits, error) { return inner.DirectLimits(), nil })
	}
	return limits
}

// WriteDirect implements directio.File. The call owns b, so it needs no copy.
func (f file) WriteDirect(b *directio.Buffer, at int64) error {
	inner, ok := f.inner.(directio.File)
	if !ok {
		return directio.ErrRefused
	}
	return f.fs.do(callTicks, func() error { return inner.WriteDirect(b, at) })
}

func (f file) Size() (int64, error) { return call(f.fs, callTicks, f.inner.Size) }

func (f file) Allocate(size int64) error {
	return f.fs.do(callTicks, func() error { return f.inner.Allocate(size) })
}

func (f file) BeginWriting() { f.advise(f.inner.BeginWriting) }

func (f file) ForgetCache(from int64) { f.advise(func() { f.inner.ForgetCache(from) }) }

// advise runs a call without a result. If the disk hangs, the next call says so.
func (f file) advise(fn func()) {
	_ = f.fs.do(callTicks, func() error {
		fn()
		return nil
	})
}

func (f file) Sync() error { return f.fs.do(callTicks, f.inner.Sync) }

func (f file) Datasync() error { return f.fs.do(callTicks, f.inner.Datasync) }

func (f file) Close() error { return f.fs.close(f.inner) }
