package replica

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestLeaderIsKilledAndComesBack(t *testing.T) {
	t.Parallel()
	g := newGroupInEveryTier(t, 3, electsByItself)
	for i := range 20 {
		g.put(fmt.Sprintf("key-%d", i), "before")
	}
	old := g.leader()
	old.kill()
	for i := range 20 {
		g.put(fmt.Sprintf("key-%d", i), "after")
	}
	if got := g.read("key-7"); got != "after" {
		t.Fatalf("read %q", got)
	}
	old.start()
	g.put("last", "one")
	g.checkSameState()
}

func TestEveryoneStopsAndStarts(t *testing.T) {
	t.Parallel()
	g := newGroupInEveryTier(t, 3, electsByItself)
	for i := range 50 {
		g.put(fmt.Sprintf("key-%d", i), "value")
	}
	g.checkSameState()
	before := g.leader().Status()
	for _, m := range g.members {
		m.stop()
	}
	for _, m := range g.members {
		m.start()
	}
	if after := g.leader().Status(); after.Version != before.Version || len(after.Members) != 3 {
		t.Fatalf("version %s became %s, members %v", before.Version, after.Version, after.Members)
	}
	g.put("another", "value")
	g.checkSameState()
}

// A follower has missed more entries than the log still has, so it gets a snapshot while
// the group goes on working. So does a new member. The log keeps enough entries after a
// snapshot that a slow machine can continue from there: before it has installed one
// snapshot, the next may be made and older entries deleted.
func TestSnapshotIsInstalledWhileServing(t *testing.T) {
	t.Parallel()
	const trailing = 60
	g := newGroupInEveryTier(t, 3, func(cfg *Config) { cfg.SnapshotThreshold, cfg.TrailingLogs = 20, trailing })
	behind := g.others(g.leader())[0]
	behind.kill()
	stop, done := make(chan struct{}), make(chan struct{})
	side := g.members[0]
	go func() {
		defer close(done)
		// A member that does not lead refuses at once. Without a pause, this loop would
		// take a processor from the others.
		tick := time.NewTicker(2 * time.Millisecond)
		defer tick.Stop()
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-tick.C:
				_, _ = side.currentReplica().Propose(context.Background(), putCommand(fmt.Sprintf("side-%d", i), "value"))
			}
		}
	}()
	for i := range 100 {
		g.put(fmt.Sprintf("key-%d", i), strings.Repeat("v", 1000))
	}
	wait.Until(t, "a snapshot, and a log that begins far above what it has", func() bool { return g.leader().Status().Snapshot.Index > trailing+50 })
	behind.start()
	fresh := g.newMember("fresh")
	fresh.start()
	g.addVoter(fresh)
	for _, m := range []*member{behind, fresh} {
		wait.Until(t, m.name+" has a snapshot of the leader's", func() bool { return m.Status().Snapshot.Index > 0 })
	}
	close(stop)
	<-done
	g.checkSameState()
	if got := len(g.leader().Status().Members); got != 4 {
		t.Fatalf("%d members", got)
	}
	behind.kill()
	behind.start()
	fresh.kill()
	fresh.start()
	g.put("last", "value")
	g.checkSameState()
}

// A view keeps showing the state at its time, even when a restore replaces the state.
func TestViewOutlivesARestore(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, func(cfg *Config) { cfg.TrailingLogs = 1 })
	g.put("key", "old")
	behind := g.others(g.leader())[0]
	var view state.View
	wait.Until(t, "the follower has the key", func() bool {
		got, err := behind.get(testContext(t), pb.Level_LEVEL_STALE, "key")
		return err == nil && got == "old"
	})
	view, err := behind.View(testContext(t), pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		t.Fatal(err)
	}
	g.isolate(behind)
	g.put("key", "new")
	for range 200 {
		g.put("other", "value")
	}
	wait.Until(t, "the leader takes a snapshot", func() bool { return g.leader().Snapshot() == nil })
	g.net.heal()
	wait.Until(t, "the follower has the new value", func() bool {
		got, err := behind.get(testContext(t), pb.Level_LEVEL_STALE, "key")
		return err == nil && got == "new"
	})
	if got, err := readKey(view, "key"); err != nil || got != "old" {
		t.Fatalf("the moment has become %q, %v", got, err)
	}
	if err := view.Close(); err != nil {
		t.Fatal(err)
	}
	g.checkSameState()
}

func TestMembersComeAndGo(t *testing.T) {
	t.Parallel()
	told := make(chan string, 3)
	g := newGroup(t, 3, func(cfg *Config) {
		id := cfg.ID
		if id == "m1" {
			electsByItself(cfg) // a member that has missed its removal asks when it misses its leader
		}
		cfg.OnRemoved = func() { told <- id }
	})
	l, gone := g.members[0], g.members[1]
	wait.Until(t, "the configuration is applied", func() bool { return len(l.Status().Members) == 3 })
	for what, c := range map[string]struct {
		id, address string
		want        protocol.Kind
	}{
		"a member again":                {gone.name, gone.address, 0},
		"a member at another address":   {gone.name, "127.0.0.1:1", protocol.Unavailable},
		"another member at its address": {"impostor", gone.address, protocol.InvalidArgument},
	} {
		if err := l.AddMember(testContext(t), c.id, c.address); protocol.KindOf(err) != c.want {
			t.Fatalf("%s: %v", what, err)
		}
	}
	if err := gone.AddMember(testContext(t), "impostor", gone.address); protocol.KindOf(err) != protocol.NotLeader {
		t.Fatalf("a follower is asked to add a member: %v", err)
	}
	g.isolate(gone) // raft may or may not send the removal; this way it never arrives
	wait.Until(t, "the member is removed", func() bool { return g.leader().RemoveMember(testContext(t), gone.name) == nil })
	g.net.heal()
	select {
	case who := <-told:
		if who != gone.name {
			t.Fatalf("%s was told", who)
		}
	case <-time.After(waitTimeout):
		t.Fatal("the member was not told")
	}
	wait.Until(t, "removing it again is no error", func() bool { return g.leader().RemoveMember(testContext(t), gone.name) == nil })
	gone.kill()
	wait.Until(t, "the leader refuses to remove itself, and is none any more", func() bool {
		l := g.leader()
		return protocol.KindOf(l.RemoveMember(testContext(t), l.name)) == protocol.NotLeader
	})
	g.put("key", "value")
	g.checkSameState()
}

