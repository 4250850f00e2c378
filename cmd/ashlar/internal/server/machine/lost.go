package machine

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/giveup"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/ports"
	"github.com/ashlar/ashlar/internal/running"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Giving up disks and machines takes three steps, at a start (Config.Lost) as in a running machine (giveup.go). Each
// can be repeated after a crash.
//
//  1. If the lost disks and machines were needed for the quorum, one metaserver of this machine starts a new Raft
//     group. It refuses if that may lose data, unless the operator accepts the loss.
//  2. The machine record marks the disks as lost. Until then, a disk that reappears is used again.
//  3. Their nodes and metaservers are removed from the cluster. The automatic replication
//     factor and quorum then follow the disks that are left.

// recovery has the disks and machines that a start or a command declares lost.
type recovery struct {
	disks, machines []string
	// survivor is the disk whose metaserver starts a new Raft group; nil if no new group is needed.
	survivor *disks.Disk
	// acceptLoss and replacesRunning are as Config.AcceptLoss and Config.ReplaceRunningCluster.
	acceptLoss, replacesRunning bool
	// silent has the other nodes that do not respond, and backup is the newest on the rest. Only a command sets them.
	silent []uint32
	backup protocol.Manifest
}

// mayLoseChanges reports whether acknowledged changes may be lost, in a group with this many voters.
func (r recovery) mayLoseChanges(voters int) bool {
	return len(r.machines) > 0 || r.survivor != nil && voters > 2
}

// planRecovery reads Config.Lost. It refuses to start if the operator has not accepted the data loss.
func (m *Machine) planRecovery() error {
	r := &m.recovery
	r.acceptLoss, r.replacesRunning = m.cfg.AcceptLoss, m.cfg.ReplaceRunningCluster
	for _, name := range m.cfg.Lost {
		switch {
		case disks.FindEntry(m.disks.Record().Disks, name) != nil:
			r.disks = append(r.disks, name)
		case disks.FindEntry(m.disks.Record().Lost, name) != nil || slices.Contains(m.disks.Record().LostMachines, name):
		case m.disks.Record().Cluster.IsZero() && len(m.cfg.Join)+len(m.cfg.Peers) > 0:
			m.ignoreLost(name, "this machine is new")
		case m.disks.Record().Cluster.IsZero():
			return refuse("--lost %s: these disks belong to no cluster; name the disks that are left of it", name)
		case name == m.disks.Record().Name:
			m.ignoreLost(name, "it names this machine")
		default:
			r.machines = append(r.machines, name)
		}
	}
	if err := m.refuseLostOnCopy(); err != nil {
		return err
	}
	c, uncounted := m.findRelevantCost()
	voters, err := m.chooseSurvivor()
	if err != nil {
		return err
	}
	return m.checkCost(c, uncounted, voters)
}

// ignoreLost drops a name of Config.Lost for as long as the flag stays. All machines may have the same command line, so
// a name that is meant for another one must not stop this one.
func (m *Machine) ignoreLost(name, reason string) {
	m.log.Warn("--lost is ignored", "name", name, "reason", reason)
	m.recovery.machines = slices.DeleteFunc(m.recovery.machines, func(other string) bool { return other == name })
	m.disks.Amend(func(r *disks.Record) { r.LostMachines = append(r.LostMachines, name) })
}

