package machine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/decommission"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// reconcileEvery is the interval between rounds of reconciliation, and startingEvery the interval during startup.
	reconcileEvery, startingEvery = 3 * time.Second, 40 * time.Millisecond
	// calmReconcileEvery is the interval while nothing changes in a cluster of several machines. Each round fetches the
	// status from the leader, which may be at another site.
	calmReconcileEvery = 5 * reconcileEvery
	// startTimeout bounds how long S3 clients are kept waiting for a local server that fails to start.
	// firstStartTimeout is longer, because a new cluster has no clients yet.
	startTimeout, firstStartTimeout = 10 * time.Second, 2 * time.Minute
)

// keepUp reconciles the machine with the cluster until ctx is done. It closes ready when all roles have started: writes
// acknowledged from then on are stored on the intended number of disks.
func (m *Machine) keepUp(ctx context.Context) {
	var led, said time.Time
	timeout := startTimeout
	if m.disks.Record().OwesKey {
		timeout = firstStartTimeout
	}
	for {
		status, err := m.readStatus(ctx)
		if err == nil {
			m.noteOtherMachines(status)
			m.noteOtherNodes(status)
		}
		started := err == nil && m.servesOnlyReads() // then nothing can be changed
		if started {
			m.probeSilentDisks(status.GetMembers())
		} else if err == nil {
			if led.IsZero() {
				led = time.Now()
			}
			started, err = m.adapt(ctx, status)
		}
		if !isClosed(m.ready) && (started && err == nil || !led.IsZero() && time.Since(led) > timeout) {
			m.watching.Go(m.disks.NoteOrigins)
			close(m.ready)
		}
		if err != nil && !isPassing(err) && ctx.Err() == nil && time.Since(said) > remindEvery {
			said = time.Now()
			m.log.Warn("this machine could not apply the cluster's state, and will retry", "error", err)
		}
		if !sleep.For(ctx, m.choosePause(status)) {
			return
		}
		if started && err == nil && !m.isOnlyMachine(status) {
			m.awaitChange(ctx, status)
		}
	}
}

// choosePause returns the time until the next round. status is nil if this round has got none.
func (m *Machine) choosePause(status *pb.ClusterStatus) time.Duration {
	pause := reconcileEvery
	if !isClosed(m.ready) && status != nil {
		pause = startingEvery
	} else if !isClosed(m.ready) {
		pause = lastPause
	}
	if m.isOnlyMachine(status) { // Otherwise all machines would ask the leader at once.
		return sleep.UntilTick(pause)
	}
	return pause
}

// awaitChange waits while this machine's own metaserver shows that another round would find the same status.
func (m *Machine) awaitChange(ctx context.Context, status *pb.ClusterStatus) {
	isUnreachable := func(n *pb.BlockNode) bool {
		return !n.GetReachable() && n.GetState() != pb.NodeState_NODE_STATE_REMOVED
	}
	if slices.ContainsFunc(status.GetMembers(), (*pb.MetaMember).GetSilent) || slices.ContainsFunc(status.GetNodes(), isUnreachable) {
		return
	}
	isUnchanged := func() bool {
		group := m.FindGroup()
		isLed := group != nil && group.LeaderID != "" && group.Term == status.GetTerm()
		return isLed && group.Version == pbversion.From(status.GetVersion()) && !m.ReadState().HasTrouble
	}
	for waited := reconcileEvery; waited < calmReconcileEvery && isUnchanged(); waited += reconcileEvery {
		if !sleep.For(ctx, reconcileEvery) {
			return
		}
	}
}

// isOnlyMachine reports whether status shows that no other machine has nodes or metaservers.
func (m *Machine) isOnlyMachine(status *pb.ClusterStatus) bool {
	isElsewhere := func(member *pb.MetaMember) bool { return member.GetMachine() != m.Name() }
	return status != nil && m.isAlone(status) && !slices.ContainsFunc(status.GetMembers(), isElsewhere)
}

func (m *Machine) readStatus(ctx context.Context) (*pb.ClusterStatus, error) {
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	status, err := m.client.Status(asking)
	ctx, cancel = context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if m.needsLogin(ctx, err) {
		return nil, errors.Join(m.replaceLogin(ctx), err)
	}
	return status, err
}

// adapt does one round of reconciliation. It reports whether all roles have started.
func (m *Machine) adapt(ctx context.Context, status *pb.ClusterStatus) (started bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var servers join.Servers
	for _, member := range status.GetMembers() {
		servers.Client = namelist.Merge(servers.Client, []string{member.GetClientAddress()})
		servers.Admin = namelist.Merge(servers.Admin, []string{member.GetAdminAddress()})
	}
	m.setServers(servers)
	m.tellBlockservers()
	m.probeSilentDisks(status.GetMembers())
	started, err = m.adaptRoles(ctx, status)
	if !m.hasWorkingDisk() {
		return started, nil // nothing can be saved until a disk works again
	}
	// A revocation also ends the join tokens of that login, which a role that starts may still need.
	if started && isClosed(m.ready) {
		err = errors.Join(err, m.revokeFormerLogins(ctx))
	}
	err = errors.Join(err, m.keepLogin(ctx), m.disks.SpreadLogin(m.addresses()))
	return started, errors.Join(err, m.disks.RenewRecoverySlots(status), m.disks.KeepSpareSecrets(status))
}