// A change of the group that only the leader's log has is not done yet. A repeated request
// must not be answered as if it were, because another leader may not have the change.
func TestAChangeIsNoneUntilCommitted(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g := newGroup(t, 3, func(cfg *Config) {
		cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaderLeaseTimeout = 2*time.Second, 2*time.Second, 2*time.Second
	})
	l := g.leader()
	gone := g.others(l)[0]
	g.isolate(l)
	first := make(chan error, 1)
	go func() { first <- l.RemoveMember(testContext(t), gone.name) }()
	wait.Until(t, "the leader's log has the change", func() bool { return len(l.servers()) == 2 || !l.lead.now.Load().Leader })
	if err := l.RemoveMember(testContext(t), gone.name); protocol.KindOf(err) != protocol.UnknownOutcome && protocol.KindOf(err) != protocol.NotLeader {
		t.Errorf("removed twice: %v", err)
	}
	if err := <-first; err == nil {
		t.Error("a leader that reaches nobody has removed a member")
	}
	g.put("key", "value")
	g.net.heal()
	wait.Until(t, "the member is one still", func() bool { return len(g.leader().servers()) == 3 })
	g.checkSameState()
}

// No member begins an election by itself. So the new leader was asked to take over by the
// old one.
func TestCloseHandsLeadershipOn(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	old := g.leader()
	term := old.Status().Term
	old.stop()
	l := g.leader()
	if l == old || l.Status().Term != term+1 {
		t.Fatalf("after term %d, %s leads in term %d", term, l.name, l.Status().Term)
	}
	if _, err := old.Propose(testContext(t), putCommand("key", "value")); protocol.KindOf(err) != protocol.Unavailable {
		t.Fatalf("a closed replica proposes: %v", err)
	}
	if _, err := old.View(testContext(t), pb.Level_LEVEL_STALE, protocol.Version{}); protocol.KindOf(err) != protocol.Unavailable {
		t.Fatalf("a closed replica reads: %v", err)
	}
	if err := old.Close(testContext(t)); err != nil {
		t.Fatal(err)
	}
	for range old.Leadership() {
	}
}

func TestLeadershipIsToldAfterTheTermsOwnEntry(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, nil)
	m := g.members[0]
	var got Leadership
	for got = range m.Leadership() {
		if got.Leader {
			break
		}
	}
	if want := (Leadership{Leader: true, Term: m.Status().Term}); got != want {
		t.Fatalf("%+v, not %+v", got, want)
	}
}

func TestBootstrapIsRepeatable(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, electsByItself)
	m := g.members[0]
	if err := m.Bootstrap(testContext(t), g.cluster, &record.Settings{Redundancy: 3, Quorum: 2}); err != nil {
		t.Fatal(err)
	}
	if err := m.Bootstrap(testContext(t), protocol.ID{1}, nil); protocol.KindOf(err) != protocol.WrongCluster {
		t.Fatalf("another cluster: %v", err)
	}
	m.stop()
	m.start()
	if err := m.Bootstrap(testContext(t), g.cluster, nil); err != nil {
		t.Fatal(err)
	}
}

// A deposed leader has entries that nobody else has, and its log is longer than the others'
// snapshot. It installs the snapshot, drops those entries, and goes on.
func TestALongerLogOfAnotherHistoryIsGivenUp(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, func(cfg *Config) {
		cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaderLeaseTimeout = time.Second, time.Second, time.Second
		cfg.TrailingLogs = 1
	})
	g.put("key", "before")
	g.checkSameState()
	old := g.leader()
	g.isolate(old)
	var lost sync.WaitGroup
	end, _ := old.logs.LastIndex()
	for i := range MaxInFlight {
		lost.Go(func() { _, _ = old.Propose(testContext(t), putCommand("key", "lost")) })
		wait.Until(t, "the entry is in its log", func() bool {
			last, _ := old.logs.LastIndex()
			return last > end+uint64(i) || old.raftNode().State() != raft.Leader
		})
	}
	lost.Wait()
	last, _ := old.logs.LastIndex()
	g.put("key", "after")
	for {
		l := g.leader()
		wait.Until(t, "a snapshot", func() bool { return l.Snapshot() == nil && l.Status().Snapshot.Index > end })
		if s := l.Status(); s.FirstLog > end+1 || s.LastLog > last+10 {
			t.Logf("the old log ends at %d, the snapshot at %d, the log begins at %d", last, s.Snapshot.Index, s.FirstLog)
			break
		}
		g.put("key", "after")
	}
	g.net.heal()
	wait.Until(t, "the old leader has the new value", func() bool {
		got, err := old.get(testContext(t), pb.Level_LEVEL_STALE, "key")
		return err == nil && got == "after"
	})
	g.put("key", "last")
	g.checkSameState()
}
