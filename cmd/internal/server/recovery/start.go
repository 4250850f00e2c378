package recovery

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/repair"
	"github.com/ashlar/ashlar/internal/cluster/livecluster"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// leaderTimeout is how long a start looks for a leader before it reads the local metadata.
	leaderTimeout = 3 * time.Second
	// probeInterval is the time between two checks whether a new leader has heard from the servers.
	probeInterval = 100 * time.Millisecond
)

// Start is the start of a server. The names of --lost are in the configuration of its disks.
type Start struct {
	Site
	AcceptLoss, ReplaceRunning bool
	// Command is the command line without --lost and --accept-loss, for advice.
	Command string
	// MayJoin means that the command line names other machines, and Peers is as in verdict.Facts.
	MayJoin bool
	Peers   int
	// FormerAddresses are the admin addresses of this machine's metaservers on its previous host, if that has changed.
	FormerAddresses []string
	// Connect opens a client of the other machines' metaservers.
	Connect func(context.Context) (*client.Client, error)
}

// Plan is what a start or a command gives up.
type Plan struct {
	verdict.Request
	// Source is the disk whose metaserver begins a new Raft group; nil if none is needed.
	Source *disks.Disk
}

// planner collects the facts of a start.
type planner struct {
	Start
	log     *slog.Logger
	request verdict.Request
	facts   verdict.Facts
	// uncounted says why the cost is unknown.
	cost      cost
	uncounted error
	// live is a node that the request names, and that responds to the leader.
	live *pb.BlockNode
	// others are the blockservers of other machines that respond, if there is no leader.
	others blockservers
	// version is that of the source, and backup is newer unless it is zero.
	version protocol.Version
	backup  protocol.Manifest
}

// PlanStart decides how a start deals with its missing disks and with --lost. It writes nothing to the disks. It adds
// the names that it ignores to the record in memory.
func PlanStart(ctx context.Context, s Start) (Plan, error) {
	p := &planner{Start: s, log: s.Disks.Config().Logger}
	p.request = verdict.Request{Purpose: verdict.ToStart, AcceptLoss: s.AcceptLoss, ReplaceRunning: s.ReplaceRunning}
	err := p.readNames()
	if err != nil {
		return Plan{}, err
	}
	if len(s.Disks.Missing()) == 0 && !p.namesAnything() {
		return Plan{Request: p.request}, nil
	}
	err = p.refuseCopy(ctx)
	if err != nil {
		return Plan{}, err
	}
	p.collectFacts(ctx)
	err = p.checkMachineNames()
	if err != nil {
		return Plan{}, err
	}
	v := verdict.Judge(p.facts, p.request)
	if v.Action == verdict.Refuse {
		return Plan{}, p.explainRefusal(v)
	}
	p.logVerdict(v)
	plan := Plan{Request: p.request}
	plan.Disks = p.listNewlyLost()
	if v.Action == verdict.BeginGroup {
		plan.Source = s.Disks.Find(v.Source)
	}
	return plan, nil
}

// readNames sorts the names of --lost into disks, machines, and those to ignore.
func (p *planner) readNames() error {
	p.request.Disks = repair.ListLostDisks(p.Disks)
	for _, name := range p.Disks.Config().Lost {
		switch r := p.Disks.Record(); {
		case disks.FindEntry(slices.Concat(r.Disks, r.Lost), name) != nil || slices.Contains(r.LostMachines, name):
		case r.Cluster.IsZero() && p.MayJoin:
			p.ignore(name, "this machine is new")
		case r.Cluster.IsZero():
			return refuse("--lost %s: these disks belong to no cluster; name the disks that are left of it", name)
		case name == r.Name:
			p.ignore(name, "it names this machine")
		default:
			p.request.Machines = append(p.request.Machines, name)
		}
	}
	return nil
}

// ignore drops a name for as long as the flag stays. All machines may have the same command line, so a name that is
// meant for another one must not stop this one.
func (p *planner) ignore(name, reason string) {
	p.log.Warn("--lost is ignored", "name", name, "reason", reason)
	p.request.Machines = slices.DeleteFunc(p.request.Machines, func(other string) bool { return other == name })
	p.Disks.Amend(func(r *disks.Record) { r.LostMachines = append(r.LostMachines, name) })
}

func (p *planner) namesAnything() bool { return len(p.request.Disks)+len(p.request.Machines) > 0 }

// listNewlyLost leaves out the disks that an earlier start has given up.
func (p *planner) listNewlyLost() []string { return disks.ListIDs(p.listNamed(p.request)) }

// refuseCopy refuses --lost if these disks are a copy of a machine whose metaservers still run at its former address.
func (p *planner) refuseCopy(ctx context.Context) error {
	if len(p.listNewlyLost())+len(p.request.Machines) == 0 || p.ReplaceRunning {
		return nil
	}
	return livecluster.Check(ctx, p.Disks.Record().Cluster, p.FormerAddresses)
}

// mayCostObjects reports whether the request must be counted. Before a restore there is no metadata to count in, and
// `ashlar rebuild` has already reported the loss.
func (p *planner) mayCostObjects() bool {
	namesNode := slices.ContainsFunc(p.listNamed(p.request), func(e disks.Entry) bool { return e.Node != 0 })
	losesBlocks := namesNode && !p.Disks.Config().IsRestore
	return losesBlocks || len(p.request.Machines) > 0
}

