package schedule_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// TestStrayWhoseDeleteWaits: after a restore, deletes are paused until the operator sees that all blocks have copies.
func TestStrayWhoseDeleteWaits(t *testing.T) {
	for _, c := range []struct {
		name                              string
		storedAgain, restLost, comesFirst bool
		copies                            int
	}{
		{name: "surplus", copies: 3},
		{name: "the last file", restLost: true, copies: 1},
		{name: "the last file, before the loss is known", restLost: true, comesFirst: true, copies: 1},
		{name: "stored again after the backup", storedAgain: true, restLost: true, copies: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBed(t, 4, func(s *record.Settings) { s.FeatureLevel = 3 })
			out, others := splitByWanted(b, "a")
			b.commitBlock("a", others...)
			b.storeFiles("a", out)
			b.mustApply(b.compareInventory(out).Commands[0])
			if c.storedAgain {
				b.storeFiles("a", out)
			}
			b.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2, PausedClasses: state.HeldByRestore}}})
			order := append(slices.Clone(others), out)
			if c.comesFirst {
				slices.Reverse(order)
			}
			for _, n := range order {
				if c.restLost && n != out {
					clear(b.files[n-1])
				}
				b.carryOutOrders(b.observe(), n, b.compareInventory(n).Orders)
			}
			if row := b.blockRow("a"); len(row.Copies) != c.copies || len(row.Drops) != 1 {
				t.Fatalf("want %d copies and the drop: %v", c.copies, row)
			}

			b.changeSettings(func(s *record.Settings) { s.PausedClasses = 0 })
			b.backUp()
			b.runRounds(10)
			row := b.blockRow("a")
			if len(row.Copies) != 3 || len(row.Drops) != 0 {
				t.Errorf("after the resume: %v", row)
			}
			for i, files := range b.files {
				_, has := files[hashOf("a")]
				if counted := slices.ContainsFunc(row.Copies, func(h *record.Held) bool { return int(h.Node) == i+1 }); has != counted {
					t.Errorf("node %d has a file: %t; counted: %t", i+1, has, counted)
				}
			}
		})
	}
}

// TestLastFileOfACodedBlockWhoseDeleteWaits: the block asks for no copies, but its piece is lost.
func TestLastFileOfACodedBlockWhoseDeleteWaits(t *testing.T) {
	b := newStripeBed(t, 8)
	b.changeSettings(func(s *record.Settings) { s.PausedClasses = 1 << state.ClassDelete })
	text := b.commitBlocks(4)[0]
	b.pass(2 * codeAfterMs)
	piece, surplus := b.nodeOfPiece(text), protocol.NodeID(b.blockRow(text).Drops[0].Node)
	if b.takeInventory(surplus); len(b.blockRow(text).Copies) != 1 {
		t.Fatalf("a surplus file is counted again: %v", b.blockRow(text))
	}

	delete(b.files[piece-1], hashOf(text))
	b.takeInventory(piece)
	b.takeInventory(surplus)
	if copies := b.blockRow(text).Copies; len(copies) != 1 || copies[0].Node != uint32(surplus) {
		t.Errorf("the file on node %d is not counted: %v", surplus, b.blockRow(text))
	}
}
