package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/dispatch/health"
	"github.com/ashlar/ashlar/metaserver/dispatch/nodememory"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Bounds of a dry run's response.
const (
	// MaxPlanSteps bounds the planned operations that a dry run lists. MaxPlanCount bounds how many waiting work items
	// it counts.
	MaxPlanSteps = 1000
	MaxPlanCount = 10_000

	defaultPlanSteps = 100
	defaultPlanCount = 1000
)

// readWithObservation runs fn on the state and on what this leader observes now. The error
// is NotLeader if this server is not the leader, and Unavailable while the metadata is
// known to be rolled back.
func (d *Dispatcher) readWithObservation(ctx context.Context, fn func(r state.Reader, obs schedule.Observation) error) error {
	l := d.leading.Load()
	if l == nil {
		return protocol.Errorf(protocol.NotLeader, "only the leader plans background work")
	}
	return l.readState(ctx, func(r state.Reader) error {
		if err := state.CheckServing(r); err != nil {
			return err
		}
		obs, err := l.observe(r)
		if err != nil {
			return err
		}
		return fn(r, obs)
	})
}

// Plan is a dry run: it returns what the leader would do now, and what other work waits
// for.
func (d *Dispatcher) Plan(ctx context.Context, q *pb.WorkPlanRequest) (*pb.WorkPlanAnswer, error) {
	var plan schedule.Plan
	count := int(min(cmp.Or(q.GetCount(), defaultPlanCount), MaxPlanCount))
	err := d.readWithObservation(ctx, func(r state.Reader, obs schedule.Observation) (err error) {
		obs.Limits.Count, obs.Cursors = count, nil
		plan, err = schedule.NextPlan(r, obs)
		return err
	})
	if err != nil {
		return nil, err
	}
	ans := &pb.WorkPlanAnswer{NextDueUnixMs: plan.NextDueUnixMs}
	ans.Steps = plan.Steps()
	if limit := int(min(cmp.Or(q.GetLimit(), defaultPlanSteps), MaxPlanSteps)); len(ans.Steps) > limit {
		ans.More = uint32(len(ans.Steps) - limit)
		ans.Steps = ans.Steps[:limit]
	}
	for _, w := range plan.Waiting {
		ans.Waiting = append(ans.Waiting, &pb.WorkWaiting{
			Class: w.Class, Lane: w.Lane, Count: uint32(w.Count), AtLeast: w.Count >= count, Why: w.Why,
		})
	}
	return ans, nil
}

// ExplainBlock fills in what the leader knows about a block: which nodes have an operation on it in progress, which are
// unreachable, and what is blocking progress.
func (d *Dispatcher) ExplainBlock(ctx context.Context, h protocol.Hash, ans *pb.ExplainAnswer) error {
	return d.readWithObservation(ctx, func(r state.Reader, obs schedule.Observation) (err error) {
		for _, ref := range obs.InFlight {
			if ref.Hash == h {
				ans.InFlight = append(ans.InFlight, uint32(ref.Node))
			}
		}
		for _, n := range obs.Nodes {
			if !n.Reachable {
				ans.SilentNodes = append(ans.SilentNodes, uint32(n.ID))
			}
		}
		ans.WaitsFor, err = schedule.ExplainBlock(r, obs, h)
		return err
	})
}

// healthSight returns what the pings of this leadership have shown of a node.
func (l *leading) healthSight(n protocol.NodeID) health.Sight {
	s := l.sight.sightingOf(n)
	if s.Reachable || s.IsRecalled { // No repair begins before this leader has asked.
		return health.Sight{Answers: s.Known}
	}
	return health.Sight{Silent: l.cfg.Now().Sub(s.Since)}
}

// IsAnswering reports whether a node responds to the pings of this leadership. A node that was
// not asked yet counts as responding unless it is down, and so does every node on a server that is not the
// leader.
func (d *Dispatcher) IsAnswering(node protocol.NodeID) bool { return d.Observed(node).Reachable }

