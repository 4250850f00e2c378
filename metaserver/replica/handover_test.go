package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/metaserver/replica/succession"
)

// slowDisk is a disk on which each write takes some time.
type slowDisk struct{ takes time.Duration }

func (d slowDisk) Write() error {
	time.Sleep(d.takes)
	return nil
}

// TestASlowLeaderHandsOver: a leader with a much slower disk than another member hands
// leadership over and says why. It does not get it back while the disks of the others are
// no slower.
func TestASlowLeaderHandsOver(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g := newGroup(t, 3, nil)
	slow := g.leader()
	slow.logs.InjectFault(slowDisk{succession.SlowSync + succession.SlowSync/5}.Write)
	wait.Until(t, "another member leads", func() bool {
		g.put("key", "value")
		return g.leader() != slow
	})
	wait.Until(t, "it says why", func() bool {
		why, count := slow.LastHandover()
		return count == 1 && strings.Contains(why, "its disk takes")
	})
	next := g.leader()
	wait.Until(t, "the new leader knows why", func() bool {
		syncs, notes := next.Fitness()
		return syncs[slow.name] >= succession.SlowSync && strings.Contains(notes[slow.name], "its disk takes")
	})
	if why, count := next.LastHandover(); count != 0 {
		t.Errorf("the new one handed over as well: %s", why)
	}
}

func TestALeaderStaysWhenAllDisksBecomeSlow(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g := newGroup(t, 3, func(cfg *Config) { cfg.Pace = time.Second })
	l := g.leader()
	putUntilAllReport := func(least time.Duration) {
		wait.Until(t, "the leader knows the speed of all disks", func() bool {
			g.put("key", "value")
			if why, count := l.LastHandover(); count > 0 {
				t.Fatal("the leader has handed over: ", why)
			}
			syncs, _ := l.Fitness()
			return min(syncs[l.name], syncs[g.others(l)[0].name], syncs[g.others(l)[1].name]) >= least
		})
	}
	putUntilAllReport(time.Nanosecond)
	for _, m := range append(g.others(l), l) {
		m.logs.InjectFault(slowDisk{3 * succession.SlowSync}.Write)
	}
	putUntilAllReport(succession.SlowSync)
	l.awaitLook()
	putUntilAllReport(succession.SlowSync)
}

// said is what another member has told this one, as a leader, of how well it could lead.
func (m *member) said(other *member) link.Readiness {
	if now := m.watcher.room.now.Load(); now != nil {
		if n := now.others[other.name]; n.isHeard() {
			return n.Readiness
		}
	}
	return link.Readiness(255)
}

// awaitLook waits until a member has judged what it knows now.
func (m *member) awaitLook() {
	for range 2 {
		before := m.watcher.room.now.Load()
		wait.Until(m.g.t, m.name+" looks again", func() bool { return m.watcher.room.now.Load() != before })
	}
}

// TestHandOver: a leader that clients cannot reach gives leadership to a member that they can
// reach, and keeps it while there is none.
func TestHandOver(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	first := g.leader()
	deaf, fit := g.others(first)[0], g.others(first)[1]
	deaf.ReportRefusal("deaf as well")
	wait.Until(t, "the leader knows who is deaf", func() bool { return first.said(deaf) == link.Refusing && first.said(fit) == link.Ready })
	first.ReportRefusal("the reason")
	wait.Until(t, "the first one gives leadership to the one that clients can reach, and says why", func() bool {
		why, count := first.LastHandover()
		return count == 1 && strings.HasSuffix(why, ": the reason") && g.leader() == fit
	})
	if _, count := deaf.LastHandover(); count != 0 {
		t.Error("leadership went to the deaf one first")
	}
	wait.Until(t, "the new leader knows that the others are deaf", func() bool { return fit.said(first) == link.Refusing && fit.said(deaf) == link.Refusing })
	fit.ReportRefusal("all are deaf")
	fit.awaitLook()
	if _, count := fit.LastHandover(); count != 0 {
		t.Error("leadership goes round while clients can reach nobody")
	}
}

// TestLeadershipDoesNotBounce: a member that has just handed over gets no leadership from
// one that clients cannot reach either: the clients that were too many follow the leader.
func TestLeadershipDoesNotBounce(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 2, nil)
	first := g.leader()
	second := g.others(first)[0]
	wait.Until(t, "the leader has heard of the other one", func() bool { return first.said(second) == link.Ready })
	first.ReportRefusal("too many clients")
	wait.Until(t, "the second one leads", func() bool { return g.leader() == second })
	first.ReportRefusal("")
	wait.Until(t, "the first one is known to rest", func() bool { return second.said(first) == link.Resting })
	second.ReportRefusal("too many clients")
	second.awaitLook()
	if _, count := second.LastHandover(); count != 0 {
		t.Error("leadership came back at once")
	}
}
