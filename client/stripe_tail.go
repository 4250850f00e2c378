package client

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// minTailBlock is the smallest block size into which the end of an object is split to fill a stripe. Below it, K+M
	// shard files cost more than replication.
	minTailBlock = 128 << 10
	// minCompressedTailBlock replaces minTailBlock if the end of the object is compressible. Smaller blocks might
	// compress to less than the minimum size for erasure coding.
	minCompressedTailBlock = protocol.DefaultBlockSize
	// tailSample is how many bytes are test-compressed to decide whether the end of an object is compressible.
	tailSample = 16 << 10
)

// WithSizeHint says how many bytes the content of a put will have. In a bucket with Bucket.CodeWrites, the put can then
// cut its end into smaller blocks that fill a stripe. Those deduplicate only against an end that was chunked in the
// same way. A regular file needs no hint. A negative one means that the size is unknown, and a wrong one costs only
// space. Under a quota, the put reserves that space, and fails early if it does not fit.
func WithSizeHint(bytes int64) Option {
	return Option{"WithSizeHint", verbPut, func(o *options) { o.sizeHint = bytes }}
}

// tailCutter returns the cut.Config.Recut that cuts a tail into K equal blocks, or nil. A tail is the end of the content
// that is too short for a stripe of full blocks.
//
// The block boundaries do not depend on the client or on the health of nodes, so a second put of the content is
// deduplicated. The object's tail is not split again if the cluster already has its first full-size block, or if it is
// compressible and the new blocks would be below minCompressedTailBlock.
func (p *put) tailCutter(ctx context.Context, src *cut.Source, blockSize int) func(*cut.Piece) (size, count int) {
	c, total := p.client, cmp.Or(p.options.sizeHint, src.FileSize())
	if total < 2*minTailBlock || p.options.sizeHint == 0 && !c.hasCodes { // That saves the request for the bucket's code.
		return nil
	}
	return func(pc *cut.Piece) (size, count int) {
		k := c.fleet.Need(ctx, p.targetBucket()).Code.Data()
		size = tailBlockSize(pc.Offset, total, blockSize, k)
		if size == 0 || size >= len(pc.Plain) ||
			size < minCompressedTailBlock && p.wantedCompression(ctx) != CompressionOff && c.compresses(pc.Plain[size-tailSample:size]) ||
			c.fleet.Prepare(ctx, p.targetBucket(), protocol.HashOf(pc.Plain)).Known {
			return 0, 0
		}
		return size, k
	}
}

// tailBlockSize returns the size of k equal blocks for the bytes from offset to total, or 0 if the object's final,
// partial stripe does not begin at offset. A stripe cannot span two batches of the block list.
func tailBlockSize(offset, total int64, blockSize, k int) int {
	inPage := int(offset / int64(blockSize) % protocol.MaxBlocksPerPage)
	if k == 0 || inPage%k != 0 || inPage+k > protocol.MaxBlocksPerPage {
		return 0
	}
	size := (total - offset + int64(k) - 1) / int64(k)
	if size < minTailBlock || size >= int64(blockSize) {
		return 0
	}
	return int(size)
}

// compresses reports whether plain shrinks by more than a sixteenth.
func (c *Client) compresses(plain []byte) bool {
	frames := c.codec.Encode(c.buffers.Get(blocks.MaxEncoded(len(plain)))[:0], plain)
	defer c.buffers.Put(frames)
	return len(frames) < len(plain)-len(plain)/16
}
