package state_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newTargetsBed has the buckets "four" and "five" with that many copies. "coded" and "plain" have the cluster's three.
func newTargetsBed(t *testing.T, level uint32) *stripeBed {
	b := &stripeBed{machine: newMachine(t)}
	b.bootstrapAt(level, 10)
	for _, q := range []*record.PutBucket{{Bucket: "four", Redundancy: 4}, {Bucket: "five", Redundancy: 5}} {
		b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: q}})
	}
	return b
}

// putOn stores the object "a" of one block, with copies on these nodes.
func (b *stripeBed) putOn(bucket string, block *pb.Blocks, nodes []uint32) {
	b.tb.Helper()
	b.mustApply(commitCommand(&pb.CommitRequest{Bucket: bucket, Name: "a", Blocks: block, Size: pieceSize, Claims: claimsOf(1, b.Version(), nodes...)}))
}

// Each case changes the R of a block with three copies, and never leaves a surplus.
func TestNewTargetsMarkAStrayCopy(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, c := range []struct {
		name string
		// to is the R at the end, and oldest the lowest feature level that has the commands.
		to, oldest uint32
		change     func(b *stripeBed, block *pb.Blocks, put func(bucket string))
	}{
		{"a new reference", 4, 2, func(b *stripeBed, block *pb.Blocks, put func(string)) {
			put("plain")
			b.reuse("four", "a", block)
		}},
		{"a lost reference", 4, 2, func(b *stripeBed, block *pb.Blocks, put func(string)) {
			put("five")
			b.reuse("four", "a", block)
			b.remove("five", "a")
		}},
		{"a reference to an unreferenced block", 3, 2, func(b *stripeBed, block *pb.Blocks, put func(string)) {
			put("four")
			b.remove("four", "a")
			b.reuse("plain", "a", block)
		}},
		{"left over", 4, 3, func(b *stripeBed, block *pb.Blocks, put func(string)) {
			b.ask(&record.PutBucket{Code: uint32(sixThree)})
			put("coded")
			b.mustApply(leaveOverCommand(block.Hashes))
		}},
		{"too small for its code", 4, 3, func(b *stripeBed, block *pb.Blocks, put func(string)) {
			b.ask(&record.PutBucket{Code: uint32(sixThree)})
			block.StoredSizes[0] = protocol.MinCodedSize - 1
			put("coded")
		}},
		{"a conversion to copies", 4, 3, func(b *stripeBed, _ *pb.Blocks, put func(string)) {
			b.ask(&record.PutBucket{Code: uint32(sixThree)})
			put("coded")
			b.ask(&record.PutBucket{Redundancy: 4, Convert: true})
			b.finishConversion(1)
		}},
		{"a conversion to a code", 4, 3, func(b *stripeBed, block *pb.Blocks, put func(string)) {
			block.StoredSizes[0] = protocol.MinCodedSize - 1
			put("coded")
			b.ask(&record.PutBucket{Code: uint32(sixThree), Convert: true})
			b.finishConversion(1)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for level := c.oldest; level <= 3; level++ {
				for _, strays := range []bool{false, true} {
					b, block := newTargetsBed(t, level), madeUpBlocks("a", 1)
					wanted := b.placing().WantedFor(block.Hashes, c.to)
					holders := slices.Clone(wanted[:3])
					for strays && slices.Contains(wanted, holders[2]) || slices.Contains(holders[:2], holders[2]) {
						holders[2] = holders[2]%10 + 1
					}
					c.change(b, block, func(bucket string) { b.putOn(bucket, block, holders) })
					row := b.block(block.Hashes)
					if got := b.placing().RedundancyOf(row); got != c.to || (row.Moving != 0) != (strays && level == 3) {
						t.Errorf("at level %d, a block on %d that belongs on %d has R = %d and the mark %d", level, holders, wanted, got, row.Moving)
					}
				}
			}
		})
	}
}

func TestCopyOnASpareWaitsForASweep(t *testing.T) {
	tier.Need(t, tier.CI)
	for bucket, copies := range map[string]uint32{"plain": 3, "four": 4, "coded": 3} {
		b, block := newTargetsBed(t, 3), madeUpBlocks("a", 1)
		b.ask(&record.PutBucket{Code: uint32(sixThree)})
		holders := b.placing().WantedFor(block.Hashes, copies)
		for wanted := slices.Clone(holders); slices.Contains(wanted, holders[0]); {
			holders[0] = holders[0]%10 + 1
		}
		b.putOn(bucket, block, holders)
		b.reuse(bucket, "b", block)
		b.remove(bucket, "a")
		b.expectLanes("while R stays in the bucket "+bucket, state.ClassMove)
	}
}

func TestALostBlockThatIsFoundElsewhereIsMarked(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, level := range []uint32{6, 7} {
		for _, isElsewhere := range []bool{false, true} {
			b, block := newTargetsBed(t, level), madeUpBlocks("a", 1)
			wanted := b.placing().WantedFor(block.Hashes, 3)
			b.putOn("plain", block, wanted)
			lost := &record.Lost{}
			for _, c := range b.block(block.Hashes).Copies {
				version := &pb.Version{Generation: c.Generation, Counter: c.Counter}
				lost.Items = append(lost.Items, &record.NodeBlock{Hash: block.Hashes, Node: c.Node, Version: version})
			}
			b.mustApply(&record.Command{Body: &record.Command_Lost{Lost: lost}})
			finder := wanted[0]
			for isElsewhere && slices.Contains(wanted, finder) {
				finder = finder%10 + 1
			}
			found := &pb.ClaimsRequest{Blocks: block, Claims: claimsOf(1, b.Version(), finder)}
			b.mustApply(&record.Command{Body: &record.Command_Copied{Copied: found}})
			row := b.block(block.Hashes)
			if isMarked := row.Moving != 0; len(row.Copies) != 1 || isMarked != (isElsewhere && level == 7) {
				t.Errorf("at level %d, a block that belongs on %d is found on %d, and has the row %v", level, wanted, finder, row)
			}
		}
	}
}
