package machine

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// releaseTimeout bounds the wait for the roles of a disk that may hang.
const releaseTimeout = closeTimeout + disks.Timeout

// pauseRoles stops roles of some disks. resume starts each again once it has stopped, unless it was started or its disk
// was released meanwhile. The caller holds m.changing for both.
func (m *Machine) pauseRoles(paused []*disks.Disk, roles ...string) (resume func()) {
	var stopping sync.WaitGroup
	var restarts []func()
	pause := func(d *disks.Disk, s *supervisor, start func()) {
		run := s.last.Load()
		if !s.isActive() {
			return
		}
		stopping.Go(s.stop)
		restart := func() {
			if s.last.Load() == run && !d.IsReplaced() && m.blockservers.life.Err() == nil {
				start()
			}
		}
		restarts = append(restarts, func() {
			if isClosed(run.ended) {
				restart()
				return
			}
			go func() {
				<-run.ended
				m.changing.Lock()
				defer m.changing.Unlock()
				restart()
			}()
		})
	}
	for _, d := range paused {
		if slices.Contains(roles, roleBlock) {
			pause(d, &m.rolesOf(d).blockserver, func() { m.keepBlockserver(d) })
		}
		if slices.Contains(roles, roleMeta) {
			pause(d, &m.rolesOf(d).metaserver, func() { m.keepMetaserver(d, nil) })
		}
	}
	disks.AwaitAtMost(releaseTimeout, stopping.Wait)
	return func() {
		for _, restart := range restarts {
			restart()
		}
	}
}

// releaseDisks records that disks are lost, stops their roles and closes their files. The caller holds m.changing,
// unless the machine is starting.
func (m *Machine) releaseDisks(ids []string) error {
	released, err := m.disks.Release(ids)
	if err != nil {
		return err
	}
	var closing sync.WaitGroup
	for _, d := range released {
		closing.Go(func() { m.closeReleased(d) })
	}
	disks.AwaitAtMost(releaseTimeout, closing.Wait)
	for _, id := range ids {
		m.forgetRoles(id)
	}
	return nil
}

// closeReleased returns when nothing of this process uses d or its ports any more.
func (m *Machine) closeReleased(d *disks.Disk) {
	var stopping sync.WaitGroup
	stopping.Go(m.rolesOf(d).blockserver.stop)
	stopping.Go(m.rolesOf(d).metaserver.stop)
	stopping.Wait()
	d.CloseAfterWrites()
	m.forgetRoles(d.ID)
	m.disks.ForgetHanging(d)
}

// forgetRoles removes a released disk from what the machine counts and reports.
func (m *Machine) forgetRoles(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, role := range []string{"", roleBlock, roleMeta} {
		delete(m.troubles, part{id, role})
		delete(m.readOnly, part{id, role})
	}
	maps.DeleteFunc(m.metas, func(d *disks.Disk, _ *metaserver.Server) bool { return d.ID == id })
	maps.DeleteFunc(m.blocks, func(d *disks.Disk, _ *blockserver.Server) bool { return d.ID == id })
}

// releaseRemoved releases a disk whose node an operator has removed, and reports whether it has tried to. The caller
// holds m.changing.
func (m *Machine) releaseRemoved(ctx context.Context, status *pb.ClusterStatus) (hasTried bool, err error) {
	absent := slices.DeleteFunc(m.disks.Record().Disks, func(e disks.Entry) bool {
		isMember := func(n *pb.BlockNode) bool {
			return n.GetNode() == e.Node && n.GetState() != pb.NodeState_NODE_STATE_REMOVED
		}
		isAbsent := e.Node != 0 && !e.Replaced && !slices.ContainsFunc(status.GetNodes(), isMember)
		isKept := isAbsent && !m.mayRelease(e, status)
		if d := m.disks.Find(e.ID); d != nil {
			m.rolesOf(d).isKept.Store(isKept)
		}
		return !isAbsent || isKept
	})
	if len(absent) == 0 {
		return false, nil
	}
	// Absence is no proof: restored metadata may be older than the node.
	all, err := admin.New(m.client).Nodes(ctx, false, true)
	at := slices.IndexFunc(absent, func(e disks.Entry) bool {
		return slices.ContainsFunc(all, func(n *pb.NodeInfo) bool {
			return m.isNodeOf(e, n.GetNode()) && n.GetNode().GetState() == pb.NodeState_NODE_STATE_REMOVED
		})
	})
	if at < 0 {
		return false, err
	}
	e := absent[at]
	d := m.disks.Find(e.ID)
	isMember := slices.ContainsFunc(status.GetMembers(), func(member *pb.MetaMember) bool { return member.GetId() == e.Meta.ID })
	if d != nil && !isMember && m.isIntact(d) && m.hasMetaserver(d) {
		return false, nil // it has yet to notice its removal, and to find out whether the cluster needs its folder
	}
	if err := m.removeVotes(ctx, []string{e.ID}); err != nil {
		return false, err
	}
	// This comes before the release, so that the next start repeats it after a crash.
	m.eraseRemoved(e, isMember)
	if err := m.releaseDisks([]string{e.ID}); err != nil {
		return true, err
	}
	m.log.Info("the node of a disk was removed, so the disk is no longer used; an empty one in its folder takes its place",
		"disk", e.ID, "node", e.Node, "folder", e.Path)
	return true, nil
}

