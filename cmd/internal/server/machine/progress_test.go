package machine

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestProgress(t *testing.T) {
	const up, down, removed = pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DOWN, pb.NodeState_NODE_STATE_REMOVED
	for name, c := range map[string]struct {
		change             func(p *progress)
		isWhole, isRebuilt bool
	}{
		"done":               {func(*progress) {}, true, true},
		"no job was needed":  {func(p *progress) { p.rebalancing = nil }, true, true},
		"running":            {func(p *progress) { p.rebalancing.State = "running" }, false, false},
		"canceled":           {func(p *progress) { p.rebalancing.State = "canceled" }, false, false},
		"not away yet":       {func(p *progress) { p.nodes[0].Away = false }, true, false},
		"it has returned":    {func(p *progress) { p.nodes[0].Node.Reachable = true }, true, false},
		"another is silent":  {func(p *progress) { p.nodes[1].Node.Reachable = false }, true, false},
		"another is unknown": {func(p *progress) { p.nodes[1].Node.Answered = false }, true, false},
		"not cleared":        {func(p *progress) { p.nodes[0].Node.State = removed }, false, true},
		"a lacking shard":    {func(p *progress) { p.counters.StripesByLack = []uint64{5, 1} }, false, true},
		"a broken stripe": {
			func(p *progress) {
				p.counters.StripesByLack, p.counters.StripesByStrength = []uint64{5, 0, 0, 1}, []uint64{1}
			}, true, true,
		},
	} {
		p := progress{
			nodes: []*pb.NodeInfo{
				{Node: &pb.BlockNode{Node: 1, State: down}, Away: true, Copies: 9},
				{Node: &pb.BlockNode{Node: 2, State: up, Reachable: true, Answered: true}},
			},
			rebalancing: &pb.JobInfo{Id: "sweep-1", State: "done"}, counters: &pb.Counters{LiveBlocks: 9},
		}
		c.change(&p)
		if why, isRebuilt := p.explainLackingCopies(), p.isRebuiltWithout([]uint32{1}); (why == "") != c.isWhole || isRebuilt != c.isRebuilt {
			t.Errorf("%s: it waits for %q, and may remove the node: %t", name, why, isRebuilt)
		}
	}
}
