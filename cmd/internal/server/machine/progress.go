package machine

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol/pb"
)

// progress says how far the cluster has brought the blocks to their places. Every change of the layout, and every node
// that becomes away, starts a rebalancing job, which ends only when each block has been on all its target nodes. Unlike
// the number of blocks at risk, that needs no scan of its own, covers the zones, and is not disturbed by new writes.
type progress struct {
	// nodes include the removed ones.
	nodes []*pb.NodeInfo
	// rebalancing is the newest such job, or nil.
	rebalancing *pb.JobInfo
	counters    *pb.Counters
}

// readProgress asks for effects after their causes, so that a change in between can only prolong a wait.
func (m *Machine) readProgress(ctx context.Context) (p progress, err error) {
	c := admin.New(m.client)
	if p.nodes, err = c.Nodes(ctx, false, true); err != nil {
		return p, err
	}
	jobs, err := c.Jobs(ctx, true)
	if err != nil {
		return p, err
	}
	if at := slices.IndexFunc(jobs, func(j *pb.JobInfo) bool { return strings.HasPrefix(j.GetId(), "sweep-") }); at >= 0 {
		p.rebalancing = jobs[at]
	}
	status, err := m.client.Status(ctx)
	p.counters = status.GetCounters()
	return p, err
}

// explainLackingCopies says why blocks may lack copies or shards that can be rebuilt; "" if none does. It counts on the
// nodes that are down, unless they are away.
func (p progress) explainLackingCopies() string {
	switch j := p.rebalancing; {
	case j.GetState() == "running":
		return fmt.Sprintf("job %s has %d blocks left; `ashlar job list` shows what it waits for", j.GetId(), j.GetBlocksLeft())
	case j != nil && j.GetState() != "done" && p.counters.GetLiveBlocks() > 0:
		return fmt.Sprintf("job %s was %s; `ashlar layout plan` prints the command for another", j.GetId(), j.GetState())
	}
	for _, n := range p.nodes {
		if n.GetNode().GetState() == pb.NodeState_NODE_STATE_REMOVED && n.GetCopies() > 0 {
			return fmt.Sprintf("the removed node %d is being cleared from the block records", n.GetNode().GetNode())
		}
	}
	if degraded, broken := findings.CountDegraded(p.counters); degraded > broken {
		return fmt.Sprintf("%d stripes lack shards", degraded-broken)
	}
	return ""
}

// isRebuiltWithout reports whether the blocks are in their places without these nodes, on nodes that respond.
func (p progress) isRebuiltWithout(nodes []uint32) bool {
	isNeeded := func(n *pb.NodeInfo) bool {
		return isAwaited(n) || slices.Contains(nodes, n.GetNode().GetNode()) && n.GetNode().GetReachable()
	}
	return !slices.ContainsFunc(p.nodes, isNeeded) && (p.rebalancing == nil || p.rebalancing.GetState() == "done")
}

// isAwaited reports whether a node does not respond, and still is a target for blocks.
func isAwaited(n *pb.NodeInfo) bool {
	switch n.GetNode().GetState() {
	case pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DOWN, pb.NodeState_NODE_STATE_MAINTENANCE:
		return !(n.GetNode().GetReachable() && n.GetNode().GetAnswered()) && !n.GetAway()
	}
	return false
}
