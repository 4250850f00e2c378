package diagnosis

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/protocol/pb"
)

// maxDials bounds the connections that are being opened at once.
const maxDials = 64

// listServing returns the blockservers whose copies the cluster counts on, or misses.
func (f Facts) listServing() []*pb.BlockNode {
	states := []pb.NodeState{pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DRAINING, pb.NodeState_NODE_STATE_MAINTENANCE, pb.NodeState_NODE_STATE_DOWN}
	return filter(f.nodes(), func(n *pb.BlockNode) bool { return slices.Contains(states, n.GetState()) })
}

// DialOthers returns the addresses of the servers of this one's kind that accept no connection, which the leader may
// not have noticed yet.
func (f Facts) DialOthers(ctx context.Context, timeout time.Duration) (closed []string) {
	member, node := f.FindOwnServer()
	var addresses []string
	for _, m := range filter(f.Status.GetMembers(), func(m *pb.MetaMember) bool { return member != nil && !f.hasMember(m) }) {
		addresses = append(addresses, m.GetClientAddress())
	}
	for _, n := range filter(f.listServing(), func(n *pb.BlockNode) bool { return node != nil && n.GetReachable() && !f.hasNode(n) }) {
		addresses = append(addresses, n.GetAddress())
	}
	var dialing errgroup.Group
	dialing.SetLimit(maxDials)
	for i, address := range addresses {
		dialing.Go(func() error {
			if conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address); err == nil {
				addresses[i] = ""
				_ = conn.Close()
			}
			return nil
		})
	}
	_ = dialing.Wait()
	return filter(addresses, func(address string) bool { return address != "" })
}

// FindRestartObstacle returns why this server must not restart now, or "". Only a server that is down is an obstacle:
// a cluster that is too small to do without one would never allow a restart. closed comes from [Facts.DialOthers].
func (f Facts) FindRestartObstacle(closed []string) string {
	voters := filter(f.Status.GetMembers(), (*pb.MetaMember).GetVoter)
	var down []string
	for _, m := range voters {
		if !f.hasMember(m) && (m.GetSilent() || slices.Contains(closed, m.GetClientAddress())) {
			down = append(down, m.GetClientAddress())
		}
	}
	up, majority := len(voters)-len(down), len(voters)/2+1
	if len(down) > 0 && up >= majority && up-len(filter(voters, f.hasMember)) < majority {
		return "the metaservers would have no quorum, because " + strings.Join(down, " and ") + " does not respond"
	}
	// A node in maintenance has got the leader's permission.
	isNeeded := func(n *pb.BlockNode) bool {
		return f.hasNode(n) && n.GetReachable() && n.GetState() != pb.NodeState_NODE_STATE_MAINTENANCE
	}
	if !f.IsFromLeader() || !slices.ContainsFunc(f.listServing(), isNeeded) {
		return ""
	}
	others := filter(f.listServing(), func(n *pb.BlockNode) bool { return !f.hasNode(n) })
	silent := filter(others, func(n *pb.BlockNode) bool { return !n.GetReachable() || slices.Contains(closed, n.GetAddress()) })
	switch {
	case len(silent) == 0:
	case len(others)-len(silent) < int(f.Status.GetQuorum()):
		return "writes would have too few blockservers, because " + nameAddresses(silent) + " does not respond"
	case f.Status.GetAtRiskBlocks() > 0 || slices.ContainsFunc(silent, (*pb.BlockNode).GetReachable):
		return "blocks could become unreadable, because " + nameAddresses(silent) + " does not respond, and its copies are not rebuilt yet"
	}
	return ""
}
