package torture

import (
	"math/rand/v2"
)

const (
	// plainBlockSize is small, so that objects have several blocks. Blocks of codedBlockSize are just large enough
	// for a stripe.
	plainBlockSize = 4 << 10
	codedBlockSize = 40 << 10
	// stripedSize is just enough for a gateway to cut three blocks for a stripe.
	stripedSize = 3 * 128 << 10
	// sharedBlocks is the number of blocks that many objects share.
	sharedBlocks = 8
	// partSize is the least size that S3 allows for a part that is not the last one.
	partSize = 5 << 20
)

// contents makes the data for puts: small contents, which are stored in metadata, and
// larger ones of several blocks. Many objects share some of the blocks on purpose. So one
// client may delete the last object with a block while another client stores an object with
// the same block.
type contents struct {
	blockSize int
	shared    [sharedBlocks][]byte
	// part is the first part of every multipart upload with two parts.
	part []byte
}

func newContents(seed uint64, coded bool) *contents {
	c := &contents{blockSize: plainBlockSize}
	if coded {
		c.blockSize = codedBlockSize
	}
	r := rand.New(rand.NewPCG(seed, 7))
	for i := range c.shared {
		c.shared[i] = noise(r, c.blockSize)
	}
	c.part = noise(r, partSize)
	return c
}

// draw returns one content. The tag makes small ones unique.
func (c *contents) draw(r *rand.Rand, tag string) []byte {
	n := 2 + r.IntN(3)
	switch k := r.IntN(10); {
	case k == 0 && c.blockSize == codedBlockSize:
		return noise(r, stripedSize)
	case k < 5:
		return append([]byte(tag), noise(r, r.IntN(1000))...)
	case k < 7:
		return noise(r, n*c.blockSize-r.IntN(c.blockSize))
	case k < 8:
		// The same shared blocks as in other objects, in the same order.
		first := r.IntN(2)
		return append(append([]byte(nil), c.shared[first]...), c.shared[first+1]...)
	}
	var out []byte
	for range n {
		if r.IntN(2) == 0 {
			out = append(out, c.shared[r.IntN(sharedBlocks)]...)
		} else {
			out = append(out, noise(r, c.blockSize)...)
		}
	}
	return out
}

func noise(r *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}
