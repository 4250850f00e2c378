package schedule_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// bedWithDrop returns a bed in which the node out owes the delete of block "a", and three others have copies.
func bedWithDrop(t *testing.T) (b *bed, out protocol.NodeID, others []protocol.NodeID) {
	b = newBed(t, 4, func(s *record.Settings) { s.FeatureLevel = 3 })
	out, others = splitByWanted(b, "a")
	b.commitBlock("a", others...)
	b.storeFiles("a", out)
	b.mustApply(b.compareInventory(out).Commands[0])
	return b, out, others
}

// runOrdersOf lets one node carry out what some plans have for it. Its inventory is not taken.
func (b *bed) runOrdersOf(node protocol.NodeID) {
	for range 4 {
		b.now += schedule.MaxBackoffMs
		obs := b.observe()
		for _, n := range b.plan(obs).Orders {
			if n.Node == node {
				b.carryOutOrders(obs, node, n.Orders)
			}
		}
	}
}

func TestDeleteSparesANeededFile(t *testing.T) {
	tier.Need(t, tier.CI)
	lose := func(b *bed, nodes []protocol.NodeID) {
		for _, n := range nodes {
			clear(b.files[n-1])
			b.carryOutOrders(b.observe(), n, b.compareInventory(n).Orders)
		}
	}
	silence := func(b *bed, nodes []protocol.NodeID) {
		for _, n := range nodes {
			b.down[n] = true
		}
	}
	for _, c := range []struct {
		name  string
		fault func(b *bed, others []protocol.NodeID)
		kept  bool
	}{
		{"nothing has happened", func(*bed, []protocol.NodeID) {}, false},
		{"one node is silent", func(b *bed, others []protocol.NodeID) { silence(b, others[:1]) }, false},
		{"all others are silent", silence, true},
		{"all others have lost their copies", lose, true},
		{"all others are away", func(b *bed, others []protocol.NodeID) {
			for _, n := range others {
				b.setAway(n)
			}
		}, true},
		{"the metadata is restored", func(b *bed, _ []protocol.NodeID) {
			b.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
			b.backUp()
		}, true},
		{"the object is deleted, and all others have lost their copies", func(b *bed, others []protocol.NodeID) {
			b.deleteObject("a")
			lose(b, others)
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			b, out, others := bedWithDrop(t)
			c.fault(b, others)
			b.runOrdersOf(out)
			row := b.blockRow("a")
			if _, has := b.files[out-1][hashOf("a")]; has != c.kept || hasCopyOn(row, uint32(out)) != c.kept || len(row.Drops) > 0 {
				t.Errorf("node %d has its file: %t, want %t; %v", out, has, c.kept, row)
			}
		})
	}
	t.Run("the delete of a file that is gone ends", func(t *testing.T) {
		b, out, others := bedWithDrop(t)
		lose(b, append(others, out))
		if b.runOrdersOf(out); len(b.blockRow("a").Drops) > 0 {
			t.Errorf("the delete is still owed: %v", b.blockRow("a"))
		}
	})
	t.Run("a spared file goes when the others are back", func(t *testing.T) {
		b, out, others := bedWithDrop(t)
		silence(b, others)
		b.runOrdersOf(out)
		clear(b.down)
		if b.runRounds(10); len(b.files[out-1]) > 0 || len(b.blockRow("a").Copies) != 3 {
			t.Errorf("node %d has %v; %v", out, b.files[out-1], b.blockRow("a"))
		}
	})
}

func TestInventoryTrustsNoAwayNode(t *testing.T) {
	b, out, others := bedWithDrop(t)
	for _, n := range others {
		b.setAway(n)
	}
	wantOneOrder(t, b.compareInventory(out), pb.OrderKind_ORDER_KIND_COPY, b.m.Version())
}

// TestDeleteSparesANeededPiece: a stripe of 4+3 loses four pieces before the surplus copies are deleted.
func TestDeleteSparesANeededPiece(t *testing.T) {
	b := newStripeBed(t, 8)
	b.changeSettings(func(s *record.Settings) { s.PausedClasses = 1 << state.ClassDelete })
	texts := b.commitBlocks(4)
	b.pass(2 * codeAfterMs)
	var lost []protocol.NodeID
	for _, text := range texts {
		lost = append(lost, b.nodeOfPiece(text))
		delete(b.files[b.nodeOfPiece(text)-1], hashOf(text))
	}
	for i, text := range texts {
		// Only this copy is verified, because an inventory would count the dropped files of its node.
		batches, err := schedule.PlanVerification(b.table, b.sight(), []schedule.Ref{{Hash: hashOf(text), Node: lost[i]}})
		b.require(err)
		b.send(lost[i], batches[0].Orders)
	}
	b.changeSettings(func(s *record.Settings) { s.PausedClasses = 0 })
	b.pass(4 * codeAfterMs)
	for _, text := range texts {
		has := func(c *record.Held) bool { return !b.files[c.Node-1][hashOf(text)].IsZero() }
		if row := b.blockRow(text); !slices.ContainsFunc(row.Copies, has) || len(row.Drops) > 0 {
			t.Errorf("%s is lost, or its deletes have not ended: %v", text, row)
		}
	}
}
