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

func TestDrainDoesNotWaitForAFullNode(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, wait := range map[string]int64{"copies": 0, "pieces": 2 * codeAfterMs} {
		t.Run(name, func(t *testing.T) {
			b := newStripeBedAt(t, 5, 10)
			texts := b.commitBlocks(60)
			b.pass(wait)
			before, onFull := b.counters().CountedCopies, len(b.files[1])+len(b.files[2])
			b.full = map[protocol.NodeID]bool{2: true, 3: true}
			b.changeLayout(pb.NodeChange_DRAIN, 1)
			b.pass(0)
			if c := b.counters(); len(b.files[0]) > 0 || c.CountedCopies != before || c.MovingBlocks == 0 || len(b.files[1])+len(b.files[2]) > onFull {
				t.Fatalf("%d files are left, and there were %d copies: %v\n%s", len(b.files[0]), before, c, b.plan(b.sight()))
			}
			b.full = nil
			if b.pass(0); wait == 0 {
				b.wantInPlace(texts)
			} else {
				b.wantCoded(texts...)
			}
		})
	}
}

func TestRepairDoesNotWaitForAFullSpare(t *testing.T) {
	b := newStripeBedAt(t, 5, 7)
	texts := b.commitBlocks(40)
	b.full = map[protocol.NodeID]bool{2: true, 3: true}
	b.setAway(true, 1)
	b.pass(0)
	b.wantCopies(3, texts...)
}

// TestSubstitutesKeepZones: nodes 1, 4 and 7 share one of three zones.
func TestSubstitutesKeepZones(t *testing.T) {
	b := &stripeBed{bed: newBed(t, 7, func(s *record.Settings) { s.FeatureLevel = 5 })}
	var zones []*pb.NodeChange
	for n := range uint32(7) {
		zones = append(zones, &pb.NodeChange{Node: n + 1, Kind: pb.NodeChange_ZONE, Zone: fmt.Sprint("zone", n%3)})
	}
	b.applyChanges(zones)
	texts := b.commitBlocks(20)
	b.commitBlock("three others in two zones", 1, 2, 3, 5)
	texts = append(texts, "three others in two zones")
	held := len(b.files[0])
	b.full = map[protocol.NodeID]bool{4: true, 7: true}
	b.changeLayout(pb.NodeChange_DRAIN, 1)
	b.pass(0)
	for _, text := range texts {
		drop := &record.Drop{CountsSubstitutes: true, Items: []*record.NodeBlock{{Hash: hashBytes(text), Node: 1}, {Hash: hashBytes(text), Node: 2}}}
		if hasCopyOn(b.blockRow(text), 1) && b.mustApply(&record.Command{Body: &record.Command_Drop{Drop: drop}}).GetEffect().Applied > 0 {
			t.Errorf("a copy of %s is dropped", text)
		}
	}
	if len(b.files[0]) != held {
		t.Fatalf("%d of %d files are left, although the zone has no room", len(b.files[0]), held)
	}
	b.full[7] = false
	b.pass(0)
	for _, text := range texts {
		if nodes := b.holdersOf(hashBytes(text)); slices.Contains(nodes, 1) || !slices.Contains(nodes, 4) && !slices.Contains(nodes, 7) {
			t.Errorf("%s is on %v", text, nodes)
		}
	}
}

// TestSubstitutesKeepStripesSpread: two pieces drain in different plans, and only one zone has room.
func TestSubstitutesKeepStripesSpread(t *testing.T) {
	const nodes, zones = 20, 4
	b := newStripeBedAt(t, 5, nodes)
	var changes []*pb.NodeChange
	for n := uint32(1); n <= nodes; n++ {
		changes = append(changes, &pb.NodeChange{Node: n, Kind: pb.NodeChange_ZONE, Zone: fmt.Sprint("zone", n%zones)})
	}
	b.applyChanges(changes)
	texts := b.commitBlocks(4)
	b.pass(2 * codeAfterMs)
	holders := func() (byZone [zones][]uint32) {
		_, s := b.stripeOf(texts[0])
		for _, piece := range s.Pieces {
			byZone[piece.Node%zones] = append(byZone[piece.Node%zones], piece.Node)
		}
		return byZone
	}
	before := holders()
	roomy := uint32(slices.IndexFunc(before[:], func(nodes []uint32) bool { return len(nodes) == 2 }))
	b.changeLayout(pb.NodeChange_DRAIN, before[(roomy+1)%zones][0])
	b.changeLayout(pb.NodeChange_DRAIN, before[(roomy+2)%zones][0])
	placing, err := state.ReadPlacing(b.table)
	b.require(err)
	_, s := b.stripeOf(texts[0])
	b.full = map[protocol.NodeID]bool{}
	for n := uint32(1); n <= nodes; n++ {
		b.full[protocol.NodeID(n)] = n%zones != roomy || slices.Contains(placing.FreeNodes(s), n)
	}
	if b.pass(0); len(holders()[roomy]) != fourThree.Parity() {
		t.Errorf("by zone, the pieces were on %v, and are on %v", before, holders())
	}
}

func TestDrainingCopyStaysWhilePiecesAreSilent(t *testing.T) {
	b := newStripeBedAt(t, 5, 8)
	text := b.commitBlocks(4)[0]
	b.pass(2 * codeAfterMs)
	draining := b.nodeOfPiece(text)
	b.changeLayout(pb.NodeChange_DRAIN, uint32(draining))
	for steps := 0; b.nodeOfPiece(text) == draining; steps++ {
		if !b.step() || steps == 100 {
			t.Fatal("the piece does not move")
		}
	}
	b.full = map[protocol.NodeID]bool{b.nodeOfPiece(text): true}
	_, s := b.stripeOf(text)
	for _, piece := range s.Pieces[fourThree.Data():] {
		b.down[protocol.NodeID(piece.Node)] = true
	}
	if b.pass(0); !hasCopyOn(b.blockRow(text), uint32(draining)) {
		t.Error("the copy is dropped while three pieces are silent")
	}
	clear(b.down)
	if b.pass(0); hasCopyOn(b.blockRow(text), uint32(draining)) {
		t.Error("the copy stays although all nodes respond")
	}
}
