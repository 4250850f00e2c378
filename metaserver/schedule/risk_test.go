package schedule_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// TestAtRisk: only copies on nodes that respond count. The quick upper bounds are never
// below the exact numbers.
func TestAtRisk(t *testing.T) {
	b := newBed(t, 4)
	b.commitBlock("a", 1, 2, 3)
	b.commitBlock("b", 2, 3, 4)
	b.commitBlock("c", 1, 2)
	b.commitBlock("gone", 1, 2, 3)
	b.deleteObject("gone")
	for _, c := range []struct {
		name string
		down []protocol.NodeID
		want schedule.Risk
	}{
		{"all answer", nil, schedule.Risk{Blocks: 1}},
		{"one is silent", []protocol.NodeID{4}, schedule.Risk{Blocks: 2}},
		{"another one", []protocol.NodeID{1}, schedule.Risk{Blocks: 2, OnLastCopy: 1}},
		{"two, which had all of one block", []protocol.NodeID{1, 2}, schedule.Risk{Blocks: 3, Unreadable: 1, OnLastCopy: 1}},
		{"all are silent", []protocol.NodeID{1, 2, 3, 4}, schedule.Risk{Blocks: 3, Unreadable: 3}},
	} {
		obs := b.observe()
		for _, n := range c.down {
			obs.Nodes[n-1].Reachable = false
		}
		var got schedule.Risk
		var after protocol.Hash
		for more := true; more; {
			var err error
			if after, more, err = got.AddBlocks(b.table, &obs, after, 1, nil); err != nil {
				t.Fatal(err)
			}
		}
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
		cluster, err := state.ClusterRow(b.table)
		if err != nil {
			t.Fatal(err)
		}
		nodes, err := state.Nodes(b.table)
		if err != nil {
			t.Fatal(err)
		}
		bound := schedule.BoundRisk(cluster.Counters, nodes, obs.UnreliableNodes())
		if bound.Blocks < got.Blocks || bound.Unreadable < got.Unreadable || bound.AtMost != (len(c.down) > 0) || len(c.down) == 0 && bound != got {
			t.Errorf("%s: bounded by %+v, counted %+v", c.name, bound, got)
		}
	}
}
