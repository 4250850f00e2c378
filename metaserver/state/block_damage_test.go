package state_test

import (
	"math/bits"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// damage returns the lost and unreachable blocks. It reads pages of two rows, and checks that the objects agree.
func (b *stripeBed) damage(o state.Outage, without ...uint32) (lost, unreachable uint64) {
	b.tb.Helper()
	var references, unreachableReferences uint64
	for _, blocks := range []bool{true, false} {
		for after, more := []byte(nil), true; more; more = after != nil {
			page, err := state.FindDamage(b.table, &pb.DamagedRequest{After: after, Blocks: blocks, Without: without}, o, 2)
			b.require(err)
			for _, block := range page.Blocks {
				if block.Lost {
					lost++
				} else {
					unreachable++
				}
			}
			for _, h := range page.Objects {
				references, unreachableReferences = references+h.References, unreachableReferences+h.UnreachableReferences
			}
			after = page.Next
		}
	}
	if references != lost+unreachable || unreachableReferences != unreachable {
		b.tb.Fatalf("%d blocks are lost and %d unreachable, but objects lack %d, of which %d are unreachable", lost, unreachable, references, unreachableReferences)
	}
	return lost, unreachable
}

func newSealedStripe(t *testing.T) (*stripeBed, *record.Stripe) {
	b, blocks := newStripeBed(t, 10), madeUpBlocks("a", 6)
	b.put("a", blocks)
	id := b.encode(sixThree, blocks.Hashes)
	b.dropSurplus(blocks.Hashes)
	return b, b.stripe(id)
}

// TestDamageOfEverySetOfNodes: beyond three pieces of 6+3, exactly the data blocks of the absent nodes are missing.
func TestDamageOfEverySetOfNodes(t *testing.T) {
	tier.Need(t, tier.CI)
	b, s := newSealedStripe(t)
	for set := range uint(1 << len(s.Pieces)) {
		var nodes []uint32
		var silent state.Outage
		for i, piece := range s.Pieces {
			if set&(1<<i) != 0 {
				nodes = append(nodes, piece.Node)
				silent.Note(piece.Node, false, false)
			}
		}
		want := uint64(0)
		if len(nodes) > sixThree.Parity() {
			want = uint64(bits.OnesCount(set % (1 << sixThree.Data())))
		}
		if lost, unreachable := b.damage(state.Outage{}, nodes...); lost != want || unreachable != 0 {
			t.Fatalf("without %v, %d blocks are lost and %d unreachable; want %d and 0", nodes, lost, unreachable, want)
		}
		if lost, unreachable := b.damage(silent); lost != 0 || unreachable != want {
			t.Fatalf("while %v are silent, %d blocks are lost and %d unreachable; want 0 and %d", nodes, lost, unreachable, want)
		}
	}
}

// TestCostIsWhatARemovalDoes also shows that the damage is found while the counters still have the removed nodes.
func TestCostIsWhatARemovalDoes(t *testing.T) {
	tier.Need(t, tier.CI)
	b, s := newSealedStripe(t)
	if page, err := state.FindDamage(b.table, &pb.DamagedRequest{Without: []uint32{s.Pieces[0].Node}}, state.Outage{}, 10); err != nil || page.RowsScanned != 0 {
		t.Fatalf("the counters do not rule a damage out: %v, %v", page, err)
	}
	before := uint64(0)
	for i, piece := range s.Pieces {
		cost, _ := b.damage(state.Outage{}, piece.Node)
		b.mustApply(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: piece.Node, AcceptLoss: true}}})
		lost, _ := b.damage(state.Outage{})
		if want := []uint64{0, 0, 0, 4, 5, 6, 6, 6, 6}[i]; lost != want || cost != lost-before {
			t.Fatalf("removal %d was to cost %d blocks; %d were lost before it and %d after, want %d", i+1, cost, before, lost, want)
		}
		before = lost
	}
	page, err := state.FindDamage(b.table, &pb.DamagedRequest{Blocks: true}, state.Outage{}, 100)
	b.require(err)
	if !slices.ContainsFunc(page.Blocks, func(block *pb.DamagedBlock) bool { return protocol.Hash(block.Hash) == protocol.Hash(s.Pieces[0].Hash) }) {
		t.Errorf("the first block is not among %v", page.Blocks)
	}
}
