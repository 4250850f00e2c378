package schedule_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newMachinesBed returns a bed of three machines with two disks each. Nodes n and n+3 share a machine.
func newMachinesBed(t *testing.T, level uint32) *stripeBed {
	b := &stripeBed{bed: newBed(t, 6, func(s *record.Settings) { s.FeatureLevel = level })}
	var zones []*pb.NodeChange
	for n := range uint32(6) {
		zones = append(zones, &pb.NodeChange{Node: n + 1, Kind: pb.NodeChange_ZONE, Zone: fmt.Sprint("zone", n%3)})
	}
	b.applyChanges(zones)
	return b
}

// failDiskInEachMachine fails nodes 1 to 3, and lets repair run after each.
func failDiskInEachMachine(t *testing.T, level uint32) (*stripeBed, []string) {
	b := newMachinesBed(t, level)
	texts := b.commitBlocks(30)
	for n := range uint32(3) {
		b.setAway(true, n+1)
		b.pass(0)
	}
	return b, texts
}

// countLacking counts the blocks that lack a copy on one of the nodes.
func (b *stripeBed) countLacking(texts []string, nodes ...uint32) (count int) {
	for _, text := range texts {
		if slices.ContainsFunc(nodes, func(node uint32) bool { return !hasCopyOn(b.blockRow(text), node) }) {
			count++
		}
	}
	return count
}

func TestCopiesGoBeyondTheSpares(t *testing.T) {
	b, texts := failDiskInEachMachine(t, 7)
	for i := range 20 {
		text := fmt.Sprint("written to a quorum", i)
		b.commitBlock(text, 4, 5)
		texts = append(texts, text)
	}
	b.pass(0)
	if n := b.countLacking(texts, 4, 5, 6); n > 0 {
		t.Fatalf("%d of %d blocks lack a copy", n, len(texts))
	}
	b.setAway(false, 1, 2, 3)
	b.pass(0)
	b.wantInPlace(texts)
}

func TestUpgradeRepairsBeyondTheSpares(t *testing.T) {
	b, texts := failDiskInEachMachine(t, 6)
	if !slices.ContainsFunc(texts, func(text string) bool { return b.standing(text).Short }) {
		t.Fatal("at level 6, the target nodes differ from those of release 0.6")
	}
	b.changeSettings(func(s *record.Settings) { s.FeatureLevel = 7 })
	b.pass(0)
	if n := b.countLacking(texts, 4, 5, 6); n > 0 {
		t.Errorf("%d of %d blocks lack a copy", n, len(texts))
	}
}

func TestShardsGoBeyondTheSpares(t *testing.T) {
	const nodes = 13
	b := newStripeBedAt(t, 7, nodes)
	texts := b.commitBlocks(4)
	b.pass(2 * codeAfterMs)
	var away []uint32
	for range nodes - fourThree.Pieces() {
		node := uint32(b.nodeOfPiece(texts[0]))
		away = append(away, node)
		b.setAway(true, node)
		b.pass(0)
		_, s := b.stripeOf(texts[0])
		for at, piece := range s.Pieces {
			if piece.Node == 0 || slices.Contains(away, piece.Node) {
				t.Fatalf("without the nodes %v, shard %d is on node %d", away, at, piece.Node)
			}
		}
	}
	tables, err := state.StripeTables(b.table)
	b.require(err)
	if slices.Contains(tables[0].Table, 0) {
		t.Error("clients cannot write the stripes of some partitions")
	}
	b.setAway(false, away...)
	b.pass(0)
	b.wantCoded(texts...)
}

func TestCopyGoesBeyondTheSparesThatAreFullOrSilent(t *testing.T) {
	b := &stripeBed{bed: newBed(t, 6, func(s *record.Settings) { s.FeatureLevel = 6 })}
	var nodes []protocol.NodeID
	for _, node := range b.partitionNodes("a") {
		nodes = append(nodes, protocol.NodeID(node))
	}
	b.commitBlock("a", nodes[:2]...)
	b.down[nodes[2]], b.down[nodes[3]] = true, true
	b.full = map[protocol.NodeID]bool{nodes[4]: true}
	b.pass(0)
	b.wantCopies(3, "a")
	if hasCopyOn(b.blockRow("a"), uint32(nodes[4])) {
		t.Error("the full node has got the copy")
	}
}