func (p *planner) collectFacts(ctx context.Context) {
	defer func() { _ = inventory.CloseAll(p.others) }()
	p.facts = verdict.Facts{
		IsFounding: p.Disks.Record().Cluster.IsZero(), IsRestoring: p.Disks.Config().IsRestore, HasWitness: p.Witness.KnowsLog(), Peers: p.Peers,
		Disks: p.describeDisks(func(d *disks.Disk) *verdict.Metaserver { return p.readMetaserver(d, p.namesAnything()) }),
	}
	for p.mayCostObjects() {
		p.count(ctx)
		if !p.ignoreOtherNames() {
			break
		}
	}
	p.facts.Members = p.cost.listMembers()
	switch {
	case !p.mayCostObjects():
		p.facts.Cost, p.facts.IsNamedAlive, p.uncounted = &verdict.Cost{}, false, nil
		p.cost.Cost = giveup.Cost{}
	case p.uncounted == nil:
		p.facts.Cost = p.cost.ForVerdict()
	}
	if v := verdict.Judge(p.facts, p.request); v.NeedsNewGroup && v.Source != "" && !p.facts.HasLeader {
		p.searchBlockservers(ctx, v.Source)
	}
}

// count asks the leader, because the local metadata is stale if the cluster has kept running without this machine.
// Without a leader, it reads the metadata from which a new group would begin.
func (p *planner) count(ctx context.Context) {
	p.cost, p.live = cost{}, nil
	p.uncounted = p.askLeader(ctx)
	p.facts.HasLeader, p.facts.IsNamedAlive = p.uncounted == nil, p.live != nil
	if p.facts.HasLeader {
		return
	}
	source := verdict.Judge(p.facts, p.request).Source
	if source == "" {
		p.uncounted = protocol.Errorf(protocol.Unavailable, "no disk here has intact metadata, and no leader responds (%s)", protocol.AsError(p.uncounted).Detail)
		return
	}
	p.cost, p.uncounted = p.inspect(ctx, source)
}

// inspect reads the metadata on the disk source, and connects to the blockservers that it lists.
func (p *planner) inspect(ctx context.Context, source string) (cost, error) {
	return p.inspectCost(p.Disks.Find(source), p.request, func(c cost) (silent []uint32) {
		_ = inventory.CloseAll(p.others)
		p.others, silent = p.openOtherNodes(ctx, c)
		return silent
	})
}

func (p *planner) askLeader(ctx context.Context) error {
	finding, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	cluster, err := p.Connect(finding)
	if err != nil {
		return err
	}
	defer cluster.Close()
	status, err := cluster.Status(finding)
	if err != nil {
		return err
	}
	for p.awaitsProbes(status) && sleep.For(finding, probeInterval) {
		if later, err := cluster.Status(finding); err == nil {
			status = later
		}
	}
	all, err := admin.New(cluster).Nodes(ctx, false, true)
	if err != nil {
		return err
	}
	p.cost = p.newCost(p.request, status, all)
	p.live = p.FindLiveNode(status, p.cost.nodes)
	if p.live != nil && !p.ReplaceRunning {
		return nil
	}
	p.cost.Cost, err = giveup.Count(ctx, cluster, status, p.cost.nodes, p.listStartingNodes(status))
	return err
}

// awaitsProbes reports whether the leader may be too new to know which servers of other machines respond.
func (p *planner) awaitsProbes(status *pb.ClusterStatus) bool {
	own := p.Disks.Record().Name
	isUnprobed := func(n *pb.BlockNode) bool {
		return topology.MachineOf(n) != own && n.GetReachable() && !n.GetAnswered()
	}
	hasOnlyMetaserver := func(name string) bool { return hasLiveMember(status, name) && !p.hasLiveNode(status, name) }
	return slices.ContainsFunc(status.GetNodes(), isUnprobed) || slices.ContainsFunc(p.request.Machines, hasOnlyMetaserver)
}

func (p *planner) hasLiveNode(status *pb.ClusterStatus, machine string) bool {
	isThere := func(n *pb.BlockNode) bool {
		return topology.MachineOf(n) == machine && p.FindLiveNode(status, []uint32{n.GetNode()}) != nil
	}
	return slices.ContainsFunc(status.GetNodes(), isThere)
}

func hasLiveMember(status *pb.ClusterStatus, machine string) bool {
	return slices.ContainsFunc(status.GetMembers(), func(m *pb.MetaMember) bool { return giveup.MachineOf(m) == machine && !m.GetSilent() })
}

// ignoreOtherNames drops the names that are no lost machines, and reports whether there were any.
func (p *planner) ignoreOtherNames() bool {
	names := slices.Clone(p.request.Machines)
	for _, name := range names {
		responds := p.hasLiveNode(p.cost.status, name) || hasLiveMember(p.cost.status, name)
		switch {
		case disks.IsID(name) && !p.cost.knowsMachine(name):
			p.ignore(name, "it names no disk of this machine, which has "+disks.Describe(p.Disks.Record().Disks))
		case p.facts.HasLeader && responds && !p.ReplaceRunning:
			p.ignore(name, "the cluster has a leader, and that machine responds")
		}
	}
	return len(p.request.Machines) < len(names)
}

// searchBlockservers finds out whether the blockservers know more than the metaserver on the disk source.
func (p *planner) searchBlockservers(ctx context.Context, source string) {
	inspected := p.cost
	if !p.mayCostObjects() {
		inspected, _ = p.inspect(ctx, source) // after an error the version may stay unknown, which permits less
	}
	sources, _ := repair.OpenBlocks(p.Disks)
	own := blockservers(sources)
	defer func() { _ = inventory.CloseAll(own) }()
	all := slices.Concat(own, p.others)
	p.version = inspected.noteVersion(p.facts, source)
	p.facts.Seen, p.facts.Backup = all.findHighestSeen(), &verdict.Backup{}
	p.backup, p.facts.Backup.IsUnreadable = all.findNewerBackup(ctx, p.version)
	p.facts.Backup.Version = p.backup.Version
}
