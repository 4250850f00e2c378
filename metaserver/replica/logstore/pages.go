package logstore

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/ashlar/ashlar/protocol"
)

// closeTimeout bounds how long Close waits for a file that has failed. If a write ended in
// a panic, bbolt never releases its lock.
const closeTimeout = 2 * time.Second

// catchFaults returns errors for failures that would otherwise end the process. bbolt reads
// its file through a memory map, so a page that the disk cannot read causes a fault. And
// bbolt panics if it cannot use a page.
func catchFaults(fn func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch p := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }:
			// The disk may be dead. If it is not, the next start finds the damage.
			err = protocol.Errorf(protocol.Corrupt, "a page of the file cannot be read: %w", syscall.EIO)
		default:
			err = protocol.Errorf(protocol.Corrupt, "a page of the file cannot be used: %v", p)
		}
	}()
	return fn()
}

// guarded wraps the log database so that bbolt's panics and memory faults become errors (catchFaults).
type guarded struct {
	disk
	cfg Config
}

// freeSize returns the bytes of the pages that hold nothing.
func (g guarded) freeSize() int64 {
	database, ok := g.disk.(interface{ Stats() bbolt.Stats })
	if !ok {
		return 0
	}
	return int64(database.Stats().FreeAlloc)
}

// writeWithRoom calls write, and retries once if the disk was full and MakeRoom frees some space. A failed fsync or
// deletion is not retried. After other failures a retry is safe: bbolt has changed nothing, and a segmented log resumes
// where it stopped.
func (cfg Config) writeWithRoom(write func() error) error {
	err := catchFaults(write)
	var path *fs.PathError
	var rename *os.LinkError
	safe := errors.As(err, &path) && (path.Op == "write" || path.Op == "open") || errors.As(err, &rename)
	if isFull(err) && safe && cfg.MakeRoom != nil && cfg.MakeRoom() {
		return catchFaults(write)
	}
	return err
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

func (g guarded) FirstIndex() (i uint64, err error) {
	err = catchFaults(func() error { i, err = g.disk.FirstIndex(); return err })
	return i, err
}

func (g guarded) LastIndex() (i uint64, err error) {
	err = catchFaults(func() error { i, err = g.disk.LastIndex(); return err })
	return i, err
}

func (g guarded) GetLog(index uint64, l *raft.Log) error {
	return catchFaults(func() error { return g.disk.GetLog(index, l) })
}

func (g guarded) StoreLogs(l []*raft.Log) error {
	return g.cfg.writeWithRoom(func() error { return g.disk.StoreLogs(l) })
}

func (g guarded) DeleteRange(low, high uint64) error {
	return g.cfg.writeWithRoom(func() error { return g.disk.DeleteRange(low, high) })
}

func (g guarded) Set(k, v []byte) error {
	return g.cfg.writeWithRoom(func() error { return g.disk.Set(k, v) })
}

func (g guarded) Get(k []byte) (v []byte, err error) {
	err = catchFaults(func() error { v, err = g.disk.Get(k); return err })
	return v, err
}

// syncFile fsyncs an existing file. A process that was killed during a write may have left entries that are only in the
// page cache, and raft would count them as stored.
func (cfg Config) syncFile() error {
	f, err := os.OpenFile(cfg.Path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !cfg.NoSync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// checkPages checks the tree of an existing file (tree.go), while bbolt holds its lock.
func checkPages(path string) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
	if err != nil {
		return err
	}
	defer db.Close()
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	// Another process may have written until the lock was free.
	size, err := file.Seek(0, io.SeekEnd)
	if err == nil {
		_, err = checkTree(file, size, db.Info().PageSize)
	}
	return err
}
