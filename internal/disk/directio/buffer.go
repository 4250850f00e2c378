package directio

import (
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/memlimit"
)

const (
	hugePage = 2 << 20
	// keepFree is how long the pool keeps its buffers after the last write.
	keepFree = time.Minute
)

// Buffer is the memory of one direct write.
type Buffer struct {
	// Data is valid until Release. It may lie outside the Go heap, so it does not keep the Buffer alive.
	Data []byte
}

// pool has the buffers of all disks of the process.
var pool struct {
	// allocated counts the bytes of a Buffer until it is garbage, because one that went to a hung disk is never released.
	allocated atomic.Int64

	mu     sync.Mutex
	free   []*Buffer
	expiry *time.Timer
}

// Copy returns a Buffer with the bytes of p. The error is ErrRefused, with ENOMEM if the process's memory for direct
// writes is in use. Copy does not wait for it, because a hung disk may have it.
func Copy(p []byte) (*Buffer, error) {
	b, err := takeBuffer((len(p) + hugePage - 1) / hugePage * hugePage)
	if err != nil {
		return nil, errors.Join(ErrRefused, err)
	}
	b.Data = append(b.Data[:0], p...)
	return b, nil
}

func takeBuffer(size int) (*Buffer, error) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if i := slices.IndexFunc(pool.free, func(b *Buffer) bool { return cap(b.Data) >= size }); i >= 0 {
		b := pool.free[i]
		pool.free = slices.Delete(pool.free, i, i+1)
		return b, nil
	}
	if pool.allocated.Load()+int64(size) > memlimit.Current().DirectWrites() {
		pool.free = nil // They are too small, and keep larger ones out.
		return nil, syscall.ENOMEM
	}
	b, err := newBuffer(size)
	if err == nil {
		pool.allocated.Add(int64(size))
		runtime.AddCleanup(b, func(size int64) { pool.allocated.Add(-size) }, int64(size))
	}
	return b, err
}

// Release gives b back for reuse.
func (b *Buffer) Release() {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	pool.free = append(pool.free, b)
	if pool.expiry == nil {
		pool.expiry = time.AfterFunc(keepFree, dropFree)
	}
	pool.expiry.Reset(keepFree)
}

func dropFree() {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	pool.free = nil
}
