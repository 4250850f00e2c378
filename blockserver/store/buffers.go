package store

import (
	"math/bits"
	"sync"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxPooledBuffer is the largest buffer that is kept for reuse, so that rare large blocks
	// do not stay in memory.
	maxPooledBuffer = protocol.NewClusterBlockSize * 3 / 2
	// smallBuffer is the size below which all buffers share a pool.
	smallBuffer = 64 << 10
)

// bufferPools has one pool for each power of two. In a single pool, a few large blocks would grow all buffers in turn,
// and small blocks would keep them in use.
var bufferPools [bits.UintSize]sync.Pool

type buffer struct {
	data []byte
	pool *sync.Pool
}

// getBuffer returns an empty buffer, to which the caller appends about size bytes.
func getBuffer(size int) *buffer {
	pool := &bufferPools[bits.Len(uint(size)/smallBuffer)]
	if b, ok := pool.Get().(*buffer); ok {
		return b
	}
	return &buffer{pool: pool}
}

func putBuffer(b *buffer) {
	if cap(b.data) <= maxPooledBuffer {
		b.data = b.data[:0]
		b.pool.Put(b)
	}
}
