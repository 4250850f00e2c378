package replica

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
)

// clones is a group on copied folders. It reaches the original only where the test connects it.
type clones struct {
	*group
	hidden atomic.Pointer[[]string]
}

func (g *group) clone(originals ...*member) *clones {
	g.t.Helper()
	g.checkSameState()
	c := &clones{group: &group{t: g.t, net: newNetwork(), dir: g.t.TempDir(), cluster: g.cluster}}
	g.t.Cleanup(c.close)
	c.hide(g.members...)
	c.tweak = func(cfg *Config) {
		dial := cfg.dial
		cfg.dial = func(ctx context.Context, address string) (net.Conn, error) {
			if slices.Contains(*c.hidden.Load(), address) {
				return nil, syscall.ECONNREFUSED // as from a firewall
			}
			return dial(ctx, address)
		}
	}
	for _, m := range originals {
		m.kill()
		if err := os.CopyFS(c.newMember(m.name).dir, os.DirFS(m.dir)); err != nil {
			g.t.Fatal(err)
		}
		m.start()
	}
	g.put("key", "original")
	g.checkSameState()
	return c
}

// hide connects the clones to all originals but these.
func (c *clones) hide(originals ...*member) {
	var addresses []string
	for _, m := range originals {
		addresses = append(addresses, m.address)
	}
	c.hidden.Store(&addresses)
}

// diverge lets the clones elect a leader, and commit their addresses and a write.
func (c *clones) diverge() {
	c.t.Helper()
	for _, m := range c.members {
		m.start()
	}
	c.tellAddresses()
	for _, m := range c.members {
		for _, other := range c.others(m) {
			wait.Until(c.t, "the clones accept each other", func() bool { return m.CheckAnswers(testContext(c.t), other.name) == nil })
		}
	}
	wait.Until(c.t, "a clone stands for election", func() bool {
		if c.members[0].raftNode().State() != raft.Follower {
			return true
		}
		c.members[0].campaign()
		return false
	})
	for _, m := range c.members {
		wait.Until(c.t, "the clone has moved", func() bool {
			return c.leader().MoveMember(testContext(c.t), m.name, m.address) == nil && m.layer.Self().Recorded
		})
	}
	c.put("key", "clone")
}

func wantDuplicate(t *testing.T, err error, original, clone *member) {
	t.Helper()
	if d, ok := errors.AsType[*link.Duplicate](err); !ok || d.Original != original.address || d.Copy != clone.address {
		t.Fatalf("the copy of %s at %s: %v", original.address, clone.address, err)
	}
}

func (m *member) awaitFatal() error {
	m.g.t.Helper()
	wait.Until(m.g.t, m.name+" ends", func() bool { return len(m.fatal) > 0 })
	return <-m.fatal
}

func TestACopyOfALiveMemberDoesNotStart(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		var reported atomic.Pointer[link.Duplicate]
		g := newGroup(t, size, func(cfg *Config) {
			if cfg.ID == "m0" {
				cfg.OnDuplicate = reported.Store
			}
		})
		original := g.members[size-1]
		c := g.clone(original)
		c.hide()
		wantDuplicate(t, c.members[0].tryStart(), original, c.members[0])
		wait.Until(t, "the leader knows of the copy", func() bool { return reported.Load() != nil })
		wantDuplicate(t, reported.Load(), original, c.members[0])
		g.put("key", "later")
	}
}

// The copy cannot reach its original. The leader can, and remembers the copy when the original stops.
func TestACopyOfAMemberTakesNoPlace(t *testing.T) {
	t.Parallel()
	// An original that responds late would count as silent, as in the next test.
	g := newGroup(t, 3, func(cfg *Config) { cfg.probeTimeout, cfg.DialTimeout = waitTimeout, waitTimeout })
	l, original := g.leader(), g.members[2]
	twin := g.clone(original).members[0]
	twin.start()
	l.LearnAddress(twin.name, twin.address)
	wantDuplicate(t, l.MoveMember(testContext(t), twin.name, twin.address), original, twin)
	original.kill()
	wantDuplicate(t, l.MoveMember(testContext(t), twin.name, twin.address), original, twin)
	wantDuplicate(t, l.CheckAnswers(testContext(t), twin.name), original, twin)
}

func TestAMoveWaitsForASilentAddress(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 3, nil)
	l, original := g.leader(), g.members[2]
	twin := g.clone(original).members[0]
	twin.start()
	g.isolate(original)
	if err := l.MoveMember(testContext(t), twin.name, twin.address); protocol.KindOf(err) != protocol.Unavailable {
		t.Fatalf("after one failed probe: %v", err)
	}
	wait.Until(t, "the member moves", func() bool { return l.MoveMember(testContext(t), twin.name, twin.address) == nil })
}

func TestACopyEndsWhenItIsConnected(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 1, nil)
	c := g.clone(g.members[0])
	c.diverge()
	c.hide()
	wantDuplicate(t, c.members[0].awaitFatal(), g.members[0], c.members[0])
	g.put("key", "later")
}

// After a real move, somebody switches the old machine on.
func TestTheOldMachineEndsNoMovedMember(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 1, nil)
	c := g.clone(g.members[0])
	g.members[0].kill()
	var reported atomic.Pointer[link.Duplicate]
	tweak := c.tweak
	c.tweak = func(cfg *Config) {
		tweak(cfg)
		cfg.OnDuplicate = reported.Store
	}
	c.diverge()
	g.members[0].start()
	c.hide()
	wait.Until(t, "the old machine is reported", func() bool { return reported.Load() != nil })
	wantDuplicate(t, reported.Load(), c.members[0], g.members[0])
	c.put("key", "later")
}

// Copies of a majority lead in a higher term, and reach only the third member, which is the original leader.
func TestCopiesOfAMajorityDeposeNobody(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	for _, originalRuns := range []bool{true, false} {
		var reported atomic.Pointer[link.Duplicate]
		g := newGroup(t, 3, func(cfg *Config) { cfg.OnDuplicate = reported.Store })
		l := g.leader()
		c := g.clone(g.others(l)...)
		c.diverge()
		term, original, twin := l.logs.Term(), g.members[1], c.members[0]
		if twin.logs.Term() <= term {
			t.Fatalf("the clones are in term %d, the original in %d", twin.logs.Term(), term)
		}
		if !originalRuns {
			original.kill()
		}
		c.hide(g.members[1:]...)
		if conn, err := twin.layer.Stream().Dial(raft.ServerAddress(l.name), waitTimeout); err == nil {
			_ = conn.Close()
			t.Fatalf("the clone may call raft; its original runs: %v", originalRuns)
		}
		wantDuplicate(t, reported.Load(), original, twin)
		if originalRuns {
			c.hide()
			wantDuplicate(t, twin.awaitFatal(), original, twin)
		}
		if g.put("key", "later"); l.logs.Term() != term {
			t.Errorf("the term was %d and is %d", term, l.logs.Term())
		}
	}
}

// A member is rolled back to when it was the only one. It leads, and knows none of the others.
func TestARolledBackLeaderRemovesNobody(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, nil)
	first := g.members[0]
	old := g.clone(first).members[0]
	second := g.newMember("m1")
	second.start()
	g.addVoter(second)
	g.put("key", "value")
	g.checkSameState()
	first.kill()
	first.dir = old.dir
	first.start()
	wait.Until(t, "the old folder leads", func() bool { return first.checkLeading() == nil })
	if err := second.CheckAnswers(testContext(t), first.name); protocol.KindOf(err) != protocol.Unavailable {
		t.Errorf("the second member is told: %v", err)
	}
}
