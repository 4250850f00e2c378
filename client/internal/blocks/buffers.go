package blocks

import (
	"math/bits"
	"sync"
)

// Buffers is a pool of byte slices. Each size class is a power of two plus enough space for the zstd encoding of that
// many bytes (MaxEncoded).
type Buffers struct{ classes [largestClass + 1]sync.Pool }

const (
	smallestClass = 10
	largestClass  = 24
	classRoom     = 1024
)

// Get returns a slice of length n with arbitrary content.
func (b *Buffers) Get(n int) []byte {
	c := sizeClass(n)
	if c > largestClass {
		return make([]byte, n)
	}
	if p, ok := b.classes[c].Get().(*[]byte); ok {
		return (*p)[:n]
	}
	return make([]byte, n, 1<<c+classRoom)
}

// Put takes back a slice from Get.
func (b *Buffers) Put(p []byte) {
	c := sizeClass(cap(p))
	if c > largestClass || cap(p) != 1<<c+classRoom {
		return
	}
	p = p[:0]
	b.classes[c].Put(&p)
}

func sizeClass(n int) int {
	return max(smallestClass, bits.Len(uint(max(n-classRoom, 1)-1)))
}
