package estimate

import (
	"encoding/binary"
	"maps"
	"math"
	"sync"

	"github.com/ashlar/ashlar/protocol"
)

// sampler chooses blocks by their hashes, so all duplicates of a block are treated alike. The probability is
// proportional to its size, so that a few large blocks among many small ones are not missed. Each sampled block
// represents 1/probability blocks (the Horvitz-Thompson estimator). The leader applies the same rule to a
// pb.ReferencesRequest.
type sampler struct {
	// sureWeight is the weight (roughly, the size on disk) at or above which a block is always sampled. It doubles
	// whenever the sample has too many blocks.
	sureWeight float64
}

func newSampler() sampler { return sampler{sureWeight: fileSystemBlock} }

// sample keeps the sizes of distinct blocks. It is safe for concurrent use.
type sample struct {
	maxBlocks int

	mu sync.Mutex
	sampler
	blocks map[uint64]block
	// references counts all blocks, with duplicates.
	references uint64
}

// block has the sizes before and after compression.
type block struct{ plain, stored uint32 }

func newSample(maxBlocks int) *sample {
	return &sample{maxBlocks: maxBlocks, sampler: newSampler(), blocks: map[uint64]block{}}
}

// keyOf returns a prefix of a block's hash. A collision makes the estimate one block too low.
func keyOf(plain []byte) uint64 {
	hash := protocol.HashOf(plain)
	return binary.BigEndian.Uint64(hash[:])
}

// chanceOf returns the probability that a block of this size is sampled. Its weight is roughly the maximum disk space
// of its file.
func (s *sampler) chanceOf(plain uint32) float64 {
	return min(1, float64(plain+fileSystemBlock)/s.sureWeight)
}

func (s *sampler) keeps(key uint64, plain uint32) bool {
	return float64(key) <= s.chanceOf(plain)*math.MaxUint64
}

// countAndWants counts a reference to a block, and reports whether the block belongs in the sample but is not in it
// yet.
func (s *sample) countAndWants(key uint64, plain int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.references++
	_, found := s.blocks[key]
	return !found && s.keeps(key, uint32(plain))
}

func (s *sample) add(key uint64, b block) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keeps(key, b.plain) {
		s.blocks[key] = b
	}
	for len(s.blocks) > s.maxBlocks {
		s.sureWeight *= 2
		maps.DeleteFunc(s.blocks, func(key uint64, b block) bool { return !s.keeps(key, b.plain) })
	}
}

func (s *sample) find(key uint64) (b block, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, found = s.blocks[key]
	return b, found
}

// isComplete reports whether every distinct block is kept.
func (s *sampler) isComplete() bool { return s.sureWeight <= fileSystemBlock }

// total is a sum over all distinct blocks as estimated from the sample, with its variance.
type total struct{ sum, variance float64 }

func (t *total) add(value, chance float64) {
	t.sum += value / chance
	t.variance += value * value * (1 - chance) / (chance * chance)
}

// deviations is the width of the error margin in standard deviations. A normally distributed error exceeds it once in
// 16,000 times.
const deviations = 4

// marginOf returns the error margin of an estimated total to which no block contributes more than factor times its
// sampling weight. The second term covers kinds of blocks that are too rare to appear in the sample, and so are missing
// from the variance.
func (s *sampler) marginOf(t total, factor float64) float64 {
	if s.isComplete() {
		return 0
	}
	return deviations * (math.Sqrt(t.variance) + 2*factor*s.sureWeight)
}
