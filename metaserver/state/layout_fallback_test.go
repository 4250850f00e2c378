package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newFallbackPlacing has node n in zone n%3. Node 3 is away.
func newFallbackPlacing(nodes int) *Placing {
	p := &Placing{level: fallbackLevel, Away: []uint32{3}}
	for n := 1; n <= nodes; n++ {
		p.Nodes = append(p.Nodes, &record.Node{State: pb.NodeState_NODE_STATE_UP, Zone: fmt.Sprint("zone", n%3)})
	}
	p.Nodes[2].State, p.Nodes[2].Away = pb.NodeState_NODE_STATE_DOWN, true
	return p
}

// The exact numbers matter, because all releases must choose the same nodes.
func TestFallbacksSpreadOverTheUnusedZone(t *testing.T) {
	p := newFallbackPlacing(21)
	p.Nodes[5].State = pb.NodeState_NODE_STATE_JOINING
	p.Nodes[8].State = pb.NodeState_NODE_STATE_DRAINING
	p.Nodes[11].State = pb.NodeState_NODE_STATE_REMOVED
	chosen := map[uint32]int{}
	for partition := range uint32(protocol.Partitions) {
		chosen[p.addFallbacks([]uint32{1, 2}, partition, 3)[2]]++
	}
	if got, want := fmt.Sprint(chosen), "map[15:1400 18:1301 21:1395]"; got != want {
		t.Errorf("the nodes are chosen %s times, want %s", got, want)
	}
}

func TestFallbacksEndWithTheNodes(t *testing.T) {
	if got := newFallbackPlacing(4).addFallbacks([]uint32{1}, 0, 5); !slices.Equal(got, []uint32{1, 2, 4}) {
		t.Errorf("the target nodes are %v", got)
	}
}

func BenchmarkFallbacks(b *testing.B) {
	p := newFallbackPlacing(1024)
	for _, wanted := range [][]uint32{{1, 2}, {1, 2, 4, 5, 6, 7, 8, 9}} {
		b.Run(fmt.Sprint(len(wanted)+1, " targets"), func(b *testing.B) {
			for b.Loop() {
				p.addFallbacks(wanted, 0, len(wanted)+1)
			}
		})
	}
}
