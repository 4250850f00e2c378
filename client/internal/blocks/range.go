package blocks

import (
	"context"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/protocol"
)

// leastRangeCost is the minimum cost charged for a range request, expressed as the number of bytes that a whole-block
// read transfers in the same time.
const leastRangeCost = 128 << 10

// Narrow restricts r to the byte range [from, to), which may extend beyond the block. If that is more than half of the
// block, the whole block is read, so that it can be cached.
func (r Ref) Narrow(from, to int64) Ref {
	r.Range = blockindex.Cover(int(max(from, 0)), int(min(to, int64(r.Size))), r.Size)
	if r.Size < blockindex.MinBlockSize || r.Range.Len() > r.Size/2 {
		return r.whole()
	}
	return r
}

// IsRange reports whether r names only a part of its block.
func (r Ref) IsRange() bool { return r.Range.Len() > 0 }

func (r Ref) whole() Ref {
	r.Range = blockindex.Range{}
	return r
}

// decodeRange is decodeBody for a response with a range.
func (f *Fleet) decodeRange(r Ref, body []byte) ([]byte, error) {
	defer f.cfg.Buffers.Put(body)
	buf := f.cfg.Buffers.Get(r.Range.WholeSegments(r.Size).Len())
	plain, err := blockindex.Decode(buf, body, r.Hash, r.Size, r.Range, f.cfg.Codec.Decode)
	if err != nil {
		f.cfg.Buffers.Put(buf)
	}
	return plain, err
}

// getWholeInstead reads the whole block from node n after a range read has failed verification. The data may be intact,
// with only the block's index damaged.
func (f *Fleet) getWholeInstead(ctx context.Context, l *layout, n protocol.NodeID, r Ref, cause error) ([]byte, error) {
	plain, err := f.getBlock(ctx, l, n, r.whole())
	if err == nil { // Fetch reports the failures.
		f.reportBadCopy(r.Hash, fetchResult{node: n, err: cause})
	}
	return plain, err
}

// fetchRange reads a range, bypassing the cache. If the node sends the whole block, the next read fetches it for the
// cache.
func (c *Cache) fetchRange(ctx context.Context, r Ref) (*Block, error) {
	b, err := c.fetch(ctx, r)
	if err == nil && len(b.Plain) == r.Size {
		c.chargeRange(r, r.Size)
	}
	return b, err
}

// chargeRange reports whether r should be read as a range, and if so, adds cost to its block. Once the recent ranges
// of a block have cost as much as the whole block, the block is worth caching.
func (c *Cache) chargeRange(r Ref, cost int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || 2*int64(r.Size) > c.limit {
		return true
	}
	key := blockKey{r.Hash, r.Size}
	if old := c.items[key]; old != nil {
		if old.block != nil || old.cost >= r.Size {
			return false
		}
		cost += old.cost
		c.remove(old)
	}
	c.insert(&cached{key: key, cost: cost})
	return true
}
