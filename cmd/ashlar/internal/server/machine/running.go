package machine

import (
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/ports"
	"github.com/ashlar/ashlar/internal/running"
	"github.com/ashlar/ashlar/internal/union"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// refuseRestoreOfRunning refuses to restore a running cluster. It asks the metaservers that this machine knows, before
// a disk is changed. The new metaserver asks the servers in the backup too.
func (m *Machine) refuseRestoreOfRunning() error {
	wanted := m.cfg.Restore
	hasBegun := m.disks.Record().Restored != 0 && m.disks.Record().Restored == wanted.Generation && m.disks.FindMetaFolder() != nil
	if wanted.From == "" || hasBegun || m.cfg.ReplaceRunningCluster || m.disks.Record().Cluster.IsZero() {
		return nil
	}
	_, saved := m.disks.FindLogin()
	return running.Check(context.Background(), m.disks.Record().Cluster, union.Of(saved.Servers.Admin, m.formerAdminAddresses(), m.cfg.joinAddresses()))
}

// refuseLostOnCopy refuses --lost if these disks are a copy of a machine whose metaservers still run at its former
// address.
func (m *Machine) refuseLostOnCopy() error {
	if len(m.recovery.disks)+len(m.recovery.machines) == 0 || m.cfg.ReplaceRunningCluster {
		return nil
	}
	return running.Check(context.Background(), m.disks.Record().Cluster, m.formerAdminAddresses())
}

// formerAdminAddresses returns the admin addresses that this machine's metaservers had on its previous host. It is
// empty if the host has not changed.
func (m *Machine) formerAdminAddresses() (all []string) {
	for _, e := range m.disks.Record().Disks {
		if e.Meta.Number > 0 && m.disks.FormerHost() != "" && m.disks.FormerHost() != m.cfg.Advertise {
			all = append(all, net.JoinHostPort(m.disks.FormerHost(), strconv.Itoa(m.cfg.BasePort+ports.Admin+e.Meta.Number-1)))
		}
	}
	return all
}

// findLiveNode returns one of these nodes that responds to the leader; nil if none does. An address of this machine
// does not count: the leader may not have noticed yet that its blockserver is gone.
func (m *Machine) findLiveNode(status *pb.ClusterStatus, nodes []uint32) *pb.BlockNode {
	r := m.disks.Record()
	for _, n := range status.GetNodes() {
		isHere := slices.ContainsFunc(slices.Concat(r.Disks, r.Lost), func(e disks.Entry) bool { return n.GetAddress() == m.cfg.address(ports.Block(e.Slot)) })
		if slices.Contains(nodes, n.GetNode()) && n.GetState() != pb.NodeState_NODE_STATE_REMOVED && n.GetReachable() && n.GetAnswered() && !isHere {
			return n
		}
	}
	return nil
}

func errNotLost(n *pb.BlockNode) error {
	return protocol.Errorf(protocol.PreconditionFailed,
		"--lost would give up node %d of machine %s, but the cluster has a leader, and that node responds at %s. "+
			"Start without --lost; `ashlar node drain` retires a node that works. %s", n.GetNode(), n.GetZone(), n.GetAddress(), running.Advice)
}
