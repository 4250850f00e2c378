package logstore

import (
	"bytes"
	"errors"
	"io"
	"os"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// bbolt reads its file through a memory map. A goroutine that waits in a page fault cannot be preempted, so the next
// garbage collection stops the whole process until the disk responds. A system call has no such effect. So beside
// segments, bbolt works on a copy of its file in memory, and each transaction reaches the disk through system calls.
// Locking the map into memory would not do: that needs a privilege or a limit, and FUSE drops locked pages too.

const (
	// maxCopied bounds the file that is copied into memory. Only a database that holds the log is larger.
	maxCopied = 128 << 20
	// copyBytes is the size of one read of that copy.
	copyBytes = 64 << 10
	// metaPages is the number of pages at the start of a bbolt file, one of which commits each transaction.
	metaPages = 2
)

var (
	errTooLarge  = errors.New("the database is too large to be copied into memory")
	errNoEntries = errors.New("a database in memory must not store log entries")
)

// unmapped is a database whose file on the disk is not mapped. Only one goroutine at a time may write to it.
type unmapped struct {
	*raftboltdb.BoltStore
	// file is locked. It is nil for a database that is not on a disk yet. The BoltStore owns memory.
	file, memory *os.File
	pageSize     int
	cfg          Config
	// flushed is the start of the file, as far as it needs no write. The file itself cannot tell: after a failed sync,
	// the page cache keeps pages that the disk lacks.
	flushed []byte
}

// openUnmapped locks the file and copies it. It writes nothing, but creates a missing file. If the file is empty, Set
// must not be called: a crash would leave half a database.
func (cfg Config) openUnmapped() (*unmapped, error) {
	file, err := os.OpenFile(cfg.Path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	u := &unmapped{file: file, cfg: cfg}
	if err := u.load(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return u, nil
}

func (u *unmapped) load() error {
	if err := lockFile(u.file); err != nil {
		return err
	}
	info, err := u.file.Stat()
	if err != nil {
		return err
	}
	if err := checkNotReplaced(u.file.Name(), info); err != nil {
		return err
	}
	if info.Size() > maxCopied {
		return errTooLarge
	}
	return u.openCopy(info.Size())
}

// openCopy opens a database in memory that has the first size bytes of the file.
func (u *unmapped) openCopy(size int64) (err error) {
	if u.memory, err = newMemoryFile(); err != nil {
		return err
	}
	if size > 0 {
		err = u.copyPages(size)
	}
	if err == nil {
		err = catchFaults(func() (err error) {
			u.BoltStore, err = raftboltdb.New(raftboltdb.Options{Path: u.memory.Name(), NoSync: true, BoltOptions: &bbolt.Options{
				NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
				OpenFile: func(string, int, os.FileMode) (*os.File, error) { return u.memory, nil },
			}})
			return err
		})
	}
	if err != nil {
		_ = u.memory.Close() // bbolt may have closed it
	}
	return err
}

// copyPages copies and checks the pages in use. Most of a small database is a hole, which takes no memory.
func (u *unmapped) copyPages(size int64) error {
	if err := u.memory.Truncate(size); err != nil {
		return err
	}
	buffer, zeros := make([]byte, copyBytes), make([]byte, copyBytes)
	for at := int64(0); at < size; at += copyBytes {
		part := buffer[:min(copyBytes, size-at)]
		_, err := u.file.ReadAt(part, at)
		if err == nil && !bytes.HasPrefix(zeros, part) {
			_, err = u.memory.WriteAt(part, at)
		}
		if err != nil {
			return err
		}
	}
	db, err := bbolt.Open(u.memory.Name(), 0o600, &bbolt.Options{
		ReadOnly: true, OpenFile: func(string, int, os.FileMode) (*os.File, error) { return duplicateFile(u.memory) },
	})
	if err != nil {
		return err
	}
	u.pageSize = db.Info().PageSize
	used, err := checkTree(u.memory, size, u.pageSize)
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	u.flushed = make([]byte, metaPages*u.pageSize)
	if _, err := u.memory.ReadAt(u.flushed, 0); err != nil {
		return err
	}
	return u.memory.Truncate(used)
}

func (u *unmapped) content() ([]byte, error) {
	return io.ReadAll(io.NewSectionReader(u.memory, 0, maxCopied))
}

// Set stores a value durably.
func (u *unmapped) Set(k, v []byte) error {
	// A transaction spares only the pages of the one before it, so the disk must not skip one. It lacks the one that
	// opened the database, or one that found it full.
	if err := u.flush(); err != nil {
		return err
	}
	if err := u.BoltStore.Set(k, v); err != nil {
		return err
	}
	return u.flush()
}

// flush writes the last transaction to the disk in bbolt's own order: its new pages, and after a sync its meta page. It
// writes in place, so that a vote needs no free space.
func (u *unmapped) flush() error {
	want, err := u.content()
	if err != nil {
		return err
	}
	split := metaPages * u.pageSize
	for _, span := range [][2]int{{split, len(want)}, {0, split}} {
		changed := false
		for at := span[0]; at < span[1]; at += u.pageSize {
			page := want[at:min(at+u.pageSize, len(want))]
			if bytes.HasPrefix(u.flushed[min(at, len(u.flushed)):], page) {
				continue
			}
			if _, err := u.file.WriteAt(page, int64(at)); err != nil {
				return err
			}
			changed = true
			u.cfg.reach("a page is written")
		}
		if changed && !u.cfg.NoSync {
			if err := u.file.Sync(); err != nil {
				return err
			}
		}
	}
	u.flushed = want
	return nil
}

func (u *unmapped) StoreLog(*raft.Log) error { return errNoEntries }

func (u *unmapped) StoreLogs([]*raft.Log) error { return errNoEntries }

func (u *unmapped) DeleteRange(_, _ uint64) error { return errNoEntries }

func (u *unmapped) Close() error { return errors.Join(u.file.Close(), u.BoltStore.Close()) }

// newTemporaryFile returns a file without a name, for systems that have no files in memory.
func newTemporaryFile() (*os.File, error) {
	f, err := os.CreateTemp("", "ashlar-raft-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
