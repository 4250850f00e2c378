package diagnosis

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxDials bounds the connections that are being opened at once.
const maxDials = 64

// FindMissingServer stands in for the leader's answer while this server or the leader runs a release before 0.9. It judges
// nothing: it names any other server of this one's kind that does not work, or returns "". It dials them, because the
// leader may not have noticed yet.
func (f Facts) FindMissingServer(ctx context.Context, timeout time.Duration) string {
	member, node := f.FindOwnServer()
	voters := filter(f.Status.GetMembers(), func(m *pb.MetaMember) bool {
		return member != nil && !member.GetSilent() && m.GetVoter() && !f.hasMember(m)
	})
	// A node in maintenance has got the leader's permission.
	isNeeded := node.GetReachable() && node.GetState() != pb.NodeState_NODE_STATE_MAINTENANCE
	nodes := filter(f.nodes(), func(n *pb.BlockNode) bool {
		isRebuilt := n.GetState() == pb.NodeState_NODE_STATE_DOWN && f.Status.GetAtRiskBlocks() == 0
		isUnused := n.GetState() == pb.NodeState_NODE_STATE_DRAINED || n.GetState() == pb.NodeState_NODE_STATE_REMOVED
		return isNeeded && !f.hasNode(n) && !isRebuilt && !isUnused
	})
	responds := map[string]bool{}
	for _, m := range voters {
		responds[m.GetClientAddress()] = !m.GetSilent()
		if other := first(voters, func(other *pb.MetaMember) bool { return links.IsBroken(m, other) }); other != nil {
			return m.GetClientAddress() + " and " + other.GetClientAddress() + " cannot reach each other"
		}
	}
	for _, n := range nodes {
		responds[n.GetAddress()] = n.GetReachable()
	}
	var dialing errgroup.Group
	dialing.SetLimit(maxDials)
	for _, address := range slices.Sorted(maps.Keys(responds)) {
		if !responds[address] {
			return address + " does not respond"
		}
		dialing.Go(func() error {
			conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
			if err != nil {
				return fmt.Errorf("%s does not respond", address)
			}
			_ = conn.Close()
			return nil
		})
	}
	if err := dialing.Wait(); err != nil {
		return err.Error()
	}
	return ""
}
