package apply

import (
	"context"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// ParseBlockSize reads the size of a bucket's blocks, or default, which is 0.
func ParseBlockSize(input string) (int, error) {
	if strings.EqualFold(input, "default") {
		return 0, nil
	}
	n, err := text.ParseSize(input)
	if err != nil || n < protocol.MinBucketBlockSize || n > protocol.MaxBucketBlockSize {
		return 0, fmt.Errorf("a size from %s to %s, or default; not %s", BlockSizeText(protocol.MinBucketBlockSize), BlockSizeText(protocol.MaxBucketBlockSize), protocol.Quote(input))
	}
	return int(n), nil
}

// BlockSizeText returns a text that ParseBlockSize reads as exactly n.
func BlockSizeText(n int) string {
	if n == 0 {
		return "default"
	}
	return QuotaText(int64(n))
}

func (b bucket) blockSize(ctx context.Context) (int, error) {
	present, err := b.client.Bucket(ctx, b.name)
	return present.BlockSize, err
}

func (b bucket) setBlockSize(ctx context.Context, size int) error {
	return b.Change(ctx, client.BucketChange{BlockSize: &size})
}
