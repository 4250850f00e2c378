// Package bufferpool reuses buffers for blocks of similar size. In a single sync.Pool, a few large blocks would grow all
// buffers in turn, and small blocks would keep them in use, far above the memory that they have reserved.
package bufferpool

import (
	"math/bits"
	"sync"
)

// smallSize is the size below which all buffers share a class.
const smallSize = 64 << 10

// Pool has one size class for each power of two. The zero value is ready for use.
type Pool struct {
	// MaxSize, unless it is 0, is the capacity of the largest buffer that is kept for reuse.
	MaxSize int
	classes [bits.UintSize]sync.Pool
}

// Buffer is memory from a Pool.
type Buffer struct {
	// Data must be set to the result of each append, so that the memory is reused.
	Data  []byte
	class int
}

// Get returns an empty buffer, to which the caller appends about size bytes.
func (p *Pool) Get(size int) *Buffer {
	class := classOf(size)
	if b, ok := p.classes[class].Get().(*Buffer); ok {
		return b
	}
	return &Buffer{class: class}
}

// Put takes a buffer back. The caller must keep no part of its Data.
func (p *Pool) Put(b *Buffer) {
	if p.MaxSize > 0 && cap(b.Data) > p.MaxSize {
		return
	}
	// Append rounds up, so only a buffer that is beyond the next class has outgrown its own.
	if actual := classOf(cap(b.Data)); actual > b.class+1 {
		b.class = actual
	}
	b.Data = b.Data[:0]
	p.classes[b.class].Put(b)
}

func classOf(size int) int { return bits.Len(uint(size) / smallSize) }