func (m *Machine) hasWorkingDisk() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.disks.All(), func(d *disks.Disk) bool { return m.troubleOf(d.ID) == nil || m.blocks[d] != nil || m.metas[d] != nil })
}

// adaptRoles starts and retires the machine's servers, unless a command is changing them.
func (m *Machine) adaptRoles(ctx context.Context, status *pb.ClusterStatus) (started bool, err error) {
	if !m.changing.TryLock() {
		return false, nil
	}
	defer m.changing.Unlock()
	isRenamed, naming := m.followName(status)
	if isRenamed {
		return false, nil
	}
	hasReleased, removal := m.releaseRemoved(ctx, status)
	removal = errors.Join(naming, removal, m.removeLost(ctx, status))
	if hasReleased {
		return false, removal
	}
	started, err = m.addMetaserver(ctx, status)
	if started && err == nil {
		// Removing a Raft member makes status stale, so skip the other steps in a round that attempts a removal.
		hasTried, err := m.retireMisplaced(ctx, status)
		if !hasTried {
			err = errors.Join(m.releaseMetadataDisks(), m.releasePlainDisks(ctx, status), m.retirePredecessor(ctx, status))
		}
		removal = errors.Join(removal, err)
	}
	filling := m.followFilling(ctx, status, started && err == nil)
	return started && m.haveBlockserversStarted(status) && !m.runsUnderFormerName(status), errors.Join(removal, err, filling)
}

// addMetaserver starts one more metaserver if the cluster wants it, and the others have started.
// It reports whether nothing is left to wait for.
func (m *Machine) addMetaserver(ctx context.Context, status *pb.ClusterStatus) (done bool, err error) {
	members := status.GetMembers()
	replaceable, err := m.findReplaceable(members)
	if err != nil {
		return false, err
	}
	r := m.disks.Record()
	wanted := m.countWanted(status)
	var spare *disks.Disk
	m.mu.Lock()
	count, starting := len(m.metas), false
	for _, d := range m.disks.All() {
		s, has := m.metas[d]
		switch {
		case has && slices.Contains(replaceable, d.ID):
			count--
		case m.troubleOf(d.ID) != nil, r.HasHangingMetaserver(d.Path):
		case has:
			at := slices.IndexFunc(members, func(member *pb.MetaMember) bool { return s != nil && member.GetId() == s.ID() })
			// A machine that should run several metaservers is the only one with voters, so wait until each is a voter.
			starting = starting || at < 0 || !isClosed(s.Ready()) || wanted > 1 && !members[at].GetVoter()
		case r.Entry(d.ID).Meta.Number != 0, spare == nil && r.HasRoomForMetaserver(replaceable) && m.disks.TakesMetaserver(d):
			spare = d
		}
	}
	m.mu.Unlock()
	if starting || count >= wanted || spare == nil || isSpareJoining(ctx, admin.New(m.client), members) {
		return !starting, nil
	}
	if err := m.disks.AssignMetaNumber(spare); err != nil {
		return false, err
	}
	m.keepMetaserver(spare, nil)
	return false, nil
}

// countWanted returns how many metaservers this machine should run.
func (m *Machine) countWanted(status *pb.ClusterStatus) int {
	r, drained := m.disks.Record(), decommission.Find(status)
	keepsBlocks := func(e disks.Entry) bool {
		isKept := func(n *pb.BlockNode) bool {
			return n.GetNode() == e.Node && n.GetState() != pb.NodeState_NODE_STATE_DRAINED
		}
		return !e.MetadataOnly && (e.Node == 0 || slices.ContainsFunc(status.GetNodes(), isKept))
	}
	if slices.Contains(drained.Leaving, r.Name) || !drained.NeedsDrained && !slices.ContainsFunc(r.Disks, keepsBlocks) {
		return 0
	}
	return metaserver.WantedInZones(drained.Staying(status.GetMembers()), status.GetNodes(), r.Name)
}

// haveBlockserversStarted reports whether each working disk has a running blockserver that status lists as a node.
func (m *Machine) haveBlockserversStarted(status *pb.ClusterStatus) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.disks.DataDisks() {
		s := m.blocks[d]
		isKnown := func(n *pb.BlockNode) bool { return n.GetNode() == uint32(s.Node()) }
		if m.troubleOf(d.ID) == nil && !d.IsReplaced() && (s == nil || !slices.ContainsFunc(status.GetNodes(), isKnown)) {
			return false
		}
	}
	return true
}
