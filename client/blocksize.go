package client

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/protocol"
)

// blockSize returns the size into which the put cuts: that of the put, else that of the client, else
// that of the bucket.
//
// The bucket's size comes with every response to a prepare request. So only the first put into a bucket has to
// ask, and it does so only in a cluster in which some bucket has had a size.
func (p *put) blockSize(ctx context.Context) int {
	c, bucket := p.client, p.request.GetBucket()
	if p.options.blockSize != 0 || c.hasOwnBlockSize {
		return cmp.Or(p.options.blockSize, c.cfg.BlockSize)
	}
	if c.blockSizesUsed.Load() {
		c.fleet.Need(ctx, bucket)
	}
	return cmp.Or(c.fleet.BlockSize(bucket), c.cfg.BlockSize)
}

func blockSizeToWire(size *int) (*uint32, error) {
	if size == nil {
		return nil, nil
	}
	return new(uint32(*size)), protocol.CheckBucketBlockSize(int64(*size))
}
