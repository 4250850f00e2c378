package schedule_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// bedToReplaceIn returns nine nodes with blocks in copies or in stripes, and a tenth that is joining.
func bedToReplaceIn(t *testing.T, isCoded bool) *stripeBed {
	b := newStripeBedAt(t, state.FeatureLevel, 9)
	texts := b.commitBlocks(32)
	if isCoded {
		b.pass(2 * codeAfterMs)
		b.wantCoded(texts...)
	}
	b.addNode()
	return b
}

// countStored carries out all plans, and counts the files that each node has received, also those that it deletes again.
func (b *stripeBed) countStored() (stored map[uint32]int) {
	stored = map[uint32]int{}
	for range 100 {
		var before []map[protocol.Hash]protocol.Version
		for _, files := range b.files {
			before = append(before, maps.Clone(files))
		}
		if !b.step() {
			return stored
		}
		for i, files := range b.files {
			for h := range files {
				if _, had := before[i][h]; !had {
					stored[uint32(i+1)]++
				}
			}
		}
	}
	b.tb.Fatalf("the plans do not end:\n%s", b.plan(b.sight()))
	return nil
}

func TestNewNodeReceivesWhatTheOldOneHeld(t *testing.T) {
	const old, successor = 4, 10
	add := func(b *stripeBed) { b.changeLayout(pb.NodeChange_ADD, successor) }
	drain := func(b *stripeBed) { b.changeLayout(pb.NodeChange_DRAIN, old) }
	remove := func(b *stripeBed) {
		b.down[old] = true
		b.mustApply(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: old, AcceptLoss: true}}})
	}
	for name, steps := range map[string][2]func(*stripeBed){
		"remove, add": {remove, add}, "add, remove": {add, remove}, "drain, add": {drain, add}, "add, drain": {add, drain},
	} {
		for _, isCoded := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, parity %t", name, isCoded), func(t *testing.T) {
				t.Parallel()
				b := bedToReplaceIn(t, isCoded)
				held := len(b.files[old-1])
				steps[0](b)
				steps[1](b)
				if stored := b.countStored(); held == 0 || !maps.Equal(stored, map[uint32]int{successor: held}) {
					t.Errorf("the old node had %d files, and these nodes have received some: %v", held, stored)
				}
			})
		}
	}
}

// Going back to the layout before the addition would move most blocks of the new node again.
func TestNewNodeKeepsWhatItHasReceived(t *testing.T) {
	const old, successor = 4, 10
	b := bedToReplaceIn(t, false)
	b.changeLayout(pb.NodeChange_ADD, successor)
	drain := []*pb.NodeChange{{Node: old, Kind: pb.NodeChange_DRAIN}}
	early, err := state.PlanLayout(b.table, drain)
	b.require(err)
	for steps := 0; b.nodeRow(successor).Copies < 6; steps++ {
		if steps == 100 || !b.step() {
			t.Fatalf("the new node has only %d copies", b.nodeRow(successor).Copies)
		}
	}
	if _, sweep, _ := state.RunningSweep(b.table); sweep == nil {
		t.Fatal("the rebalancing has ended already")
	}
	late, err := state.PlanLayout(b.table, drain)
	b.require(err)
	if early.MovedPlaces <= late.MovedPlaces || late.MovedPlaces != late.LeastPlaces || early.MovedPlaces != early.LeastPlaces {
		t.Errorf("the drain would have moved %d slots, and now moves %d, of which %d must", early.MovedPlaces, late.MovedPlaces, late.LeastPlaces)
	}
	// A plan stays valid while blocks move.
	b.mustApply(&record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		IfLayoutVersion: early.LayoutVersion, Changes: drain, Algorithm: early.Algorithm, TableDigest: early.TableDigest,
	}}})
}
