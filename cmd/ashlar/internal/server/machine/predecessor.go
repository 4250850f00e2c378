package machine

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A machine that joins with empty disks, under its former name and address, finds its predecessor in the cluster. The
// leader rebuilds the predecessor's copies at once (package health). No operator has said that the old disks are gone,
// so their nodes are removed only when every block has all its copies without them.

// retirePredecessor takes the next step in removing the predecessor. The machine's own roles must have started.
func (m *Machine) retirePredecessor(ctx context.Context, status *pb.ClusterStatus) (err error) {
	nodes, members := m.findPredecessor(status)
	c := admin.New(m.client)
	switch {
	case len(members) > 0:
		_, err = c.RemoveMember(ctx, members[0], false)
	case len(nodes) > 0 && status.GetAtRiskBlocks()+status.GetUnreadableBlocks() == 0:
		if err = c.Remove(ctx, nodes[0], false); err == nil {
			m.log.Info("a node of this machine's former disks has left the cluster, because all its blocks are rebuilt", "node", nodes[0])
		}
	}
	if protocol.KindOf(err) == protocol.PreconditionFailed {
		return nil // the cluster still needs it
	}
	return err
}

// findPredecessor returns the silent servers that have this machine's name and ports, and are older than all its disks.
// A newer node may be on a disk that the record does not list, because it was read from an outdated disk.
func (m *Machine) findPredecessor(status *pb.ClusterStatus) (nodes []uint32, members []string) {
	r := m.snapshot()
	all := nodesIn(status, r.Name)
	var own []uint32
	for _, e := range r.Disks {
		isUp := func(n *pb.BlockNode) bool { return n.GetNode() == e.Node && n.GetState() == pb.NodeState_NODE_STATE_UP }
		switch {
		case e.MetadataOnly || e.Replaced:
		case !slices.ContainsFunc(all, isUp):
			return nil, nil
		default:
			own = append(own, e.Node)
		}
	}
	for _, n := range all {
		if !n.GetReachable() && len(own) > 0 && n.GetNode() < slices.Min(own) && m.hasAddress(n.GetAddress(), maxDisks, blockPort) {
			nodes = append(nodes, n.GetNode())
		}
	}
	for _, member := range status.GetMembers() {
		isOwn := slices.ContainsFunc(r.Disks, func(e entry) bool { return e.Meta.ID == member.GetId() })
		if len(nodes) > 0 && member.GetSilent() && !isOwn && member.GetMachine() == r.Name &&
			m.hasAddress(member.GetClientAddress(), maxMetaNumber, func(i int) int { return clientPorts + i }) {
			members = append(members, member.GetId())
		}
	}
	return nodes, members
}

// hasAddress reports whether address is that of one of count ports of this machine.
func (m *Machine) hasAddress(address string, count int, port func(int) int) bool {
	for i := range count {
		if address == m.cfg.address(port(i)) {
			return true
		}
	}
	return false
}
