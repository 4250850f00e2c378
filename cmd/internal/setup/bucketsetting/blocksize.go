package bucketsetting

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// parseBlockSize reads the size of a bucket's blocks, or default, which is 0.
func parseBlockSize(input string) (int, error) {
	if strings.EqualFold(input, "default") {
		return 0, nil
	}
	n, err := text.ParseSize(input)
	if err != nil || n < protocol.MinBucketBlockSize || n > protocol.MaxBucketBlockSize {
		return 0, fmt.Errorf("a size from %s to %s, or default; not %s",
			blockSizeText(protocol.MinBucketBlockSize), blockSizeText(protocol.MaxBucketBlockSize), protocol.Quote(input))
	}
	return int(n), nil
}

// blockSizeText returns a text that parseBlockSize reads as exactly n.
func blockSizeText(n int) string {
	if n == 0 {
		return "default"
	}
	return report.QuotaText(int64(n))
}

// ParseDefaultBlockSize reads a cluster's block size, which applies to buckets without their own.
func ParseDefaultBlockSize(input string) (uint32, error) {
	n, err := parseBlockSize(input)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("a size from %s to %s, not %s",
			blockSizeText(protocol.MinBucketBlockSize), blockSizeText(protocol.MaxBucketBlockSize), protocol.Quote(input))
	}
	return uint32(n), nil
}

// DefaultBlockSizeText formats a cluster's block size. 0 stands for protocol.DefaultBlockSize.
func DefaultBlockSizeText(n uint32) string {
	return blockSizeText(cmp.Or(int(n), protocol.DefaultBlockSize))
}
