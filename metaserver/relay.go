package metaserver

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// otherMembers returns the client addresses of the other metaservers.
func (s *Server) otherMembers() (addresses []string) {
	rows, _ := readStale(s.replica, state.MetaMembers)
	for _, m := range rows {
		if m.GetId() != s.ID() {
			addresses = append(addresses, m.GetClientAddress())
		}
	}
	return addresses
}

// mayRelay lets everybody reach the other metaservers through this one, and metaservers also the blockservers. Clients
// reach those only in a cluster of two zones, where a block's only copies can lie behind the link between them.
func (s *Server) mayRelay(ctx context.Context, addr string) bool {
	if slices.Contains(s.otherMembers(), addr) {
		s.replica.SuspectLinks() // The caller has failed to reach that metaserver.
		return true
	}
	nodes, _ := readStale(s.replica, state.Nodes)
	return mayRelayToNode(nodes, addr, rpc.HasRole(ctx, trust.Meta))
}

func mayRelayToNode(nodes []*record.Node, addr string, isMetaserver bool) bool {
	isNode, zones := false, map[string]bool{}
	for _, n := range nodes {
		if state.IsMember(n) {
			isNode = isNode || n.GetAddress() == addr
			zones[n.GetZone()] = true
		}
	}
	mayReachNodes := len(zones) == 2 || isMetaserver
	return isNode && mayReachNodes
}
