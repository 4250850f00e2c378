package pieces

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// indexOverhead is the memory of a cache entry without its index, in bytes.
	indexOverhead = 256
	// indexWait bounds the wait for another read that reconstructs the same block. That read may hang on a disk.
	indexWait = 3 * time.Second
)

// Indexes caches the indexes of reconstructed blocks, and evicts the least recently used. An index depends only on the
// block's frames, so it is never stale. Several Fetchers may share the cache.
type Indexes struct {
	limit int64

	mu      sync.Mutex
	used    int64
	items   map[parity.Block]*list.Element
	recent  list.List
	running map[parity.Block]chan struct{}
}

type cachedIndex struct {
	block     parity.Block
	plainSize int
	// encoded is nil if the block's frames cannot have an index.
	encoded []byte
}

func (x *cachedIndex) memory() int64 { return int64(indexOverhead + len(x.encoded)) }

// NewIndexes returns a cache of at most limit bytes.
func NewIndexes(limit int64) *Indexes {
	return &Indexes{limit: limit, items: map[parity.Block]*list.Element{}, running: map[parity.Block]chan struct{}{}}
}

// await returns the index of a block, or nil. It waits for another read that is about to add it. The caller must call
// done when its read ends.
func (c *Indexes) await(ctx context.Context, b parity.Block) (x *cachedIndex, done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if other := c.running[b]; other != nil && c.items[b] == nil {
		c.mu.Unlock()
		sleep.OrWake(ctx, indexWait, other)
		c.mu.Lock()
	}
	if item := c.items[b]; item != nil {
		c.recent.MoveToFront(item)
		return item.Value.(*cachedIndex), func() {}
	}
	own := make(chan struct{})
	c.running[b] = own
	return nil, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		close(own)
		if c.running[b] == own {
			delete(c.running, b)
		}
	}
}

func (c *Indexes) add(x *cachedIndex) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.items[x.block] != nil {
		return
	}
	c.items[x.block] = c.recent.PushFront(x)
	c.used += x.memory()
	for c.used > c.limit {
		oldest := c.recent.Remove(c.recent.Back()).(*cachedIndex)
		delete(c.items, oldest.block)
		c.used -= oldest.memory()
	}
}
