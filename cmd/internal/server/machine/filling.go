package machine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A machine with a new disk is filling until the cluster has its redundancy back. An orchestrator must not take another
// machine away meanwhile, so it asks CheckRedundancy. The record keeps the fact across restarts. Once it is cleared, only
// a new or forgotten disk sets it, so trouble on one machine never fails the check of the others.

// fillingEvery is the interval between log lines about the wait.
const fillingEvery = 5 * time.Minute

// filling is what the last round of reconciliation has seen.
type filling struct {
	// isAlone means that no other machine has nodes, so there is none to hold back.
	isAlone bool
	// waitsFor names no address and no folder, because anybody may read it.
	waitsFor string
	// nextLog is zero unless the machine waits.
	nextLog time.Time
}

// CheckRedundancy fails while a disk of this machine is missing or has failed, or is new and lacks its copies or its
// vote. It also fails if the peers could bootstrap a second cluster after one loss. It does no I/O.
func (m *Machine) CheckRedundancy(context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	isMissing := func(e disks.Entry) bool { return !e.Replaced && !e.HasSuccessor && m.disks.Find(e.ID) == nil }
	isRemoved := func(e disks.Entry) bool {
		return protocol.KindOf(m.troubles[part{e.ID, roleBlock}]) == protocol.Removed
	}
	hasFailed := func(e disks.Entry) bool {
		return !e.Replaced && !e.HasSuccessor && protocol.KindOf(m.troubleOf(e.ID)) == protocol.Disk
	}
	why := "this machine has a new disk, and waits for its copies and its vote"
	switch {
	case m.filling.isAlone:
		return nil
	case m.cfg.isUnknownToOnlyPeer():
		return protocol.Errorf(protocol.Unavailable, "%w", &protocol.Obstacle{Why: onlyPeerRisk, Next: onlyPeerAdvice})
	case slices.ContainsFunc(m.disks.Record().Disks, isMissing):
		why = "a disk of this machine is missing"
	case slices.ContainsFunc(m.disks.Record().Disks, isRemoved):
		why = "a node of this machine was removed"
	case slices.ContainsFunc(m.disks.Record().Disks, hasFailed):
		why = "a disk of this machine has failed"
	case !m.disks.Record().IsFilling:
		return nil
	case m.filling.waitsFor != "":
		why += ": " + m.filling.waitsFor
	}
	return protocol.Errorf(protocol.Unavailable, "%w", &protocol.Obstacle{
		Why: why, Next: "keep the other machines running; `ashlar doctor` shows whether it needs more than time",
	})
}

// followFilling records when the machine is filled. hasRoles means that it runs the metaservers that the cluster wants
// here. The caller holds m.changing, so that no disk is added meanwhile.
func (m *Machine) followFilling(ctx context.Context, status *pb.ClusterStatus, hasRoles bool) error {
	if err := m.resumeFilling(status); err != nil {
		return err
	}
	r := m.disks.Record()
	now := filling{isAlone: m.isAlone(status)}
	if r.IsFilling && !now.isAlone {
		var err error
		if now.waitsFor, err = m.findFillingWait(ctx, status, hasRoles); err != nil {
			return err
		}
	}
	m.mu.Lock()
	before := m.filling
	if now.waitsFor != "" {
		now.nextLog = before.nextLog
		if now.nextLog.IsZero() {
			now.nextLog = time.Now().Add(quietWait)
		} else if time.Now().After(now.nextLog) {
			now.nextLog = time.Now().Add(fillingEvery)
			m.log.Info("this machine has a new disk, and waits for its copies and its vote", "why", now.waitsFor)
		}
	}
	m.filling = now
	m.mu.Unlock()
	if !r.IsFilling || now.waitsFor != "" {
		return nil
	}
	if !now.isAlone {
		m.log.Info("this machine has its copies and its vote")
	}
	return m.disks.Update(func(r *disks.Record) { r.IsFilling = false })
}

// isAlone reports whether no other machine has nodes.
func (m *Machine) isAlone(status *pb.ClusterStatus) bool {
	return !slices.ContainsFunc(status.GetNodes(), func(n *pb.BlockNode) bool { return !m.isHere(n) })
}

// isHere reports whether n is a node of this machine or of its predecessor.
func (m *Machine) isHere(n *pb.BlockNode) bool {
	r := m.disks.Record()
	switch {
	case slices.ContainsFunc(r.Disks, func(e disks.Entry) bool { return m.isNodeOf(e, n) }):
		return true
	case topology.MachineOf(n) == r.Name:
		return m.cfg.BasePort == 0 || m.hasPortOf(n)
	}
	// A node that has last registered before the migration has only the zone.
	return n.GetMachine() == "" && n.GetZone() == r.Zone() && m.hasPortOf(n)
}

// isMemberHere is isHere for a metaserver.
func (m *Machine) isMemberHere(member *pb.MetaMember) bool {
	return member.GetMachine() == m.Name() && m.hasAddress(member.GetClientAddress(), ports.MaxMetaNumber, func(i int) int { return ports.Client + i })
}

// findFillingWait returns what the machine waits for; "" if it is filled. It tells former servers by their ids, because
// the leader may not have noticed yet that they are silent.
func (m *Machine) findFillingWait(ctx context.Context, status *pb.ClusterStatus, hasRoles bool) (string, error) {
	used := slices.DeleteFunc(m.disks.Record().Disks, func(e disks.Entry) bool { return e.Replaced || m.disks.Find(e.ID) == nil })
	for _, e := range used {
		isPlaced := func(n *pb.BlockNode) bool {
			return n.GetNode() == e.Node && n.GetState() != pb.NodeState_NODE_STATE_JOINING
		}
		if !e.MetadataOnly && !slices.ContainsFunc(status.GetNodes(), isPlaced) {
			return "a disk is not in the layout", nil
		}
	}
	isFormerVoter := func(member *pb.MetaMember) bool {
		return member.GetVoter() && m.isMemberHere(member) && !slices.ContainsFunc(used, func(e disks.Entry) bool { return e.Meta.ID == member.GetId() })
	}
	switch {
	case !hasRoles:
		return "its metaserver is catching up", nil
	case slices.ContainsFunc(status.GetMembers(), isFormerVoter):
		return "the metaserver of a former disk still has the vote", nil
	case lacksSpreadVotes(status.GetMembers()):
		return "the votes are not on three machines yet", nil
	}
	p, err := m.readProgress(ctx)
	if err != nil {
		return "", err
	}
	if why := p.explainLackingCopies(); why != "" {
		return why, nil
	}
	// Only the removal of the former nodes gives this machine all its places in the layout.
	for _, n := range status.GetNodes() {
		if m.isHere(n) && n.GetNode() != m.keptByLock && !slices.ContainsFunc(used, func(e disks.Entry) bool { return e.Node == n.GetNode() }) {
			return fmt.Sprintf("node %d of a former disk has not left the cluster", n.GetNode()), nil
		}
	}
	return "", nil
}

// lacksSpreadVotes reports whether three machines have metaservers, and the votes have not yet moved to one on each.
func lacksSpreadVotes(members []*pb.MetaMember) bool {
	var running, voting []string
	voters := 0
	for _, member := range members {
		if member.GetMachine() == "" {
			return false // the operator chooses the voters
		}
		if member.GetVoter() {
			voters++
			voting = namelist.Merge(voting, []string{member.GetMachine()})
		}
		if member.GetVoter() || !member.GetSilent() {
			running = namelist.Merge(running, []string{member.GetMachine()})
		}
	}
	return len(running) >= ports.MaxMetaservers && (len(voting) < ports.MaxMetaservers || voters > len(voting))
}
