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

// mayRelay lets everybody reach the other metaservers through this one, and metaservers also the blockservers.
func (s *Server) mayRelay(ctx context.Context, addr string) bool {
	if slices.Contains(s.otherMembers(), addr) {
		return true
	}
	if !rpc.HasRole(ctx, trust.Meta) {
		return false
	}
	nodes, _ := readStale(s.replica, state.Nodes)
	return slices.ContainsFunc(nodes, func(n *record.Node) bool { return n.GetAddress() == addr && state.IsMember(n) })
}