func TestShardGoesBeyondTheSparesThatAreFull(t *testing.T) {
	b := newStripeBedAt(t, 6, 11)
	text := b.commitBlocks(4)[0]
	b.pass(2 * codeAfterMs)
	placing, err := state.ReadPlacing(b.table)
	b.require(err)
	_, s := b.stripeOf(text)
	b.full = map[protocol.NodeID]bool{}
	for _, node := range placing.StripeNodes(fourThree, s.Partition) {
		b.full[protocol.NodeID(node)] = true
	}
	b.setAway(true, uint32(b.nodeOfPiece(text)))
	b.pass(0)
	if node := b.nodeOfPiece(text); node == 0 || b.full[node] {
		t.Errorf("the shard is on node %d", node)
	}
}

// obstacles are the ways in which nodes take no blocks, although they stay target nodes.
var obstacles = map[string]func(b *stripeBed, nodes ...uint32){
	"full": (*stripeBed).fillNodes,
	"down": func(b *stripeBed, nodes ...uint32) { b.stopNodes(pb.NodeState_NODE_STATE_DOWN, nodes...) },
	"one in maintenance, the others full": func(b *stripeBed, nodes ...uint32) {
		b.stopNodes(pb.NodeState_NODE_STATE_MAINTENANCE, nodes[0])
		b.fillNodes(nodes[1:]...)
	},
}

func (b *stripeBed) fillNodes(nodes ...uint32) {
	b.full = map[protocol.NodeID]bool{}
	for _, node := range nodes {
		b.full[protocol.NodeID(node)] = true
	}
}

func (b *stripeBed) stopNodes(s pb.NodeState, nodes ...uint32) {
	b.tb.Helper()
	for _, node := range nodes {
		if r := b.setNodeState(node, s, false); r.Kind != 0 {
			b.tb.Fatalf("node %d cannot stop: %s", node, r.Detail)
		}
		b.down[protocol.NodeID(node)] = true
	}
}

func (b *stripeBed) removeObstacles(nodes ...uint32) {
	b.full = nil
	b.setAway(false, nodes...)
	b.pass(0)
}

func TestLostCopyDoesNotWaitForItsTarget(t *testing.T) {
	for name, obstruct := range obstacles {
		t.Run(name, func(t *testing.T) {
			b := &stripeBed{bed: newBed(t, 6, func(s *record.Settings) { s.FeatureLevel = 7 })}
			text := b.commitBlocks(1)[0]
			nodes := b.partitionNodes(text)
			obstruct(b, nodes[3:]...)
			b.setAway(true, nodes[0])
			b.pass(0)
			b.wantCopies(3, text)
			b.removeObstacles(nodes[3:]...)
			b.wantInPlace([]string{text}, protocol.NodeID(nodes[0]))
		})
	}
}

// TestLostCopyDoesNotWaitForItsZone: one disk of a machine has failed, and its other disk takes no blocks.
func TestLostCopyDoesNotWaitForItsZone(t *testing.T) {
	for name, obstruct := range obstacles {
		t.Run(name, func(t *testing.T) {
			b := newMachinesBed(t, 7)
			text := b.commitBlocks(1)[0]
			spare := b.partitionNodes(text)[3]
			lost := (spare+2)%6 + 1
			obstruct(b, spare)
			b.setAway(true, lost)
			b.pass(0)
			b.wantCopies(3, text)
			b.removeObstacles(spare)
			b.wantInPlace([]string{text}, protocol.NodeID(lost))
		})
	}
}

