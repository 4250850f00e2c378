package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func checkedRemovalCommand(node uint32, reliesOn ...uint32) *record.Command {
	return &record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: node, ReliesOn: reliesOn}}}
}

// restoredWithTwoDeadNodes has one block on these nodes. Nodes 4 and 5 have sent no inventory.
func restoredWithTwoDeadNodes(t *testing.T, level uint32, holders ...uint32) *machine {
	m := newMachine(t)
	m.bootstrapAt(level, 5)
	m.mustApply(commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "a", Size: 100, Blocks: blocksOf("A"), Claims: claimsOf(1, m.Version(), holders...)}))
	m.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
	nodes, err := state.Nodes(m.table)
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range nodes[:3] {
		m.mustApply(&record.Command{Body: &record.Command_InventoryTaken{InventoryTaken: &record.InventoryTaken{Node: uint32(i + 1), Due: n.InventoryDue}}})
	}
	return m
}

func TestRemovalBesideASuspectNode(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, c := range []struct {
		what     string
		level    uint32
		reliesOn []uint32
		want     protocol.Kind
	}{
		{"checked", 5, []uint32{1, 2, 3}, 0},
		{"level 4", 4, []uint32{1, 2, 3}, protocol.Unavailable},
		{"not checked", 5, nil, protocol.Unavailable},
		{"relies on a suspect", 5, []uint32{1, 5}, protocol.Unavailable},
		{"relies on itself", 5, []uint32{1, 4}, protocol.Unavailable},
		{"relies on no member", 5, []uint32{1, 9}, protocol.Unavailable},
	} {
		m := restoredWithTwoDeadNodes(t, c.level, 1, 2, 4)
		if got := m.applyOne(checkedRemovalCommand(4, c.reliesOn...)); protocol.Kind(got.Kind) != c.want {
			t.Errorf("%s: %v", c.what, got)
		}
	}
}

func TestRemovalCountsOnlyTheNodesThatItReliesOn(t *testing.T) {
	for third, want := range map[uint32]int{2: 0, 3: 1, 5: 1} {
		m := restoredWithTwoDeadNodes(t, 5, 1, third, 4)
		critical, _, _, err := state.FindCriticalBlocksOf(m.table, checkedRemovalCommand(4, 1, 2).GetRemoveNode(), protocol.Hash{}, 10)
		if err != nil || len(critical) != want {
			t.Errorf("with a copy on node %d: %v, %v", third, critical, err)
		}
	}
}
