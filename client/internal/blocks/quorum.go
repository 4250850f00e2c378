package blocks

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// isQuorum reports whether the metaservers would accept copies on these nodes as a quorum of this size.
func (l *layout) isQuorum(nodes []protocol.NodeID, quorum int) bool {
	return len(nodes) >= quorum && l.spansZones(nodes, l.quorumZones(quorum))
}

// quorumZones returns how many zones a write quorum of this size must span, or 0 if there is no such requirement.
func (l *layout) quorumZones(quorum int) int {
	return min(int(min(l.response.GetQuorumZones(), protocol.MaxRedundancy)), quorum)
}

// HasTwoZones reports whether the nodes of the newest known layout lie in exactly two zones.
func (f *Fleet) HasTwoZones() bool {
	zones := map[string]bool{}
	if l := f.layouts.current.Load(); l != nil {
		for _, n := range l.nodes {
			if n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
				zones[n.GetZone()] = true
			}
		}
	}
	return len(zones) == 2
}

// spansZones reports whether the nodes lie in at least this many zones.
func (l *layout) spansZones(nodes []protocol.NodeID, zones int) bool {
	for i := 0; i < len(nodes) && zones > 0; i++ {
		if l.addsZone(nodes[:i], nodes[i]) {
			zones--
		}
	}
	return zones <= 0
}

// addsZone reports whether none of the nodes is in the zone of n.
func (l *layout) addsZone(nodes []protocol.NodeID, n protocol.NodeID) bool {
	return !slices.ContainsFunc(nodes, func(other protocol.NodeID) bool { return l.nodes[other].GetZone() == l.nodes[n].GetZone() })
}

func claimants(claims []protocol.Claim) []protocol.NodeID {
	nodes := make([]protocol.NodeID, len(claims))
	for i, c := range claims {
		nodes[i] = c.Node
	}
	return nodes
}

// QuorumTest returns a function that reports whether a block's write acknowledgements form a quorum under the
// replication settings n and the newest known layout.
func (f *Fleet) QuorumTest(ctx context.Context, n Need) (isQuorum func([]protocol.Claim) bool, err error) {
	l, err := f.currentLayout(ctx, false)
	if err != nil {
		return nil, err
	}
	return func(claims []protocol.Claim) bool { return l.isQuorum(claimants(claims), n.withDefaults(l).Quorum) }, nil
}