// chooseSurvivor sets recovery.survivor, the disk whose metaserver starts a new Raft group if the quorum is lost. It
// returns the number of voters, or 0 if it did not read the membership.
func (m *Machine) chooseSurvivor() (int, error) {
	r := &m.recovery
	var missing []disks.Entry
	for _, e := range m.disks.Record().Disks {
		if m.troubles[part{disk: e.ID}] != nil {
			missing = append(missing, e)
		}
	}
	// An earlier startup may have declared a disk lost while the Raft group still had a leader, without completing the
	// removal of its metaserver.
	unremoved := slices.DeleteFunc(slices.Clone(m.disks.Record().Lost), func(e disks.Entry) bool { return e.Meta.ID == "" || !slices.Contains(m.cfg.Lost, e.ID) })
	if len(missing)+len(unremoved)+len(r.machines) == 0 {
		return 0, nil
	}
	survivor, voters := m.findSurvivor()
	awaited := slices.DeleteFunc(slices.Clone(missing), func(e disks.Entry) bool { return slices.Contains(r.disks, e.ID) })
	switch {
	case survivor == nil:
		return 0, m.checkWithoutMetadata(missing, awaited)
	case !takesQuorum(slices.Concat(missing, unremoved), voters) && len(r.machines) == 0:
	case len(awaited) == 0:
		if damage := survivor.RefuseDamagedTable(); damage != nil {
			return 0, refuse("nothing was done: %s, so no new Raft group can begin from it. Start without --lost, and run `ashlar doctor`",
				protocol.AsError(damage).Detail)
		}
		r.survivor = survivor
	case m.mayStartForReads(survivor, voters):
	case len(r.disks)+len(r.machines) == 0:
		// The disk may appear, or `ashlar disk forget` may give it up.
		m.log.Error("this server waits, because the metadata has no quorum without " + disks.Describe(missing) + "." + m.explainMissingWitness(voters))
	default:
		return 0, refuse("the metadata has no quorum without %s.%s Mount and name the disks that you have, start without --lost, and run `ashlar doctor`",
			disks.Describe(missing), m.explainMissingWitness(voters))
	}
	return len(voters), nil
}

// checkWithoutMetadata refuses to replace a cluster's only metaserver, or to declare it lost. It is called if no
// present disk has a metaserver. awaited are the missing disks that are not declared lost.
func (m *Machine) checkWithoutMetadata(missing, awaited []disks.Entry) error {
	hasMeta := func(e disks.Entry) bool { return e.Meta != disks.MetaEntry{} }
	if m.disks.Record().Cluster.IsZero() {
		if slices.ContainsFunc(awaited, hasMeta) {
			return refuse("a cluster was created on a disk that is missing, so a second one is not created. Mount and name %s. If it is lost permanently, this starts a new cluster:\n\n  %s\n",
				disks.Describe(awaited), m.lostCommand(disks.ListIDs(missing), nil, false))
		}
		return nil
	}
	givenUp := slices.DeleteFunc(slices.Clone(missing), func(e disks.Entry) bool { return !hasMeta(e) || disks.FindEntry(awaited, e.ID) != nil })
	gone := disks.ListMetadataDisks(missing, nil)
	switch {
	case len(m.otherMetaservers())+len(m.cfg.Join) > 0 || m.cfg.AcceptLoss:
	case slices.ContainsFunc(gone, hasMeta):
		if m.cfg.Restore.From == "" {
			return refuse("all metadata is on %s, which is missing; mount it, and name it with --metadata-dir", disks.Describe(gone))
		}
	case len(givenUp) > 0:
		return refuse("--lost would give up all metadata that this machine knows of, on %s. Mount it if you can. "+
			"If it is lost permanently, restore the metadata from a backup, and add --join; or add --accept-loss", disks.Describe(givenUp))
	}
	return nil
}

// otherMetaservers returns the client addresses of other machines' metaservers, as saved with this machine's client
// certificate.
func (m *Machine) otherMetaservers() []string {
	_, saved := m.disks.FindLogin()
	others := saved.Servers.Client
	for n := range ports.MaxMetaNumber {
		own := net.JoinHostPort(m.disks.FormerHost(), strconv.Itoa(m.cfg.BasePort+ports.Client+n))
		others = slices.DeleteFunc(others, func(address string) bool { return address == own })
	}
	return others
}

// findSurvivor returns a disk with a metaserver, preferably a Raft voter, and the voters in that metaserver's
// configuration. It returns one whose table has failed its check only if there is no other.
func (m *Machine) findSurvivor() (survivor *disks.Disk, voters []string) {
	intact := slices.DeleteFunc(slices.Clone(m.disks.All()), func(d *disks.Disk) bool { return d.RefuseDamagedTable() != nil })
	if survivor, voters = m.findSurvivorAmong(intact); survivor != nil {
		return survivor, voters
	}
	return m.findSurvivorAmong(m.disks.All())
}

