package machine

import (
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/convert"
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

var errReplaced = errors.New("the disk was replaced by another one")

// isOutdated reports whether d is unencrypted while the machine has an encrypted data disk.
func (m *Machine) isOutdated(d *disk) bool {
	return m.isPlain(d) && slices.ContainsFunc(m.disks.all(), func(d *disk) bool { return d.folder != nil && !d.metadataOnly })
}

// releasePlainDisks takes the next steps in retiring drained, unencrypted disks. The machine's metaservers must have
// started.
func (m *Machine) releasePlainDisks(ctx context.Context, status *pb.ClusterStatus) error {
	plain := slices.DeleteFunc(slices.Clone(m.disks.all()), func(d *disk) bool { return !m.isOutdated(d) || d.isReplaced.Load() })
	if len(plain) == 0 || !m.hasWorkingEncryptedDisk() || convert.FindUnfinishedMove(status) != "" {
		return nil
	}
	c := admin.New(m.client)
	nodes, err := c.Nodes(ctx, false, true)
	if err != nil {
		return err
	}
	due := slices.DeleteFunc(slices.Clone(plain), func(d *disk) bool {
		e := m.entry(d)
		return !slices.ContainsFunc(nodes, func(n *pb.NodeInfo) bool { return m.isNodeOf(e, n.GetNode()) && isEmptied(n.GetNode()) })
	})
	if first := slices.DeleteFunc(slices.Clone(plain), func(d *disk) bool { return !d.metadataOnly }); len(first) > 0 &&
		(len(due) > 0 || len(first) == len(plain)) {
		due = append(first, due...)
	}
	for _, d := range due {
		e := m.entry(d)
		switch members := status.GetMembers(); {
		case slices.ContainsFunc(members, func(member *pb.MetaMember) bool { return member.GetId() == e.Meta.ID }):
			if status.GetFeatureLevel() < convert.MoveLevel || !mayMoveMetaserver(status, m.Name()) {
				if d.metadataOnly {
					return nil
				}
				continue
			}
			m.log.Info("a metaserver moves from an unencrypted disk to an encrypted one", "disk", d.id)
			// A machine has ports for only three metaservers, so the old one must be removed first. The leader keeps
			// the other two voters.
			_, err := c.RemoveMember(ctx, e.Meta.ID, true)
			return err
		case m.hasMetaserver(d):
			return nil // it has not noticed its removal yet
		case !d.metadataOnly:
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
	return slices.ContainsFunc(m.disks.all(), func(d *disk) bool { return d.folder != nil && m.blocks[d] != nil && m.troubleOf(d.id) == nil })
}

// mayMoveMetaserver reports whether it is this machine's turn to remove a member from the Raft group. The group must be
// complete. Machines that are ready at the same time proceed in name order.
func mayMoveMetaserver(status *pb.ClusterStatus, machine string) bool {
	voters, zones := 0, map[string]bool{}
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
			zones[n.GetZone()] = true
		}
	}
	return voters >= maxMetaservers || len(zones) < maxMetaservers
}

func (m *Machine) recordReplaced(d *disk) error {
	// Clearing LoginDisk gives the machine's client certificate a new private key, which is never written to the
	// retired disk.
	if err := m.update(func(r *record) { r.disk(d.id).Replaced, r.LoginDisk = true, "" }); err != nil {
		return err
	}
	// Stop all writers of the disk before the operator is told to erase it.
	m.saving.Lock()
	d.isReplaced.Store(true)
	m.saving.Unlock()
	m.awaitStop(func() {
		d.blockserver.stop()
		_ = d.writes.Do(noTimeout, func() error { d.close(); return nil })
	})
	m.mu.Lock()
	delete(m.troubles, part{d.id, roleBlock})
	delete(m.troubles, part{d.id, roleMeta})
	m.mu.Unlock()
	m.log.Warn(describeReplaced(d.path, d.metadataOnly), "disk", d.id)
	return nil
}

func describeReplaced(path string, metadataOnly bool) string {
	if metadataOnly {
		return path + " has no metadata any more, and is not used: empty it, or erase its disk after `ashlar cluster encrypt`. Then leave out --metadata-dir, or name the folder again as a new one"
	}
	return path + " is not encrypted, and has left the cluster: erase its disk. Then leave it out, or name it again as a new disk. " + healAdvice(path)
}

// forgetReplaced moves the replaced disks to the list of lost disks.
func (r *record) forgetReplaced() {
	for _, e := range r.Disks {
		if e.Replaced {
			e.Node, e.Meta = 0, metaEntry{}
			r.Lost = append(r.Lost, e)
		}
	}
	r.Disks = slices.DeleteFunc(r.Disks, func(e entry) bool { return e.Replaced })
	r.Lost = r.Lost[max(0, len(r.Lost)-maxLost):]
}
