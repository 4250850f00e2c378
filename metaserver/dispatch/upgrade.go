package dispatch

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/cluster/release"
	"github.com/ashlar/ashlar/metaserver/dispatch/upgrade"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// surveyAtOnce bounds how many servers are asked for their feature level at the same time.
	surveyAtOnce = 64
	// surveyTimeout allows for the two handshakes of a new connection to a distant metaserver.
	surveyTimeout = 3 * DefaultPingTimeout
)

// upgradeView is what the leader reads to decide about the upgrade.
type upgradeView struct {
	upgrade.Progress
	nodes []*record.Node
}

func (v *upgradeView) read(r state.Reader) (err error) {
	if v.Progress, err = upgrade.Read(r); err == nil {
		v.nodes, err = state.Nodes(r)
	}
	return err
}

// surveyServers finds the servers that the upgrade waits for. It asks the metaservers, and gets the level of each
// blockserver from levelOf.
func (l *leading) surveyServers(ctx context.Context, v upgradeView,
	levelOf func(context.Context, protocol.NodeID, *record.Node) (level uint32, responds bool),
) upgrade.Survey {
	s := v.NewSurvey()
	if l.cfg.SupportedLevel == nil {
		return s
	}
	for _, id := range l.members() {
		if !slices.ContainsFunc(v.Members, func(m *record.MetaMember) bool { return m.GetId() == id }) {
			s.AddJoining(id)
		}
	}
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(surveyAtOnce)
	ask := func(server string, call func(context.Context) (uint32, bool)) {
		asking.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
			defer cancel()
			level, responds := call(ctx)
			mu.Lock()
			defer mu.Unlock()
			s.Add(server, level, responds)
			return nil
		})
	}
	for _, m := range v.Members {
		ask(upgrade.NameMetaserver(m.GetId(), m.GetClientAddress()), func(ctx context.Context) (uint32, bool) {
			level, err := l.cfg.SupportedLevel(ctx, m.GetId(), m.GetClientAddress())
			return level, err == nil
		})
	}
	for i, n := range v.nodes {
		if state.IsMember(n) {
			ask(fmt.Sprintf("blockserver %d (%s)", i+1, n.GetAddress()), func(ctx context.Context) (uint32, bool) {
				return levelOf(ctx, protocol.NodeID(i+1), n)
			})
		}
	}
	_ = asking.Wait()
	l.survey.Store(&s)
	return s
}

// recallNodeLevel returns the level that a node has reported to the regular pings since its last start.
func (l *leading) recallNodeLevel(_ context.Context, id protocol.NodeID, n *record.Node) (level uint32, responds bool) {
	seen := l.observed(id)
	return seen.supportedLevel, seen.Known && seen.Reachable && seen.Incarnation == n.GetIncarnation()
}

// askNodeLevel is for steps that cannot be undone: a node may have stopped or gone back since its last ping.
func (l *leading) askNodeLevel(ctx context.Context, id protocol.NodeID, n *record.Node) (level uint32, responds bool) {
	st, _ := l.cfg.Ping(ctx, n.GetAddress()) // The status of a node that is too old comes with an error.
	return st.GetSupportedLevel(), protocol.NodeID(st.GetNode()) == id
}

// countWeek begins, confirms or ends the week after which the upgrade is finalized.
func (l *leading) countWeek(ctx context.Context, v upgradeView) error {
	survey := l.surveyServers(ctx, v, l.recallNodeLevel)
	if l.cfg.SupportedLevel == nil || v.State() != pb.Upgrade_PENDING {
		return nil
	}
	now := l.elapsed(v.Cluster)
	next := v.Advance(now, survey)
	if next.Finalizing {
		next = v.Advance(now, l.surveyServers(ctx, v, l.askNodeLevel))
	}
	cmd, err := v.PlanReplace(next)
	if err != nil {
		return err
	}
	if left, hasBegun := next.TimeLeft(now); cmd == nil && hasBegun && left > 0 && l.needsTick(v.Cluster, left) {
		cmd = &record.Command{Body: &record.Command_Tick{Tick: &record.Tick{}}}
	}
	if cmd == nil {
		return nil
	}
	if _, err := l.propose(ctx, cmd); err != nil {
		return err
	}
	switch {
	case next.Finalizing:
		l.cfg.Logger.Info("finalizing the upgrade, because all servers have run this release for a week")
	case next.DueMs > v.DueMs:
		l.cfg.Logger.Info("all servers run this release, so the upgrade will be finalized in a week; `ashlar cluster upgrade hold` prevents that")
	}
	return nil
}

