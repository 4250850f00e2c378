package health

import (
	"slices"

	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// hasSuccessor reports whether a newer node responds at the address of a silent one. That also holds if its whole machine
// has come back with other disks: only newer nodes respond there, and one of them has the address of an older one.
// Waiting for the node is pointless then. A wrong guess costs only copies, which are deleted when the node returns.
func (v View) hasSuccessor(id protocol.NodeID, n *record.Node) bool {
	if n.Address == "" || v.See(id).Silent == 0 {
		return false
	}
	var former []string
	hasOldDisks := false
	for i, other := range v.Nodes {
		if !state.IsMember(other) || other.Zone != n.Zone || hostport.Host(other.Address) != hostport.Host(n.Address) {
			continue
		}
		switch number := protocol.NodeID(i + 1); {
		case !v.See(number).Answers:
			former = append(former, other.Address)
		case number < id:
			hasOldDisks = true
		case other.State != pb.NodeState_NODE_STATE_UP:
		case other.Address == n.Address, !hasOldDisks && slices.Contains(former, other.Address):
			return true
		}
	}
	return false
}

// isAbandoned reports whether a node is left over from a start on a mistyped folder: it has no copy, and the corrected
// start has taken its address. Nodes that have only exchanged their addresses do not count, because both have started before.
func (v View) isAbandoned(id protocol.NodeID, n *record.Node) bool {
	// `ashlar server` removes its former nodes itself, together with their metaservers.
	if state.IsFoundedByServer(v.Settings) || !state.IsMember(n) || n.Copies > 0 || v.See(id).Silent == 0 {
		return false
	}
	for i, other := range v.Nodes {
		number := protocol.NodeID(i + 1)
		if !state.IsMember(other) || other.Address != n.Address || !v.See(number).Answers {
			continue
		}
		if number > id {
			return len(other.PastStarts) == 0
		}
		return len(n.PastStarts) == 0
	}
	return false
}
