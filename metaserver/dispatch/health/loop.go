package health

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/space"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Config connects a Loop to its leader. Look, Propose and Disks are required.
type Config struct {
	// Look runs fn on the leader's applied state.
	Look func(ctx context.Context, fn func(state.Reader) error) error
	// Propose proposes cmd. If the result has an error kind, it returns that error.
	Propose func(ctx context.Context, cmd *record.Command) (*record.Result, error)
	// See returns what the pings have shown of a node.
	See func(protocol.NodeID) Sight
	// Disks returns the working data folders that a node has last reported.
	Disks func(node uint32) []*pb.DiskStatus
	// Changed is called after a command that may change what other background work has to
	// do.
	Changed func()
	// Every is the interval between evaluations of the nodes' health.
	Every  time.Duration
	Logger *slog.Logger
}

// Loop keeps the nodes' states up to date during one leadership. Make it with New.
type Loop struct {
	cfg   Config
	paces paces
	flaps flaps
	// whyJoinsWait is set while the joining nodes are too small for the data.
	whyJoinsWait atomic.Value
}

// New returns a Loop that has observed nothing yet.
func New(cfg Config) *Loop { return &Loop{cfg: cfg} }

// Run starts a round at every tick until ctx ends.
func (l *Loop) Run(ctx context.Context) {
	for sleep.ToTick(ctx, l.cfg.Every) {
		if err := l.runRound(ctx); err != nil && ctx.Err() == nil && protocol.KindOf(err) != protocol.NotLeader {
			l.cfg.Logger.Warn("background work failed; will try again", "step", "health of nodes", "error", err)
		}
	}
}

// runRound reads the state once and proposes the commands that follow from it.
func (l *Loop) runRound(ctx context.Context) error {
	var commands []*record.Command
	err := l.cfg.Look(ctx, func(r state.Reader) (err error) {
		commands, err = l.planCommands(r)
		return err
	})
	if err != nil {
		return err
	}
	for _, c := range commands {
		switch _, err := l.cfg.Propose(ctx, c); protocol.KindOf(err) {
		case 0:
			l.cfg.Logger.Info("nodes and layout", "entry", describeCommand(c))
			l.cfg.Changed()
		case protocol.Changed, protocol.PreconditionFailed:
			// The state has changed meanwhile, and the next round reads it again.
		default:
			return err
		}
	}
	return nil
}

func (l *Loop) planCommands(r state.Reader) (commands []*record.Command, err error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return nil, err
	}
	nodes, err := state.Nodes(r)
	if err != nil {
		return nil, err
	}
	jobs, err := Jobs(r, false)
	if err != nil {
		return nil, err
	}
	l.paces.observe(time.Now(), jobs)
	v := View{Nodes: nodes, Settings: cluster.GetSettings(), See: l.cfg.See}
	l.flaps.observe(time.Now(), v)
	v.See = func(id protocol.NodeID) Sight {
		seen := l.cfg.See(id)
		seen.Flaps = l.IsFlapping(id)
		return seen
	}
	for _, q := range Decide(v) {
		commands = append(commands, &record.Command{Body: &record.Command_SetNodeState{SetNodeState: q}})
	}
	for i, n := range nodes {
		if len(commands) > 0 || !v.isAbandoned(protocol.NodeID(i+1), n) {
			continue
		}
		// For a node that responds, the log checks that it is still empty. That is refused in a cluster with too few
		// nodes, where the log only checks that no block needs it. If that fails too, the findings report the node.
		remove, err := state.PlanRemoval(r, uint32(i+1), true)
		if err != nil {
			remove, err = state.PlanRemoval(r, uint32(i+1), false)
		}
		if err == nil {
			commands = append(commands, &record.Command{Body: &record.Command_RemoveNode{RemoveNode: remove}})
		}
	}
	joining, err := l.chooseJoins(r, PlanJoins(v))
	if err != nil {
		return nil, err
	}
	if len(joining) > 0 && len(commands) == 0 {
		plan, err := state.PlanLayout(r, joining)
		if err != nil {
			return nil, err
		}
		commands = append(commands, &record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
			IfLayoutVersion: plan.LayoutVersion, Changes: plan.Changes, Algorithm: plan.Algorithm, TableDigest: plan.TableDigest,
			Reason: "automatic layout: " + nodeNames(joining) + " joined",
		}}})
	}
	return commands, nil
}

// chooseJoins leaves out the nodes that would raise the automatic replication factor beyond what fits.
func (l *Loop) chooseJoins(r state.Reader, joining []*pb.NodeChange) ([]*pb.NodeChange, error) {
	if len(joining) == 0 {
		l.whyJoinsWait.Store("")
		return nil, nil
	}
	planner, err := space.NewPlanner(r, l.cfg.Disks)
	if err != nil {
		return nil, err
	}
	var nodes []uint32
	for _, c := range joining {
		nodes = append(nodes, c.Node)
	}
	chosen, why := planner.ChooseJoins(nodes)
	l.whyJoinsWait.Store(why)
	return slices.DeleteFunc(joining, func(c *pb.NodeChange) bool { return !slices.Contains(chosen, c.Node) }), nil
}

// WhyJoinsWait returns the plan for which the joining nodes are too small, or "".
func (l *Loop) WhyJoinsWait() string {
	why, _ := l.whyJoinsWait.Load().(string)
	return why
}

func nodeNames(changes []*pb.NodeChange) string {
	const most = 8
	var words []string
	for _, c := range changes[:min(len(changes), most)] {
		words = append(words, fmt.Sprintf("node %d", c.GetNode()))
	}
	if len(changes) > most {
		words = append(words, fmt.Sprintf("%d more", len(changes)-most))
	}
	return strings.Join(words, ", ")
}

func describeCommand(c *record.Command) string {
	if q := c.GetSetNodeState(); q != nil {
		word := state.NodeStateName(q.GetState())
		if q.GetAway() {
			word += " and away: its blocks are re-replicated"
		}
		return fmt.Sprintf("node %d is %s", q.GetNode(), word)
	}
	if q := c.GetRemoveNode(); q != nil {
		return fmt.Sprintf("node %d is removed, because it has no blocks, and another node has its address", q.GetNode())
	}
	return c.GetChangeLayout().GetReason()
}

// AddSpeeds adds to jobs the speeds that this leadership has measured.
func (l *Loop) AddSpeeds(jobs []*pb.JobInfo) {
	for _, j := range jobs {
		l.paces.addSpeed(j)
	}
}
