package bench

import (
	"math"
	"math/bits"
	"time"
)

// subBuckets is the number of buckets for each power of two of nanoseconds. So a bucket
// is at most 1/subBuckets of its value wide.
const subBuckets = 64

// Histogram counts durations in buckets that are at most 2 % wide. The zero Histogram is
// empty. It is not safe for concurrent use: each worker has its own, and Merge adds them
// up.
type Histogram struct {
	counts [64 * subBuckets]uint64
	total  uint64
	sum    time.Duration
}

// Add counts one duration.
func (h *Histogram) Add(d time.Duration) {
	h.counts[bucketIndex(d)]++
	h.total++
	h.sum += d
}

// Merge adds the durations that o has counted.
func (h *Histogram) Merge(o *Histogram) {
	for i, n := range o.counts {
		h.counts[i] += n
	}
	h.total += o.total
	h.sum += o.sum
}

// Count returns how many durations were counted.
func (h *Histogram) Count() uint64 { return h.total }

// Quantile returns an upper bound of the q-quantile (0 < q <= 1) that is at most 2 % too
// high. It returns 0 for an empty Histogram.
func (h *Histogram) Quantile(q float64) time.Duration {
	rank := uint64(math.Ceil(q * float64(h.total)))
	var seen uint64
	for i, n := range h.counts {
		seen += n
		if n > 0 && seen >= rank {
			return upperBound(i)
		}
	}
	return 0
}

func bucketIndex(d time.Duration) int {
	v := uint64(max(d, 0))
	if v < subBuckets {
		return int(v)
	}
	shift := bits.Len64(v) - bits.Len(subBuckets)
	return (shift+1)*subBuckets + int(v>>shift) - subBuckets
}

func upperBound(i int) time.Duration {
	if i < subBuckets {
		return time.Duration(i)
	}
	shift := i/subBuckets - 1
	return time.Duration((uint64(i%subBuckets+subBuckets)+1)<<shift - 1)
}
