// Package admission decides whether the leader accepts the address of a blockserver. A new one is asked when it shows its
// join token, before it formats its disks. The decisions prevent mistakes, so they need not go through the log.
package admission

import (
	"bytes"
	"net/netip"

	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// CheckNewNode returns PreconditionFailed if a blockserver that has never registered may not have its address.
func CheckNewNode(r state.Reader, c join.Candidate, caller netip.Addr) error {
	nodes, err := state.Nodes(r)
	if err != nil {
		return err
	}
	for i, n := range nodes {
		if !c.Replaces && state.IsMember(n) && n.GetAddress() == c.Address && n.GetCopies() > 0 {
			return joining.RefuseSecondNode(uint32(i+1), c.Address)
		}
	}
	err = CheckReachable(r, &pb.RegisterRequest{Address: c.Address}, caller)
	// A joining server would blame InvalidArgument on its token.
	if protocol.KindOf(err) == protocol.InvalidArgument {
		return protocol.Errorf(protocol.PreconditionFailed, "%s", protocol.AsError(err).Detail)
	}
	return err
}

// CheckNotReplaced returns Removed for an empty node that returns to its address after a newer one has stored blocks there.
// The leader is about to remove it, and those blocks would be out of reach.
func CheckNotReplaced(r state.Reader, q *pb.RegisterRequest) error {
	cluster, err := state.ClusterRow(r)
	if err != nil || state.IsFoundedByServer(cluster.GetSettings()) { // `ashlar server` keeps track of its former nodes
		return err
	}
	nodes, err := state.Nodes(r)
	if err != nil {
		return err
	}
	return refuseReplaced(nodes, q)
}

func refuseReplaced(nodes []*record.Node, q *pb.RegisterRequest) error {
	isEmpty := false
	for i, n := range nodes {
		switch {
		case !state.IsMember(n) || n.GetAddress() != q.GetAddress():
		case bytes.Equal(n.GetIdentity(), q.GetIdentity()):
			isEmpty = n.GetCopies() == 0 && !bytes.Equal(n.GetStart(), q.GetStart()) // a retry gets the same response
		case isEmpty && n.GetCopies() > 0:
			return protocol.Errorf(protocol.Removed,
				"these folders have no blocks, and node %d has taken their place at %s; start on the folders of that node", i+1, q.GetAddress())
		}
	}
	return nil
}