func (m *Machine) findSurvivorAmong(candidates []*disks.Disk) (survivor *disks.Disk, voters []string) {
	for _, d := range candidates {
		if !d.HasMetaFolder() {
			continue
		}
		group, err := m.disks.MetaFolderOf(d).ReadGroup()
		if err != nil {
			continue // the start of the metaserver says why
		}
		if survivor = d; slices.Contains(disks.ListVoters(group.Members), group.Self) {
			return d, disks.ListVoters(group.Members)
		}
		voters = disks.ListVoters(group.Members)
	}
	return survivor, voters
}

// takesQuorum reports whether the voters have no majority without these disks.
func takesQuorum(gone []disks.Entry, voters []string) bool {
	left := slices.DeleteFunc(slices.Clone(voters), func(id string) bool {
		return slices.ContainsFunc(gone, func(e disks.Entry) bool { return e.Meta.ID == id })
	})
	return len(voters) > 0 && len(left) <= len(voters)/2
}

// recoverMetadata starts the metaserver chosen for the quorum recovery. It forms a new Raft group unless the old one
// still works.
func (m *Machine) recoverMetadata(ctx context.Context) error {
	d := m.recovery.survivor
	if d == nil {
		return nil
	}
	err := m.beginGroup(ctx, m.recovery)
	if protocol.KindOf(err) != protocol.PreconditionFailed || errors.Is(err, metaserver.ErrCopy) || errors.Is(err, running.ErrHasLeader) {
		return err
	}
	m.log.Info("the metadata needs no recovery", "reason", err)
	m.keepMetaserver(d, nil)
	return nil
}

// beginGroup starts the metaserver of r.survivor as the only member of a new Raft group.
func (m *Machine) beginGroup(ctx context.Context, r recovery) error {
	// Wait for the blockservers: the recovery would treat one that is not listening yet as lost, and garbage collection
	// would pause.
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	_ = m.retry(starting, "the blockservers", func(context.Context) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, d := range m.disks.All() {
			if m.disks.Record().Entry(d.ID).Node != 0 && m.blocks[d] == nil && m.troubleOf(d.ID) == nil && !slices.Contains(r.disks, d.ID) {
				return protocol.Errorf(protocol.Unavailable, "the blockserver of %s has not started", d.Path)
			}
		}
		return nil
	})
	s, err := m.startMetaserver(ctx, r.survivor, func(cfg *metaserver.Config) {
		cfg.RecoverFromSurvivor, cfg.RecoverAgain, cfg.AcceptLoss = true, true, r.acceptLoss
		cfg.ReplaceRunningCluster = r.replacesRunning
	})
	if err == nil {
		m.keepMetaserver(r.survivor, s)
	}
	return err
}

// removeLost removes the nodes and metaservers of lost disks and machines from the cluster.
func (m *Machine) removeLost(ctx context.Context, status *pb.ClusterStatus) error {
	m.removing.Lock()
	defer m.removing.Unlock()
	if err := m.removeLostDisks(ctx, status); err != nil {
		return err
	}
	for _, name := range m.recovery.machines {
		if slices.Contains(m.disks.Record().LostMachines, name) {
			continue
		}
		if err := m.removeMachine(ctx, status, name); err != nil {
			return err
		}
		if err := m.disks.Update(func(r *disks.Record) { r.LostMachines = append(r.LostMachines, name) }); err != nil {
			return err
		}
	}
	return nil
}

func (m *Machine) removeLostDisks(ctx context.Context, status *pb.ClusterStatus) error {
	for _, e := range m.disks.Record().Lost {
		if e.Node == 0 && e.Meta == (disks.MetaEntry{}) {
			continue
		}
		if n := m.findLiveNode(status, m.nodesOf(status, e)); n != nil {
			// Do not retry: a retry would remove the node as soon as its machine reboots.
			m.log.Error("the node of a lost disk is not removed, because it responds on another machine; `ashlar node drain` retires it",
				"disk", e.ID, "node", e.Node, "address", n.GetAddress())
		} else if err := m.remove(ctx, status, m.nodesOf(status, e), func(member *pb.MetaMember) bool { return member.GetId() == e.Meta.ID }); err != nil {
			return err
		} else {
			m.log.Info("a lost disk has left the cluster", "disk", e.ID, "node", e.Node)
		}
		if err := m.disks.Update(func(r *disks.Record) {
			disks.FindEntry(r.Lost, e.ID).Node, disks.FindEntry(r.Lost, e.ID).Meta = 0, disks.MetaEntry{}
		}); err != nil {
			return err
		}
	}
	return nil
}

