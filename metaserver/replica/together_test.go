package replica

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// togetherTimeout becomes longer than a test waits, so no timeout of raft helps these tests.
const togetherTimeout = waitTimeout/togetherFactor + time.Second

// newGroupTogether starts n members as one machine does. A member that is called "remote" runs on another machine.
func newGroupTogether(t *testing.T, n int) *group {
	tier.Need(t, tier.CI)
	t.Parallel()
	e := OnOneMachine().elector
	return newGroup(t, n, func(cfg *Config) {
		cfg.HeartbeatTimeout = togetherTimeout
		if cfg.ID != "remote" {
			cfg.elector, cfg.BeginsTogether = e, true
		}
	})
}

func awaitTimeouts(t *testing.T, members []*member, want time.Duration) {
	t.Helper()
	wait.Until(t, "raft runs with the timeout "+want.String(), func() bool {
		return !slices.ContainsFunc(members, func(m *member) bool { return m.raftNode().ReloadableConfig().HeartbeatTimeout != want })
	})
}

func TestTogetherAHungLeaderIsReplaced(t *testing.T) {
	g := newGroupTogether(t, 3)
	wait.Until(t, "all rest", func() bool {
		return !slices.ContainsFunc(g.members, func(m *member) bool { return !m.watcher.rest.active.Load() })
	})
	l := g.leader()
	hang, resume := context.WithCancel(t.Context())
	defer resume()
	l.logs.InjectFault(func() error {
		<-hang.Done()
		return nil
	})
	go func() { _, _ = l.Propose(t.Context(), putCommand("key", "stalled")) }()
	wait.Until(t, "another leader", func() bool { return g.leader() != l })
	g.put("key", "beside")
	resume()
	g.put("key", "after")
	g.checkSameState()
}

// Reads without a leader begin only when the survivor of two voters knows none.
func TestTogetherNobodyLeadsWithoutAQuorum(t *testing.T) {
	g := newGroupTogether(t, 2)
	for _, isLeaderLost := range []bool{false, true} {
		survivor := g.leader()
		lost := g.others(survivor)[0]
		if isLeaderLost {
			survivor, lost = lost, survivor
		}
		g.put("key", "before")
		g.checkSameState()
		lost.kill()
		wait.Until(t, "the survivor knows no leader", func() bool {
			return survivor.Status().LeaderID == "" && !survivor.lead.now.Load().Leader
		})
		lost.start()
		g.put("key", "after")
	}
}

func TestTogetherAFailedElectionIsRepeated(t *testing.T) {
	g := newGroupTogether(t, 3)
	l := g.leader()
	others, term := g.others(l), l.logs.Term()
	g.isolate(others[0])
	l.kill()
	wait.Until(t, "a second election", func() bool { return max(others[0].logs.Term(), others[1].logs.Term()) > term+1 })
	g.net.heal()
	g.put("key", "after")
}

// So the next election begins as soon as a quorum returns.
func TestTogetherACampaignWithoutAQuorumCountsAsFailed(t *testing.T) {
	g := newGroupTogether(t, 2)
	l := g.leader()
	g.others(l)[0].kill()
	wait.Until(t, "the survivor is a candidate", func() bool {
		if l.raftNode().State() == raft.Follower {
			l.campaign()
		}
		return l.raftNode().State() == raft.Candidate
	})
	// A check adds at most two intervals.
	enough := l.watcher.awake.Load() + 4*int64(candidateChecks)*int64(l.lead.poll)
	wait.Until(t, "enough checks are made", func() bool { return l.watcher.awake.Load() > enough })
	l.kill()
	if got := l.watcher.campaigning; got != candidateChecks {
		t.Errorf("%d checks have counted", got)
	}
}

