package export

import (
	"context"
	"sync"
)

const maxCachedBytes, maxCachedIndexes = 16 << 20, 256

// pageCache keeps the pages that several steps of a run need. Only read is safe for concurrent use.
type pageCache struct {
	writer  *writer
	indexes map[Ref][]page

	mu    sync.Mutex
	files map[Ref][]byte
	bytes int
}

func newPageCache(w *writer) *pageCache {
	return &pageCache{writer: w, indexes: map[Ref][]page{}, files: map[Ref][]byte{}}
}

// read evicts nothing, because each step begins again with the first page.
func (c *pageCache) read(ctx context.Context, p page) ([]byte, error) {
	c.mu.Lock()
	data, cached := c.files[p.Ref]
	c.mu.Unlock()
	if cached {
		return data, nil
	}
	data, err := c.writer.readRef(ctx, p.Ref)
	if isUnreadable(err) {
		data, err = c.writer.repairPage(ctx, p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && c.bytes+cap(data) <= maxCachedBytes {
		c.files[p.Ref] = data
		c.bytes += cap(data)
	}
	return data, err
}

func (c *pageCache) children(ctx context.Context, index page) ([]page, error) {
	if children, cached := c.indexes[index.Ref]; cached {
		return children, nil
	}
	data, err := c.read(ctx, index)
	if err != nil {
		return nil, err
	}
	children, err := c.writer.parseIndex(index, data)
	if err != nil {
		return nil, err
	}
	if len(c.indexes) == maxCachedIndexes {
		clear(c.indexes)
	}
	c.indexes[index.Ref] = children
	return children, nil
}