// nodesOf returns the number of a disk's node, if that node is still a cluster member. The recorded number alone is not
// proof: after a restore from a backup, it may belong to another machine's node.
func (m *Machine) nodesOf(status *pb.ClusterStatus, e disks.Entry) []uint32 {
	if slices.ContainsFunc(status.GetNodes(), func(n *pb.BlockNode) bool { return m.isNodeOf(e, n) }) {
		return []uint32{e.Node}
	}
	return nil
}

func (m *Machine) isNodeOf(e disks.Entry, n *pb.BlockNode) bool {
	return n.GetNode() == e.Node && (n.GetZone() == m.Name() || n.GetAddress() == m.cfg.address(ports.Block(e.Slot)))
}

func (m *Machine) removeMachine(ctx context.Context, status *pb.ClusterStatus, name string) error {
	var nodes []uint32
	for _, n := range nodesIn(status, name) {
		if n.GetReachable() && n.GetAnswered() {
			m.log.Warn("a lost machine keeps its nodes, because it responds; to retire it, drain its nodes", "machine", name)
			return nil
		}
		if n.GetReachable() {
			return protocol.Errorf(protocol.Unavailable, "the leader does not know yet whether node %d responds", n.GetNode())
		}
		nodes = append(nodes, n.GetNode())
	}
	if len(nodes) > 0 {
		m.log.Info("a lost machine leaves the cluster", "machine", name, "nodes", nodes)
	}
	return m.remove(ctx, status, nodes, func(member *pb.MetaMember) bool { return member.GetMachine() == name })
}

func (m *Machine) remove(ctx context.Context, status *pb.ClusterStatus, nodes []uint32, isLost func(*pb.MetaMember) bool) error {
	loss := giveup.Loss{Nodes: nodes}
	for _, member := range status.GetMembers() {
		if isLost(member) {
			loss.Members = append(loss.Members, member.GetId())
		}
	}
	return loss.Remove(ctx, m.client, m.removeInBreakGlassMode)
}

// removeInBreakGlassMode removes a lost node although object lock forbids it. Break-glass mode requires access to a
// metaserver's folder, so on a machine without a metaserver it returns the original error, refused.
func (m *Machine) removeInBreakGlassMode(ctx context.Context, node uint32, refused error) error {
	d := m.disks.FindMetaFolder()
	if d == nil {
		return refused
	}
	certificate, err := m.disks.MetaFolderOf(d).Certificate()
	if err != nil {
		return errors.Join(refused, err)
	}
	cfg := m.cfg.Client
	cfg.Endpoints, cfg.Cluster, cfg.TLS = m.addresses().Client, m.disks.Record().Cluster, certificate
	own, err := client.Open(ctx, cfg)
	if err != nil {
		return errors.Join(refused, err)
	}
	defer own.Close()
	c := admin.New(own)
	if err := c.LastResort(ctx, false); err != nil {
		return errors.Join(refused, err)
	}
	m.log.Warn("the cluster has object lock, so a lost node is removed in break-glass mode (last-resort); the audit log has it", "node", node)
	return errors.Join(c.Remove(ctx, node, true), c.LastResort(ctx, true))
}

// nodesIn returns the members of a zone.
func nodesIn(status *pb.ClusterStatus, zone string) []*pb.BlockNode {
	return slices.DeleteFunc(slices.Clone(status.GetNodes()), func(n *pb.BlockNode) bool {
		return n.GetZone() != zone || n.GetState() == pb.NodeState_NODE_STATE_REMOVED
	})
}

// lostCommand returns the command line that declares these disks and machines permanently lost.
func (m *Machine) lostCommand(disks, machines []string, mayLose bool) string {
	line := m.cfg.Command + " --lost " + strings.Join(slices.Concat(disks, machines), ",")
	if mayLose || len(machines) > 0 {
		line += " --accept-loss"
	}
	return line
}