func TestTogetherASiblingThatStopsOrStartsIsNotElsewhere(t *testing.T) {
	g := newGroupTogether(t, 3)
	l := g.leader()
	m := g.others(l)[0]
	checkAfterResponse := func(action string, act func()) {
		since := time.Now()
		wait.Until(t, "the sibling responds", func() bool {
			p := l.watcher.peers.copyAll()[m.name]
			return p.callErr == nil && p.calledAt.After(since)
		})
		act()
		if !l.needsLongTimeouts(l.servers()) {
			t.Errorf("a sibling that %s counts as remote", action)
		}
	}
	checkAfterResponse("has stopped", m.kill)

	// A member that starts opens its port, and then calls its own address.
	delay := sync.OnceFunc(func() { checkAfterResponse("is starting", func() {}) })
	tweak := g.tweak
	g.tweak = func(cfg *Config) {
		tweak(cfg)
		dial := cfg.dial
		cfg.dial = func(ctx context.Context, address string) (net.Conn, error) {
			delay()
			return dial(ctx, address)
		}
	}
	m.start()
}

func TestTogetherATransferToAHungSuccessorEnds(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]protocol.Kind{"the caller waits": protocol.Unavailable, "the caller leaves": protocol.UnknownOutcome} {
		t.Run(name, func(t *testing.T) {
			g := newGroupTogether(t, 3)
			l := g.leader()
			hung, term := g.others(l)[0], l.logs.Term()
			release := g.net.holdAnswers(l.name, hung)
			defer release()
			g.put("key", "before")
			g.put("key", "the successor lacks this")
			ctx, cancel := context.WithCancel(testContext(t))
			defer cancel()
			if want == protocol.UnknownOutcome {
				cancel()
			}
			err := l.awaitChange(ctx, l.beginTransfer(raft.Server{ID: raft.ServerID(hung.name), Address: raft.ServerAddress(hung.address)}))
			if err == nil || protocol.KindOf(err) != want {
				t.Errorf("the transfer: %v", err)
			}
			wait.Until(t, "an election", func() bool { return l.logs.Term() > term })
			release()
			g.put("key", "after")
		})
	}
}

func TestTogetherEndsWithARemoteVoter(t *testing.T) {
	g := newGroupTogether(t, 2)
	local := slices.Clone(g.members)
	awaitTimeouts(t, local, togetherFactor*togetherTimeout)
	remote := g.newMember("remote")
	remote.start()
	g.addVoter(remote)
	awaitTimeouts(t, g.members, togetherTimeout)
	g.put("key", "spread")

	wait.Until(t, "the remote voter is removed", func() bool {
		_ = g.leader().RemoveMember(testContext(t), remote.name)
		return local[0].IsRemoved(remote.name)
	})
	remote.kill()
	awaitTimeouts(t, local, togetherFactor*togetherTimeout)
	g.put("key", "together")
	g.checkSameState()
}

// A restart needs no second start of raft, although the other voters do not run yet.
func TestTogetherFromTheStart(t *testing.T) {
	g := newGroupTogether(t, 2)
	g.checkSameState()
	g.close()
	e := OnOneMachine().elector
	g.tweak = func(cfg *Config) { cfg.elector, cfg.Siblings = e, []string{"m0", "m1"} }
	for _, m := range g.members {
		m.start()
		if !m.engine.hasLongTimeouts.Load() {
			t.Errorf("%s starts with short timeouts", m.name)
		}
	}
	g.put("key", "after")
}

// A write that was under way during a pause of the process is not late.
func TestAPauseIsNoStall(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, nil)
	l := g.leader()
	hang, resume := context.WithCancel(t.Context())
	defer resume()
	l.logs.InjectFault(func() error {
		<-hang.Done()
		return nil
	})
	go func() { _, _ = l.Propose(t.Context(), putCommand("key", "stalled")) }()
	const poll = time.Millisecond
	wait.Until(t, "the write is old", func() bool { return l.logs.Stalled() > 10*poll })

	paused := &Replica{logs: l.logs, lead: &leadership{poll: poll}}
	paused.watcher.checked = time.Now().Add(-time.Hour)
	paused.countAwakeTime()
	if got := paused.Stalled(); got != 2*poll {
		t.Errorf("the write counts as stalled for %v", got)
	}
}
