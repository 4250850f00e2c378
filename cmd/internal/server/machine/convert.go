package machine

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/encryptcluster"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A machine that has encrypted disks releases each unencrypted disk whose node is drained (`ashlar cluster encrypt`).
// Only the machine knows which metaserver is on which disk. Each step can be repeated after a crash.
//
//  1. The disk's metaserver is removed, and addMetaserver starts one on an encrypted disk.
//  2. When the new metaserver has caught up and is a voter, the node is removed. So the disk of a removed node can be
//     erased.
//  3. The record marks the disk as replaced. It is no longer written to, or expected at startup.
//
// An unencrypted metadata-only disk has no blockserver node. It is retired just before the first drained data disk,
// because that disk's drained node is what signals to the leader and the other machines that a metaserver is moving.

// releasePlainDisks takes the next steps in retiring drained, unencrypted disks. The machine's metaservers must have
// started.
func (m *Machine) releasePlainDisks(ctx context.Context, status *pb.ClusterStatus) error {
	plain := slices.DeleteFunc(slices.Clone(m.disks.All()), func(d *disks.Disk) bool { return !m.disks.IsOutdated(d) || d.IsReplaced() })
	if len(plain) == 0 || !m.hasWorkingEncryptedDisk() || encryptcluster.FindUnfinishedMove(status) != "" {
		return nil
	}
	c := admin.New(m.client)
	nodes, err := c.Nodes(ctx, false, true)
	if err != nil {
		return err
	}
	due := slices.DeleteFunc(slices.Clone(plain), func(d *disks.Disk) bool {
		e := m.disks.Entry(d)
		return !slices.ContainsFunc(nodes, func(n *pb.NodeInfo) bool { return m.isNodeOf(e, n.GetNode()) && isEmptied(n.GetNode()) })
	})
	if first := slices.DeleteFunc(slices.Clone(plain), func(d *disks.Disk) bool { return !d.MetadataOnly }); len(first) > 0 &&
		(len(due) > 0 || len(first) == len(plain)) {
		due = append(first, due...)
	}
	for _, d := range due {
		e := m.disks.Entry(d)
		switch members := status.GetMembers(); {
		case slices.ContainsFunc(members, func(member *pb.MetaMember) bool { return member.GetId() == e.Meta.ID }):
			if !mayMoveMetaserver(status, m.Name()) {
				if d.MetadataOnly {
					return nil
				}
				continue
			}
			m.log.Info("a metaserver moves from an unencrypted disk to an encrypted one", "disk", d.ID)
			// A machine has ports for only three metaservers, so the old one must be removed first. The leader keeps
			// the other two voters.
			_, err := c.RemoveMember(ctx, e.Meta.ID, true)
			return err
		case m.hasMetaserver(d):
			return nil // it has not noticed its removal yet
		case !d.MetadataOnly:
			if err := c.Remove(ctx, e.Node, false); err != nil {
				return err
			}
		}
		if err := m.recordReplaced(d); err != nil {
			return err
		}
	}
	return nil
}

func isEmptied(n *pb.BlockNode) bool {
	return n.GetState() == pb.NodeState_NODE_STATE_DRAINED || n.GetState() == pb.NodeState_NODE_STATE_REMOVED
}

func (m *Machine) hasWorkingEncryptedDisk() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.disks.All(), func(d *disks.Disk) bool { return d.IsEncrypted() && m.blocks[d] != nil && m.troubleOf(d.ID) == nil })
}

// mayMoveMetaserver reports whether it is this machine's turn to remove a member from the Raft group. The group must be
// complete. Machines that are ready at the same time proceed in name order.
func mayMoveMetaserver(status *pb.ClusterStatus, machine string) bool {
	voters, machines := 0, map[string]bool{}
	for _, member := range status.GetMembers() {
		other := member.GetMachine()
		isDue := member.GetEncryption() == nil && other != "" && slices.ContainsFunc(nodesIn(status, other), func(n *pb.BlockNode) bool {
			return n.GetEncryption() == nil && isEmptied(n)
		})
		if member.GetSilent() || isDue && other < machine {
			return false
		}
		if member.GetVoter() {
			voters++
		}
	}
	for _, n := range status.GetNodes() {
		if n.GetReachable() && n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			machines[topology.MachineOf(n)] = true
		}
	}
	return voters >= ports.MaxMetaservers || len(machines) < ports.MaxMetaservers
}

func (m *Machine) recordReplaced(d *disks.Disk) error {
	err := m.disks.Retire(d)
	if err != nil {
		return err
	}
	// Stop all writers of the disk before the operator is told to erase it.
	m.awaitStop(func() {
		m.rolesOf(d).blockserver.stop()
		d.CloseAfterWrites()
	})
	m.mu.Lock()
	delete(m.troubles, part{d.ID, roleBlock})
	delete(m.troubles, part{d.ID, roleMeta})
	m.mu.Unlock()
	m.log.Warn(disks.DescribeReplaced(d.Path, d.MetadataOnly), "disk", d.ID)
	return nil
}
