package schedule_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (b *bed) setBucketRedundancy(copies int) {
	b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "bucket", Redundancy: uint32(copies)}}})
}

func (b *bed) setAway(node protocol.NodeID) {
	b.down[node] = true
	b.setNodeState(uint32(node), pb.NodeState_NODE_STATE_DOWN, false)
	if result := b.setNodeState(uint32(node), pb.NodeState_NODE_STATE_DOWN, true); !b.nodeRow(uint32(node)).Away {
		b.tb.Fatalf("node %d is not away: %v", node, result)
	}
}

// markBlocks lets the sweep take a step. No order is carried out.
func (b *bed) markBlocks() {
	for _, c := range b.plan(b.observe()).Commands {
		b.mustApply(c)
	}
}

// firstOrders returns the block that each node gets if it has one free slot.
func (b *bed) firstOrders(chance uint64) (blocks []protocol.Hash) {
	obs := b.observe()
	obs.Chance = chance
	for i := range obs.Nodes {
		obs.Nodes[i].FreeSlots = 1
	}
	for _, batch := range b.plan(obs).Orders {
		blocks = append(blocks, protocol.Hash(batch.Orders[0].Hash))
	}
	return blocks
}

// TestFourthCopiesDoNotStarveMoves: each small put into a coded bucket asks for such a copy. Third copies do go first.
func TestFourthCopiesDoNotStarveMoves(t *testing.T) {
	tier.Need(t, tier.CI)
	for cause, begin := range map[string]func(*bed){
		"a drain":      func(b *bed) { b.changeLayout(pb.NodeChange_DRAIN, 2) },
		"an away node": func(b *bed) { b.setAway(2) },
	} {
		for _, copies := range []int{2, 3} {
			b, texts := bedInPlace(t, 5)
			begin(b)
			b.markBlocks()
			b.setBucketRedundancy(copies + 1)
			for i := range 200 {
				b.commitBlock(fmt.Sprint("small", i), []protocol.NodeID{1, 3, 4, 5, 1, 3}[i%4:][:copies]...)
			}
			var moves, repairs int
			for chance := range uint64(4) {
				for _, h := range b.firstOrders(chance) {
					if slices.ContainsFunc(texts, func(text string) bool { return hashOf(text) == h }) {
						moves++
					} else {
						repairs++
					}
				}
			}
			if repairs == 0 || (moves > 0) != (copies == 3) {
				t.Errorf("%s beside blocks with %d copies: %d moves and %d repairs", cause, copies, moves, repairs)
			}
		}
	}
}

// TestLastReadableCopyWaitsForNoDrain: the block has three counted copies of four, but two are on nodes that are away.
func TestLastReadableCopyWaitsForNoDrain(t *testing.T) {
	b := newBed(t, 7)
	for i := range 50 {
		b.commitBlock(fmt.Sprint("healthy", i), 2, 3, 4)
	}
	b.setBucketRedundancy(4)
	b.commitBlock("small", 1, 6, 7)
	b.changeLayout(pb.NodeChange_DRAIN, 2)
	b.setAway(6)
	b.setAway(7)
	b.markBlocks()
	for chance := range uint64(4) {
		first := slices.DeleteFunc(b.firstOrders(chance), func(h protocol.Hash) bool { return h != hashOf("small") })
		if len(first) != 3 {
			t.Errorf("chance %d: %d nodes copy the block first, want all three that lack it", chance, len(first))
		}
	}
}

// TestLastCopyGoesBeforeOtherRepairs: the block is work of the class move, because its other nodes are away.
func TestLastCopyGoesBeforeOtherRepairs(t *testing.T) {
	b := newBed(t, 5)
	b.commitBlock("last", 1, 4, 5)
	for i := range 10 {
		b.commitBlock(fmt.Sprint("two copies ", i), 1, protocol.NodeID(2+i%2))
	}
	b.setAway(4)
	b.setAway(5)
	b.markBlocks()
	for chance := range uint64(4) {
		if first := b.firstOrders(chance); !slices.Equal(first, []protocol.Hash{hashOf("last"), hashOf("last")}) {
			t.Errorf("chance %d: the first orders are for %v", chance, first)
		}
	}
}