// eraseRemoved stops the roles on the disk of a removed node, and erases its keys. wasMember means that the Raft group
// has just committed the removal of the disk's metaserver, and so has all its metadata. The caller holds m.changing.
func (m *Machine) eraseRemoved(e disks.Entry, wasMember bool) {
	var kept []string
	var err error = protocol.Errorf(protocol.Disk, "the disk is missing or hangs")
	if d := m.disks.Find(e.ID); d != nil && !d.Hangs() {
		m.pauseRoles([]*disks.Disk{d}, roleBlock, roleMeta)
		if roles := m.rolesOf(d); !roles.blockserver.isActive() && !roles.metaserver.isActive() {
			kept, err = d.EraseSecrets(wasMember)
		}
	}
	switch {
	case err != nil:
		m.log.Warn("a removed disk could not be erased. "+giveup.UnerasedAdvice, "folder", e.Path, "error", err)
	case len(kept) > 0:
		m.log.Warn("a removed disk keeps folders that may have writes which the cluster lacks, and the key of the CA; erase them if nothing is missing",
			"folders", kept)
	}
}

// describeSharedDisk lets `ashlar node remove` wait for releaseRemoved.
func (m *Machine) describeSharedDisk(d *disks.Disk) *pb.SharedDisk {
	e := disks.FindEntry(m.disks.Record().Disks, d.ID)
	if e == nil {
		return &pb.SharedDisk{}
	}
	return &pb.SharedDisk{Node: e.Node, IsKept: m.rolesOf(d).isKept.Load()}
}

// mayRelease reports whether the machine can do without the disk of a removed node.
func (m *Machine) mayRelease(e disks.Entry, status *pb.ClusterStatus) bool {
	d := m.disks.Find(e.ID)
	switch {
	case d == nil || !m.isIntact(d):
		return true
	case m.disks.IsOutdated(d):
		return false // it is left to releasePlainDisks
	case len(m.cfg.Peers) > 0 && !m.rolesOf(d).hadNode.Load():
		return false // it is left to renewNode
	}
	// A disk that works keeps its vote while another one is missing, and while no other disk could take it.
	hasOther := slices.ContainsFunc(m.disks.DataDisks(), func(other *disks.Disk) bool {
		// A machine with peers that leaves as a whole keeps its disks, to join with them again (rejoin.go).
		isKept := func(n *pb.BlockNode) bool {
			return m.isNodeOf(m.disks.Entry(other), n) && (len(m.cfg.Peers) == 0 || n.GetState() != pb.NodeState_NODE_STATE_DRAINED)
		}
		return other != d && m.isIntact(other) && slices.ContainsFunc(status.GetNodes(), isKept)
	})
	isWhole := !slices.ContainsFunc(status.GetMembers(), (*pb.MetaMember).GetSilent)
	return hasOther && (e.Meta.ID == "" || isWhole)
}

// isIntact reports whether nothing is wrong with d, except that its node may have been removed.
func (m *Machine) isIntact(d *disks.Disk) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	block := m.troubles[part{d.ID, roleBlock}]
	return m.troubles[part{disk: d.ID}] == nil && m.troubles[part{d.ID, roleMeta}] == nil && (block == nil || protocol.KindOf(block) == protocol.Removed)
}
