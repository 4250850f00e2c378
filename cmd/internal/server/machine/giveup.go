package machine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/recovery"
	"github.com/ashlar/ashlar/internal/cluster/livecluster"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// electionTimeout is how long a command waits for a leader before it looks for a lost quorum.
	electionTimeout = 5 * time.Second
	// probeInterval is the time between two checks whether a new disk's node has joined.
	probeInterval = 100 * time.Millisecond
	// removalTimeout bounds the wait until lost servers have left the cluster.
	removalTimeout = 2 * time.Minute
)

// GiveUp does for a running machine what Config.Lost does at a start. It returns when the disks or machines have left
// the cluster. After a refusal, everything runs as before.
func (m *Machine) GiveUp(ctx context.Context, q giveup.Request) (result giveup.Result, err error) {
	if !m.givingUp.TryLock() {
		return result, protocol.Errorf(protocol.Busy, "this server is giving up a disk or a machine already; try again when that command has ended")
	}
	defer m.givingUp.Unlock()
	select {
	case <-m.supervising:
	case <-time.After(startTimeout):
		return result, protocol.Errorf(protocol.Unavailable, "the server is still starting; try again")
	}
	r, err := m.readRequest(q)
	if err != nil {
		return result, err
	}
	m.givesUpMachines.Store(len(r.Machines) > 0)
	defer m.givesUpMachines.Store(false)
	switch {
	case !m.hasLeader(ctx):
		result, err = m.recoverQuorum(ctx, r)
	case len(r.Machines) > 0:
		return m.giveUpMachines(ctx, r)
	default:
		result, err = m.giveUpDisks(ctx, r)
	}
	if err != nil {
		return result, err
	}
	recovery.LogCost(m.log, result.Cost)
	// The removal goes on if the operator interrupts the command.
	status, err := m.awaitRemoval(m.metaservers.life, r.Machines)
	result.Nodes = slices.DeleteFunc(result.Nodes, func(node uint32) bool {
		return slices.ContainsFunc(status.GetNodes(), func(n *pb.BlockNode) bool { return n.GetNode() == node })
	})
	result.Notes = m.finishGiveUp(ctx, r, status, result)
	return result, err
}

// readRequest finds the disks of a request. It refuses one that works, so a repeated command spares the replacement.
func (m *Machine) readRequest(q giveup.Request) (verdict.Request, error) {
	r, known := verdict.Request{Purpose: verdict.ToGiveUp, Machines: q.Machines, AcceptLoss: q.AcceptLoss}, m.disks.Record()
	switch {
	case (len(q.Disks) == 0) == (len(q.Machines) == 0):
		return r, refuse("name either disks or machines")
	case slices.Contains(q.Machines, known.Name):
		return r, refuse("nothing was done: %s is this machine; stop its server, and run the command on another one", known.Name)
	case !slices.ContainsFunc(m.disks.All(), func(d *disks.Disk) bool { return !d.Hangs() }) && len(m.disks.All()) > 0:
		return r, protocol.Errorf(protocol.Unavailable, "nothing was done: all disks of this machine hang; disconnect the failed ones, and try again")
	}
	for _, name := range q.Disks {
		switch e := known.FindNamed(name); {
		case e == nil:
			return r, protocol.Errorf(protocol.NotFound, "nothing was done: %s is no disk of this machine, which has %s",
				protocol.Quote(name), disks.Describe(known.Disks))
		case disks.FindEntry(known.Disks, e.ID) == nil || e.Replaced:
		case m.hasFailed(*e):
			r.Disks = namelist.Merge(r.Disks, []string{e.ID})
		default:
			return r, errWorks(*e)
		}
	}
	return r, nil
}

func errWorks(e disks.Entry) error {
	if e.Node == 0 {
		return protocol.Errorf(protocol.PreconditionFailed, "nothing was done: %s works; only a failed or missing disk can be forgotten", disks.Describe([]disks.Entry{e}))
	}
	return protocol.Errorf(protocol.PreconditionFailed, "nothing was done: %s works; to retire it, run `ashlar node drain %d --wait`, then `ashlar node remove %d`",
		disks.Describe([]disks.Entry{e}), e.Node, e.Node)
}