func TestLostShardsDoNotWaitForTheirTargets(t *testing.T) {
	for name, obstruct := range obstacles {
		t.Run(name, func(t *testing.T) {
			b := newStripeBedAt(t, 7, 12)
			texts := b.commitBlocks(4)
			b.pass(2 * codeAfterMs)
			placing, err := state.ReadPlacing(b.table)
			b.require(err)
			_, s := b.stripeOf(texts[0])
			spares := placing.StripeNodes(fourThree, s.Partition)[fourThree.Pieces():]
			obstruct(b, spares...)
			lost := []uint32{s.Pieces[0].Node, s.Pieces[fourThree.Data()].Node}
			b.setAway(true, lost...)
			b.pass(0)
			_, s = b.stripeOf(texts[0])
			for at, piece := range s.Pieces {
				if piece.Node == 0 || slices.Contains(lost, piece.Node) || slices.Contains(spares, piece.Node) {
					t.Fatalf("shard %d is on node %d; planned:\n%s", at, piece.Node, b.plan(b.sight()))
				}
			}
			b.removeObstacles(spares...)
			b.wantCoded(texts...)
		})
	}
}

// Each machine has more disks than a plan tries, and numbers them in a row.
func TestLostShardFindsAZoneBeyondALargeOne(t *testing.T) {
	tier.Need(t, tier.CI)
	const machines, disks = 3, 24
	b := &stripeBed{bed: newBed(t, machines*disks, func(s *record.Settings) { s.FeatureLevel = 7 })}
	b.changeSettings(func(s *record.Settings) { s.CodeAfterMs = codeAfterMs })
	var zones []*pb.NodeChange
	for n := range uint32(machines * disks) {
		zones = append(zones, &pb.NodeChange{Node: n + 1, Kind: pb.NodeChange_ZONE, Zone: fmt.Sprint("zone", n/disks)})
	}
	b.applyChanges(zones)
	b.setCode("bucket", fourTwo)
	text := b.commitBlocks(4)[0]
	b.pass(2 * codeAfterMs)
	placing, err := state.ReadPlacing(b.table)
	b.require(err)
	_, s := b.stripeOf(text)
	lost := s.Pieces[0].Node
	b.stopNodes(pb.NodeState_NODE_STATE_DOWN, placing.StripeNodes(fourTwo, s.Partition)[fourTwo.Pieces():]...)
	b.setAway(true, lost)
	b.pass(0)
	_, s = b.stripeOf(text)
	var inZone [machines]int
	for _, piece := range s.Pieces {
		inZone[(piece.Node-1)/disks]++
	}
	if s.Pieces[0].Node == lost || slices.Max(inZone[:]) > fourTwo.Parity() {
		t.Errorf("the shard went from node %d to %d, and the zones have %v shards", lost, s.Pieces[0].Node, inZone)
	}
}

// A draining node still serves its data, or does so again after a restart, so a detour would only move it twice.
// That ends when it stays silent.
func TestDrainWaitsForASilentTarget(t *testing.T) {
	for name, wait := range map[string]int64{"copies": 0, "shards": 2 * codeAfterMs} {
		t.Run(name, func(t *testing.T) {
			b := newStripeBedAt(t, 7, 12)
			text := b.commitBlocks(4)[0]
			b.pass(wait)
			before := b.holdersOf(hashBytes(text))
			b.changeLayout(pb.NodeChange_DRAIN, before[0])
			targets := b.standing(text).Lacking
			if wait > 0 {
				placing, err := state.ReadPlacing(b.table)
				b.require(err)
				_, s := b.stripeOf(text)
				targets = placing.FreeNodes(s)
			}
			for _, node := range targets {
				b.down[protocol.NodeID(node)] = true
			}
			for _, restarts := range []bool{false, true} {
				b.down[protocol.NodeID(before[0])] = restarts
				b.pass(0)
				b.down[protocol.NodeID(before[0])] = false
				if after := b.holdersOf(hashBytes(text)); !slices.Equal(after, before) {
					t.Errorf("the block was on %v, and is on %v", before, after)
				}
			}

			b.overdue = protocol.NodeID(before[0])
			b.down[b.overdue] = true
			b.pass(0)
			after := b.holdersOf(hashBytes(text))
			if !slices.ContainsFunc(after, func(node uint32) bool { return !slices.Contains(before, node) }) {
				t.Errorf("the draining node %d has died, and the block is still only on %v", b.overdue, after)
			}
		})
	}
}
