package crashfs

import (
	"errors"
	"io"
	"io/fs"
	"syscall"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/directio"
)

// file is an open inode.
type file struct {
	fs       *FS
	node     *inode
	name     string
	writable bool
}

var (
	_ durable.File  = (*file)(nil)
	_ directio.File = (*file)(nil)
)

func (f *file) ReadAt(p []byte, off int64) (n int, err error) {
	defer f.fs.beginOp(VerbRead, f.name, &err)()
	if err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, pathError(VerbRead, f.name, fs.ErrInvalid)
	}
	if off < int64(len(f.node.data)) {
		n = copy(p, f.node.data[off:])
	}
	if n < len(p) {
		err = io.EOF
	}
	return n, err
}

func (f *file) WriteAt(p []byte, off int64) (n int, err error) {
	defer f.fs.beginOp(VerbWrite, f.name, &err)()
	switch {
	case err == ErrCrashed:
		return 0, err
	case errors.Is(err, ErrCrashed) || errors.Is(err, syscall.ENOSPC):
		n = f.writeFitting(p[:len(p)/2], off)
		return n, err
	case err != nil:
		return 0, err
	case !f.writable || off < 0:
		return 0, pathError(VerbWrite, f.name, syscall.EBADF)
	}
	if n = f.writeFitting(p, off); n < len(p) {
		err = pathError(VerbWrite, f.name, syscall.ENOSPC)
	}
	return n, err
}

// DirectLimits implements directio.File. It has no least size, so that tests with small blocks make direct writes too.
func (f *file) DirectLimits() directio.Limits { return directio.Limits{Unit: directio.PageSize} }

// WriteDirect implements directio.File.
func (f *file) WriteDirect(b *directio.Buffer, off int64) (err error) {
	defer b.Release()
	defer f.fs.beginOp(VerbWriteDirect, f.name, &err)()
	p := b.Data
	switch {
	case err == ErrCrashed:
		return err
	case err != nil: // The device completes the requests of one write in any order.
		luck := f.fs.newLuck()
		for at := 0; at+sector <= len(p); at += sector {
			if luck.IntN(2) == 0 {
				f.writeFitting(p[at:at+sector], off+int64(at))
			}
		}
		return err
	case !f.writable || off < 0:
		return pathError(VerbWriteDirect, f.name, syscall.EBADF)
	case off%directio.PageSize != 0 || len(p)%directio.PageSize != 0:
		return pathError(VerbWriteDirect, f.name, directio.ErrRefused)
	case f.writeFitting(p, off) < len(p):
		return pathError(VerbWriteDirect, f.name, syscall.ENOSPC)
	}
	return nil
}

// writeFitting writes as much of p as the disk has space for.
func (f *file) writeFitting(p []byte, off int64) int {
	room := f.fs.capacity - min(f.fs.used, f.fs.capacity)
	if grow := int64(len(p)) + off - int64(len(f.node.data)); grow > 0 {
		if over := grow - int64(min(room, 1<<62)); over > 0 {
			p = p[:max(int64(len(p))-over, 0)]
		}
	}
	if len(p) == 0 {
		return 0
	}
	before := len(f.node.data)
	f.node.write(int(off), p)
	f.fs.used += uint64(len(f.node.data) - before)
	return len(p)
}

func (f *file) Size() (size int64, err error) {
	defer f.fs.beginOp(VerbStat, f.name, &err)()
	if err != nil {
		return 0, err
	}
	return int64(len(f.node.data)), nil
}

// Allocate has nothing to do, because WriteAt allocates the space at once.
func (f *file) Allocate(int64) error { return nil }

// BeginWriting has nothing to do: at a crash, chance decides which written bytes are lost.
func (f *file) BeginWriting() {}

// ForgetCache has nothing to do, because synced bytes are the same in the cache and on the disk.
func (f *file) ForgetCache(int64) {}

func (f *file) Sync() (err error) {
	defer f.fs.beginOp(VerbSync, f.name, &err)()
	switch {
	case err == nil:
		f.node.sync()
	case !f.fs.dead:
		f.node.failSync(f.fs.newLuck())
	}
	return err
}

func (f *file) Datasync() error { return f.Sync() }

func (f *file) Close() error { return nil }