// PlanUpgrade returns the command that holds the upgrade, ends the hold or begins the finalization, as in
// pb.ClusterSetRequest; nil if that is done already. The error is PreconditionFailed if it is too early or too late.
func (d *Dispatcher) PlanUpgrade(ctx context.Context, to pb.Upgrade_State) (*record.Command, error) {
	l := d.leading.Load()
	if l == nil {
		return nil, protocol.Errorf(protocol.NotLeader, "only the leader holds or finalizes an upgrade")
	}
	var v upgradeView
	if err := d.readState(ctx, v.read); err != nil {
		return nil, err
	}
	isFinal := v.State() == pb.Upgrade_FINALIZING || v.State() == pb.Upgrade_FINALIZED
	switch {
	case to != pb.Upgrade_PENDING && to != pb.Upgrade_HELD && to != pb.Upgrade_FINALIZING:
		return nil, protocol.Errorf(protocol.InvalidArgument, "an upgrade can be set to PENDING, HELD or FINALIZING, not to %s", to)
	case v.State() == pb.Upgrade_MIGRATING:
		return nil, protocol.Errorf(protocol.Unavailable, "the store is still being migrated; `ashlar doctor` says what that waits for")
	case isFinal && to == pb.Upgrade_HELD:
		return nil, protocol.Errorf(protocol.PreconditionFailed,
			"there is no upgrade to hold: the servers can no longer go back to a release before %s, and going back to that release or a later one needs no hold",
			release.Previous(state.FeatureLevel))
	case isFinal, to == v.State():
		return nil, nil
	case to == pb.Upgrade_FINALIZING:
		if why := v.Obstacle(l.surveyServers(ctx, v, l.askNodeLevel)); why != "" {
			return nil, protocol.Errorf(protocol.PreconditionFailed, "the upgrade cannot be finalized yet: %s", why)
		}
	}
	return v.PlanReplace(upgrade.Record{Held: to == pb.Upgrade_HELD, Finalizing: to == pb.Upgrade_FINALIZING})
}

// describeUpgrade adds the state of the upgrade to s. l is nil on a follower.
func (d *Dispatcher) describeUpgrade(ctx context.Context, l *leading, s *pb.ClusterStatus) error {
	s.Upgrade = &pb.Upgrade{State: pb.Upgrade_FINALIZED, PreviousRelease: release.Previous(s.GetFeatureLevel())}
	if s.GetFeatureLevel() >= state.FeatureLevel {
		return nil
	}
	return d.readState(ctx, func(r state.Reader) error {
		p, err := upgrade.Read(r)
		if err != nil {
			return err
		}
		s.FeatureLevel, s.Upgrade.State, s.Upgrade.PreviousRelease = p.Level(), p.State(), release.Previous(p.Level())
		now := int64(p.Cluster.GetElapsedMs())
		if l != nil && p.State() != pb.Upgrade_FINALIZED {
			now = l.elapsed(p.Cluster)
			if survey := l.survey.Load(); survey != nil {
				s.Upgrade.Obstacle = p.Obstacle(*survey)
			}
		}
		if left, hasBegun := p.TimeLeft(now); hasBegun && p.State() == pb.Upgrade_PENDING {
			s.Upgrade.LeftMs = new(uint64(left))
		}
		return nil
	})
}