// DescribeNodes adds to nodes what this leader has observed, and what their drains,
// rebuilds and removals wait for. A server that is not the leader has observed nothing.
func (d *Dispatcher) DescribeNodes(ctx context.Context, nodes []*pb.NodeInfo) error {
	for _, n := range nodes {
		seen := d.Observed(protocol.NodeID(n.GetNode().GetNode()))
		seen.Describe(n.Node)
		n.ObservedUsedBytes, n.ObservedFreeBytes, n.Full = seen.Used, seen.Free, seen.Full
	}
	l := d.leading.Load()
	if l == nil {
		return nil
	}
	defer noteSmallNodes(nodes, l.health.WhyJoinsWait())
	return d.readWithObservation(ctx, func(r state.Reader, obs schedule.Observation) error {
		classes, err := schedule.FindClassesWithoutSpace(r, obs)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if seen := d.Observed(protocol.NodeID(n.GetNode().GetNode())); seen.Reachable && areNearlyFull(seen.Disks) {
				n.ClassesWithoutSpace = classes
			}
		}
		return schedule.ExplainNodes(r, obs, nodes)
	})
}

func noteSmallNodes(nodes []*pb.NodeInfo, why string) {
	for _, n := range nodes {
		if why != "" && n.GetNode().GetState() == pb.NodeState_NODE_STATE_JOINING && n.GetNode().GetReachable() {
			n.IsTooSmall, n.WaitsFor = true, "more space: with it, "+why
		}
	}
}

// Jobs lists the jobs that move blocks, with the speeds that this leadership has measured,
// and what each job waits for. The error is NotLeader if this server is not the leader.
func (d *Dispatcher) Jobs(ctx context.Context, ended bool) (jobs []*pb.JobInfo, err error) {
	l := d.leading.Load()
	if l == nil {
		return nil, protocol.Errorf(protocol.NotLeader, "only the leader tracks the progress of jobs")
	}
	var walks []*pb.JobInfo
	err = l.readState(ctx, func(r state.Reader) error {
		if jobs, err = health.Jobs(r, ended); err != nil {
			return err
		}
		cluster, err := state.ClusterRow(r)
		if err != nil {
			return err
		}
		walks = l.expiry.listJobs(cluster, ended)
		if l.explainPrefixJobs(cluster, jobs); !slices.ContainsFunc(jobs, health.IsRunning) {
			return err
		}
		obs, err := l.observe(r)
		if err != nil {
			return err
		}
		obs.Limits.Count, obs.Cursors = defaultPlanCount, nil
		return health.ExplainWaits(r, obs, jobs)
	})
	l.health.AddSpeeds(jobs)
	return append(jobs, walks...), err
}

// VerifyCopy makes a node verify its copy of h, for example after a reader's complaint. On
// a server that is not the leader it does nothing.
func (d *Dispatcher) VerifyCopy(h protocol.Hash, node protocol.NodeID) {
	if l := d.leading.Load(); l != nil {
		l.withMemory(func(m *nodememory.Memory) { m.AddDoubts(schedule.Ref{Hash: h, Node: node}) })
		d.StartRound()
	}
}

// explainPrefixJobs fills in what running jobs on prefixes wait for.
func (l *leading) explainPrefixJobs(c *record.Cluster, jobs []*pb.JobInfo) {
	n, refused := c.GetCounters(), l.copiesRefused.Load()
	for _, j := range jobs {
		kind, begun, ok := protocol.ParsePrefixJobID(j.Id)
		switch {
		case !ok || !health.IsRunning(j):
		case state.IsPrefixJobPaused(c, begun):
			j.WaitsFor = "`ashlar gc resume`, because it began before the metadata was restored; `ashlar job cancel " + j.Id + "` ends it"
		case isBacklogFull(n):
			j.WaitsFor = fmt.Sprintf("the block references of deleted objects to be released: %d objects, %d references, of which at most %d and %d may wait",
				n.GetUnreferenceJobs(), n.GetUnreferenceLeft(), MaxPendingJobs, MaxPendingReferences)
		case kind != protocol.JobDelete && refused != nil:
			j.WaitsFor = "space for metadata: " + refused.Detail
		}
	}
}
