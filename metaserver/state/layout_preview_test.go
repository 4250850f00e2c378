package state_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// machineWithNodes returns a cluster of many nodes in ten zones. The first three nodes have
// some blocks.
func machineWithNodes(tb testing.TB, nodes int) *machine {
	tb.Helper()
	m := newMachine(tb)
	m.unchecked = true
	m.bootstrap(3)
	m.mustApply(commitCommand(blocksRequest(manyBlocks("", 100), claimsOf(100, m.Version(), 1, 2, 3))))
	var adds []*pb.NodeChange
	for n := uint32(4); n <= uint32(nodes); n++ {
		c := registerCommand(n, 1)
		c.GetRegister().Zone = fmt.Sprint("zone ", n%10)
		m.mustApply(c)
		adds = append(adds, &pb.NodeChange{Node: n, Kind: pb.NodeChange_ADD})
	}
	for len(adds) > 0 {
		n := min(len(adds), state.MaxLayoutChanges)
		m.changeLayout(adds[:n]...)
		adds = adds[n:]
	}
	return m
}

// TestPlanLayoutOfManyNodes: with hundreds of nodes, a drain moves only what was on the
// drained node, and every place gets another node. Every replica makes the same plan.
func TestPlanLayoutOfManyNodes(t *testing.T) {
	tier.Need(t, tier.CI)
	m := machineWithNodes(t, 300)
	drain := []*pb.NodeChange{{Node: 7, Kind: pb.NodeChange_DRAIN}}
	plan, err := state.PlanLayout(m.table, drain)
	if err != nil {
		t.Fatal(err)
	}
	var before, after, held uint32
	for _, s := range plan.Shares {
		before, after = before+s.PlacesBefore, after+s.PlacesAfter
		if s.Node == 7 {
			held = s.PlacesBefore
			if s.PlacesAfter != 0 {
				t.Errorf("the node that is drained keeps %d places", s.PlacesAfter)
			}
		}
	}
	if want := uint32(3 * protocol.Partitions); before != want || after != want {
		t.Errorf("%d places before, %d after; want %d", before, after, want)
	}
	if held == 0 || plan.MovedPlaces < held || plan.MovedPlaces > held+held/2 {
		t.Errorf("%d places move for the %d of one node; at least %d must", plan.MovedPlaces, held, plan.LeastPlaces)
	}
	m.changeLayout(drain...)
	m.check()
}

// BenchmarkPlanLayout plans the drain of one of many nodes.
func BenchmarkPlanLayout(b *testing.B) {
	for _, nodes := range []int{30, 300, protocol.MaxNodes} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			m := machineWithNodes(b, nodes)
			b.ReportAllocs()
			b.ResetTimer()
			for range b.N {
				if _, err := state.PlanLayout(m.table, []*pb.NodeChange{{Node: 7, Kind: pb.NodeChange_DRAIN}}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
