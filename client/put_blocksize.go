package client

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/protocol"
)

// chooseCut returns the put's chunking. Its options take precedence, then the settings of the client, the bucket and
// the cluster.
//
// The bucket's chunking settings come with every response to a put's deduplication query (prepare). So only the first
// put into a bucket has to request them, and only if some bucket in the cluster has ever had its own chunking settings.
func (p *put) chooseCut(ctx context.Context) cut.Config {
	c, o, bucket := p.client, &p.options, p.request.GetBucket()
	size, resync := o.blockSize, o.resync
	if size == 0 && !c.hasOwnBlockSize {
		if c.blockSizesUsed.Load() {
			c.fleet.Need(ctx, bucket)
		}
		var byContent bool
		size, byContent = c.fleet.Cut(bucket)
		resync = resync || byContent
		if size == 0 && !resync && !o.cutByContent { // Larger content-defined chunks would deduplicate worse.
			size = c.fleet.DefaultBlockSize()
		}
	}
	return cut.Config{Size: cmp.Or(size, c.cfg.BlockSize), ByContent: o.cutByContent, Resync: resync && !o.cutByContent}
}

// noteCut invalidates the client's cached chunking settings for b if they are stale.
func (c *Client) noteCut(b Bucket) {
	c.fleet.NoteDefaultBlockSize(uint32(b.DefaultBlockSize))
	if size, byContent := c.fleet.Cut(b.Name); size != b.BlockSize || byContent != b.CutByContent {
		c.blockSizesUsed.Store(true)
		c.fleet.ForgetNeed(b.Name)
	}
}

func blockSizeToWire(size *int) (*uint32, error) {
	if size == nil {
		return nil, nil
	}
	return new(uint32(*size)), protocol.CheckBucketBlockSize(int64(*size))
}