// hasFailed reports whether a disk is missing, hangs, is read-only, or lacks one of its roles.
func (m *Machine) hasFailed(e disks.Entry) bool {
	d := m.disks.Find(e.ID)
	if d == nil {
		return true
	}
	lacksMetaserver := e.Meta.ID != "" && !m.hasMetaserver(d)
	if lacksMetaserver || d.FindFailure(func() error { return d.Use(func() error { return nil }) }) != nil || !d.State().IsUsable() {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.troubleOf(e.ID) != nil || m.readOnly[part{disk: e.ID}]
}

// hasLeader reports whether the cluster takes changes.
func (m *Machine) hasLeader(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	_, err := m.readLeaderStatus(ctx)
	return err == nil
}

func (m *Machine) readLeaderStatus(ctx context.Context) (*pb.ClusterStatus, error) {
	select {
	case <-m.connected:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	status, err := m.client.Status(ctx)
	if err == nil && (m.servesOnlyReads() || !slices.ContainsFunc(status.GetMembers(), (*pb.MetaMember).GetLeader)) {
		err = protocol.Errorf(protocol.Unavailable, "the cluster has no leader")
	}
	return status, err
}

func (m *Machine) giveUpMachines(ctx context.Context, r verdict.Request) (giveup.Result, error) {
	loss, result, err := giveup.Plan(ctx, m.client, r.AcceptLoss, func(status *pb.ClusterStatus) (giveup.Loss, error) {
		return giveup.FindMachines(ctx, m.client, status, r.Machines)
	})
	if err != nil {
		return result, err
	}
	recovery.LogCost(m.log, result.Cost)
	m.removing.Lock()
	defer m.removing.Unlock()
	return result, loss.Remove(ctx, m.client, m.removeInBreakGlassMode)
}

// giveUpDisks releases disks while the cluster has a leader.
func (m *Machine) giveUpDisks(ctx context.Context, r verdict.Request) (giveup.Result, error) {
	check := func() (giveup.Result, error) {
		_, result, err := giveup.Plan(ctx, m.client, r.AcceptLoss, func(status *pb.ClusterStatus) (giveup.Loss, error) {
			loss := giveup.Loss{What: m.site().DescribeLost(r), Nodes: m.site().ListLostNodes(status, r)}
			if n := m.site().FindLiveNode(status, loss.Nodes); n != nil {
				return loss, protocol.Errorf(protocol.PreconditionFailed, "nothing was done: node %d responds on another machine, at %s", n.GetNode(), n.GetAddress())
			}
			return loss, nil
		})
		return result, err
	}
	// A blockserver that runs may take the only copy of a new block, so the count that decides is made without it. If it
	// still serves, as on a read-only disk, an earlier count spares its readers an outage that would end in a refusal.
	if !r.AcceptLoss && slices.ContainsFunc(m.disks.FindAll(r.Disks), m.servesBlocks) {
		if result, err := check(); err != nil {
			return result, err
		}
	}
	m.changing.Lock()
	paused := m.disks.FindAll(r.Disks)
	resume := m.pauseRoles(paused, roleBlock)
	m.changing.Unlock()
	// The count may read all objects, and the machine must be able to replace a voter meanwhile.
	result, err := check()
	m.changing.Lock()
	defer m.changing.Unlock()
	if err == nil && slices.ContainsFunc(m.disks.FindAll(r.Disks), func(d *disks.Disk) bool { return !slices.Contains(paused, d) }) {
		err = protocol.Errorf(protocol.PreconditionFailed, "nothing was done: %s has come back; run `ashlar doctor`", m.site().DescribeLost(r))
	}
	if err == nil {
		err = m.removeVotes(ctx, r.Disks)
	}
	if err == nil {
		err = m.releaseDisks(r.Disks)
	}
	if err != nil {
		resume()
	}
	return result, err
}

func (m *Machine) servesBlocks(d *disks.Disk) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.blocks[d] != nil && m.troubles[part{d.ID, roleBlock}] == nil && !d.Hangs()
}

// removeVotes takes the metaservers of disks out of the Raft group before they are stopped, because the quorum for that
// change may need them.
func (m *Machine) removeVotes(ctx context.Context, ids []string) error {
	for _, e := range m.disks.Record().Disks {
		if e.Meta.ID == "" || !slices.Contains(ids, e.ID) {
			continue
		}
		if _, err := admin.New(m.client).RemoveMember(ctx, e.Meta.ID, true); err != nil {
			return err
		}
	}
	return nil
}

// recoverQuorum begins a new Raft group without the lost disks and machines.
func (m *Machine) recoverQuorum(ctx context.Context, q verdict.Request) (result giveup.Result, err error) {
	m.changing.Lock()
	defer m.changing.Unlock()
	r := recovery.Running{Request: q, Metaservers: m.describeMetaservers(q.Disks)}
	source, err := m.site().FindSource(r)
	if err != nil {
		return result, err
	}
	r.Backup, r.Silent, err = m.askRemainingNodes(ctx, q, source)
	if err != nil {
		return result, err
	}
	resumeSource, resumeLost := m.pauseRoles([]*disks.Disk{source}, roleMeta), func() {}
	defer func() {
		if err != nil {
			resumeLost()
		}
		resumeSource()
	}()
	if m.rolesOf(source).metaserver.isActive() {
		return result, disks.NewHungError(source.Path)
	}
	result, err = m.site().CheckNewGroup(r, source)
	if err != nil {
		return result, err
	}
	if err := ctx.Err(); err != nil {
		return result, err
	}
	resumeLost = m.pauseRoles(m.disks.FindAll(q.Disks), roleBlock, roleMeta)
	err = m.beginGroup(m.metaservers.life, recovery.Plan{Request: q, Source: source})
	if err != nil {
		return result, explainRefusedRecovery(err)
	}
	result.NewGroup = true
	return result, m.releaseDisks(q.Disks)
}

// describeMetaservers returns recovery.Running.Metaservers. It does not ask the disks in lost, which may hang.
func (m *Machine) describeMetaservers(lost []string) map[*disks.Disk]*verdict.Metaserver {
	all := map[*disks.Disk]*verdict.Metaserver{}
	for _, d := range m.disks.All() {
		m.mu.Lock()
		s, trouble := m.metas[d], m.troubles[part{d.ID, roleMeta}]
		m.mu.Unlock()
		switch {
		case slices.Contains(lost, d.ID) || m.runsReadOnly(d, roleMeta):
		case metadamage.Of(trouble) != nil:
			all[d] = &verdict.Metaserver{ID: m.disks.Entry(d).Meta.ID, State: verdict.Damaged}
		case s != nil:
			status, err := hung.Call(&d.Checks, disks.Timeout, func() (replica.Status, error) { return s.Status(), nil })
			if err == nil && len(status.Members) > 0 {
				end := verdict.Position{Version: status.Version, Term: status.Term, Index: max(status.LastLog, status.AppliedIndex)}
				all[d] = &verdict.Metaserver{ID: s.ID(), State: verdict.Intact, Voters: disks.ListVoters(status.Members), Position: end}
			}
		}
	}
	return all
}

// askRemainingNodes returns the newest backup and the nodes that do not respond, which no leader can tell.
func (m *Machine) askRemainingNodes(ctx context.Context, q verdict.Request, source *disks.Disk) (backup protocol.Manifest, silent []uint32, err error) {
	m.mu.Lock()
	s := m.metas[source]
	m.mu.Unlock()
	if s == nil {
		return backup, nil, protocol.Errorf(protocol.Unavailable, "nothing was done: the metaserver on %s has stopped; run `ashlar doctor`", source.Path)
	}
	entries := m.disks.Record().Disks
	backup, silent, err = s.FindNewestBackup(ctx, func(node uint32, machine string) bool {
		isNamedDisk := slices.ContainsFunc(entries, func(e disks.Entry) bool { return e.Node == node && slices.Contains(q.Disks, e.ID) })
		return isNamedDisk || slices.Contains(q.Machines, machine)
	})
	// The blockserver of a disk that works may still be starting.
	silent = slices.DeleteFunc(silent, func(node uint32) bool {
		return slices.ContainsFunc(entries, func(e disks.Entry) bool { return e.Node == node && !m.hasFailed(e) })
	})
	return backup, silent, err
}

// explainRefusedRecovery removes the advice about the flags of `ashlar metaserver`.
func explainRefusedRecovery(err error) error {
	var refusal *livecluster.Refusal
	switch {
	case errors.As(err, &refusal):
		return livecluster.NewRefusal(refusal.Cause, "; `ashlar doctor` shows the next step")
	case protocol.KindOf(err) == protocol.InvalidArgument:
		return protocol.Errorf(protocol.PreconditionFailed, "%s", protocol.AsError(err).Detail)
	}
	return err
}

// awaitRemoval removes the lost disks and these machines from the cluster, and returns the status after that.
func (m *Machine) awaitRemoval(ctx context.Context, machines []string) (status *pb.ClusterStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	err = m.retry(ctx, "the removal of lost servers", func(ctx context.Context) (err error) {
		if status, err = m.readLeaderStatus(ctx); err != nil {
			return err
		}
		m.removing.Lock()
		defer m.removing.Unlock()
		err = m.removeLostDisks(ctx, status)
		for _, name := range machines {
			err = errors.Join(err, m.removeMachine(ctx, status, name))
		}
		if err == nil {
			status, err = m.readLeaderStatus(ctx)
		}
		return err
	})
	if err != nil && ctx.Err() != nil {
		err = protocol.Errorf(protocol.UnknownOutcome, "the lost servers have not left the cluster yet; run the command again")
	}
	return status, err
}

// replaceNow uses the empty disk in the place of lost, if one is there already, and says how things stand.
func (m *Machine) replaceNow(ctx context.Context, named disks.Folder, lost disks.Entry) string {
	var err error
	if m.findVacated(named) != nil {
		err = m.fillVacancy(ctx, &vacancy{guard: &hung.Guard{}, wasEmpty: true}, named, &lost)
	}
	switch known := m.disks.Record(); {
	case known.FormerDisk(lost.Path).ID != lost.ID:
		m.awaitBlockservers(ctx)
		return "The empty disk at " + lost.Path + " takes its place."
	case known.IsHanging(lost.ID):
		return lost.Path + " hangs, so its files stay open. Detach it with `umount -l`, disconnect it, and mount an empty disk in its place. " +
			"That one gets a vote only when the old one no longer hangs."
	case err != nil:
		return "No new disk is used yet: " + protocol.AsError(err).Detail + ". The server keeps trying."
	}
	return "The old disk can be unmounted. Mount an empty one for " + lost.Path + ", or create that folder on one, and the server takes it by itself."
}

// awaitBlockservers waits a while for a new disk's node, so that the next `ashlar status` counts the copies it lacks.
func (m *Machine) awaitBlockservers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	isJoining := func(n *pb.BlockNode) bool { return n.GetState() == pb.NodeState_NODE_STATE_JOINING }
	for sleep.For(ctx, probeInterval) {
		status, err := m.readLeaderStatus(ctx)
		if err == nil && m.haveBlockserversStarted(status) && !slices.ContainsFunc(nodesIn(status, m.Name()), isJoining) {
			return
		}
	}
}

// finishGiveUp uses the replacements that are there, and returns what is left for the operator to do.
func (m *Machine) finishGiveUp(ctx context.Context, r verdict.Request, status *pb.ClusterStatus, result giveup.Result) (notes []string) {
	for _, e := range m.disks.Record().Lost {
		at := slices.IndexFunc(m.disks.Named(), func(f disks.Folder) bool { return f.Path == e.Path })
		if at >= 0 && slices.Contains(r.Disks, e.ID) {
			notes = append(notes, m.replaceNow(ctx, m.disks.Named()[at], e))
		}
	}
	for _, name := range r.Machines {
		if slices.ContainsFunc(nodesIn(status, name), (*pb.BlockNode).GetReachable) {
			notes = append(notes, name+" keeps its nodes, because they respond.")
		}
	}
	notes = append(notes, giveup.DescribeRestOfZones(r.Machines, r.Machines, status.GetNodes())...)
	if result.NewGroup && status.GetPausedClasses() != 0 {
		notes = append(notes, "Garbage collection is paused. Check your newest objects, and then run `ashlar gc resume`.")
	}
	return notes
}
