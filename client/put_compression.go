package client

import (
	"context"
	"fmt"

	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Compression is the zstd level of new blocks. A block is named by its uncompressed bytes, so deduplication works across
// levels, and a block that is already stored keeps its level.
type Compression int32

const (
	// CompressionFast is the default.
	CompressionFast = Compression(pb.Compression_COMPRESSION_FAST)
	// CompressionOff stores blocks uncompressed.
	CompressionOff = Compression(pb.Compression_COMPRESSION_OFF)
	// CompressionBetter spends more CPU time on writes to save space.
	CompressionBetter = Compression(pb.Compression_COMPRESSION_BETTER)
)

// String returns "off", "fast" or "better".
func (c Compression) String() string {
	switch c {
	case CompressionFast:
		return "fast"
	case CompressionOff:
		return "off"
	case CompressionBetter:
		return "better"
	}
	return fmt.Sprint(int32(c))
}

// WithCompression overrides Bucket.Compression for the new blocks of a put or a composition.
func WithCompression(c Compression) Option {
	return Option{"WithCompression", verbPut | verbCompose, func(o *options) { o.compression = &c }}
}

func checkCompression(c *Compression) error {
	if c != nil && (*c < CompressionFast || *c > CompressionBetter) {
		return protocol.Errorf(protocol.InvalidArgument, "compression must be off, fast or better, not %s", *c)
	}
	return nil
}

// compressionLevel returns the put's zstd level, which is chosen once because decodeBlock must reproduce the frames of
// earlier blocks. It is first called after a deduplication query (prepare), whose response has the bucket's current
// setting.
func (p *put) compressionLevel(ctx context.Context) blockzstd.Level {
	p.chooseLevel.Do(func() {
		switch p.wantedCompression(ctx) {
		case CompressionOff:
			p.level = blockzstd.Off
		case CompressionBetter:
			p.level = blockzstd.Better
		default:
			p.level = blockzstd.Fast
		}
	})
	return p.level
}

func (p *put) wantedCompression(ctx context.Context) Compression {
	if c := p.options.compression; c != nil {
		return *c
	}
	return Compression(p.client.fleet.Need(ctx, p.targetBucket()).Compression)
}
