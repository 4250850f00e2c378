package estimate

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// drawReferences returns references in random order to blocks of very different sizes. One block in uniqueOneIn has
// no other references.
func drawReferences(random *rand.Rand, blocks, uniqueOneIn int) (all []*pb.BlockReference) {
	for range blocks {
		plain, inScope := uint32(5000)<<random.IntN(11), 1+random.IntN(3)
		r := &pb.BlockReference{
			Hash: make([]byte, protocol.HashSize), KeptBy: pb.KeptBy(1 + random.IntN(6)), PlainSize: plain, StoredSize: plain >> random.IntN(3),
			Copies: 1 + random.Uint32N(protocol.MaxRedundancy), Counts: []*pb.ReferenceCount{{References: uint64(inScope + random.IntN(uniqueOneIn))}},
		}
		binary.BigEndian.PutUint64(r.Hash, random.Uint64())
		for range inScope {
			all = append(all, r)
		}
	}
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func sumReferences(t *testing.T, maxBlocks int, references []*pb.BlockReference) (u Unique) {
	t.Helper()
	s := newReferenceSample(maxBlocks)
	for _, r := range references {
		if err := s.add(r); err != nil || len(s.blocks) > maxBlocks {
			t.Fatalf("the sample has %d blocks: %v", len(s.blocks), err)
		}
	}
	s.sumInto(&u, 3)
	return u
}

func figuresOf(u Unique) []DiskBytes {
	k := u.KeptBy
	return []DiskBytes{u.Unique, u.Shared, k.Current, k.Uploads, k.Noncurrent, k.Trash, k.Snapshots, k.Locks}
}

func TestUniqueMarginsHold(t *testing.T) {
	tier.Need(t, tier.CI)
	random, figures, missed := chance.New(t), 0, 0
	for round := range 128 {
		uniqueOneIn := []int{1, 2, 20, 500}[round%4]
		references := drawReferences(random, 6000, uniqueOneIn)
		exact, sampled := sumReferences(t, MaxExactBlocks, references), sumReferences(t, 1000, references)
		if !exact.Exact || exact.Unique.MarginBytes != 0 || sampled.Exact || uniqueOneIn == 1 && sampled.Unique.MarginBytes > exact.Unique.Bytes/3 {
			t.Fatalf("exact %+v, sampled %+v", exact, sampled)
		}
		for i, got := range figuresOf(sampled) {
			if figures++; math.Abs(float64(got.Bytes)-float64(figuresOf(exact)[i].Bytes)) > float64(got.MarginBytes) {
				missed++
			}
		}
	}
	if missed*1000 > figures {
		t.Errorf("%d of %d figures are outside their margins", missed, figures)
	}
}

func TestUniqueKeepsTheHighestReferenceCount(t *testing.T) {
	reference := func(count uint64) *pb.BlockReference {
		return &pb.BlockReference{
			Hash: make([]byte, protocol.HashSize), KeptBy: pb.KeptBy_KEPT_BY_CURRENT, PlainSize: 5000, StoredSize: 5000, Copies: 1,
			Counts: []*pb.ReferenceCount{{References: count}},
		}
	}
	// The first object is deleted between two pages, and another bucket has the third reference.
	if u := sumReferences(t, 1, []*pb.BlockReference{reference(3), reference(2)}); u.Unique.Bytes != 0 || u.Shared.Bytes != 8192 {
		t.Errorf("%+v", u)
	}
}
