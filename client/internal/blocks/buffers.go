package blocks

import (
	"math/bits"
	"sync"

	"github.com/ashlar/ashlar/internal/disk/directio"
)

// Buffers is a pool of byte slices. Each size class is a power of two plus enough space for the zstd encoding of that
// many bytes (MaxEncoded).
type Buffers struct{ classes [largestClass + 1]sync.Pool }

const (
	smallestClass = 10
	largestClass  = 24
	classRoom     = 1024
	// placedClass is the first class that has a page more, for GetPlaced.
	placedClass = 19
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
	return make([]byte, n, capacityOf(c))
}

// GetPlaced returns an empty slice for up to n bytes that will lie at this offset of a file, so that a blockserver in
// this process can write them directly. The slice lies in buffer, which is what Put takes back.
func (b *Buffers) GetPlaced(n, offset int) (placed, buffer []byte) {
	buffer = b.Get(n)
	if sizeClass(n) < placedClass || cap(buffer) < n+directio.PageSize {
		return buffer[:0], buffer
	}
	return directio.Place(buffer, offset), buffer
}

// Put takes back a slice from Get.
func (b *Buffers) Put(p []byte) {
	c := sizeClass(cap(p))
	if c > placedClass {
		c = sizeClass(cap(p) - directio.PageSize)
	}
	if c > largestClass || cap(p) != capacityOf(c) {
		return
	}
	p = p[:0]
	b.classes[c].Put(&p)
}

func capacityOf(class int) int {
	if class < placedClass {
		return 1<<class + classRoom
	}
	return 1<<class + classRoom + directio.PageSize
}

func sizeClass(n int) int {
	return max(smallestClass, bits.Len(uint(max(n-classRoom, 1)-1)))
}
