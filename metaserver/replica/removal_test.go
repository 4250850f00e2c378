package replica

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// isVoterFor reports whether m is a voter in the configuration of who.
func (m *member) isVoterFor(who *member) bool {
	for _, s := range who.servers() {
		if string(s.ID) == m.name {
			return s.Suffrage == raft.Voter
		}
	}
	return false
}

// removeUncommitted makes a leader remove a member while both are cut off from the others,
// so that the removal cannot be committed. It returns the member when its log has the entry
// and the others have a new leader. That may take several tries, because raft may not send
// the entry in time.
func (g *group) removeUncommitted() (gone *member) {
	g.t.Helper()
	wait.Until(g.t, "a member's log has the entry that removes it", func() bool {
		leader := g.leader()
		gone = g.others(leader)[0]
		for _, m := range g.others(leader)[1:] {
			g.net.cut(leader.name, m.name)
			g.net.cut(gone.name, m.name)
		}
		done := make(chan error, 1)
		go func() { done <- leader.RemoveMember(testContext(g.t), gone.name) }()
		wait.Until(g.t, "the removal has come to an end", func() bool {
			if leader.isRemovedForSure(gone.name) || leader.IsRemoved(gone.name) || gone.IsRemoved(gone.name) {
				g.t.Error("an entry that is not committed has removed a member")
			}
			return len(done) > 0
		})
		if err := <-done; err == nil {
			g.t.Error("two of five have removed a member")
		}
		// Until these members have committed another entry, one of the two that are cut off
		// could still be elected and commit the removal.
		wait.Until(g.t, "the others have a leader", func() bool { return g.leader() != leader })
		g.put("key", "without the two")
		if !hasServer(gone.servers(), gone.name) {
			return true
		}
		g.net.heal()
		g.put("key", "another try")
		g.checkSameState()
		return false
	})
	return gone
}

// A leader that reaches only one of four other members removes that one. Two of five logs
// have the entry, so it is never committed, and the member still belongs to the group. If
// it were told of its removal, it would stop, and an operator might delete the data of a
// voter.
func TestAnUncommittedRemovalIsNone(t *testing.T) {
	t.Parallel()
	for name, restart := range map[string]bool{"it runs on": false, "it starts again": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			told := make(chan string, 5)
			g := newGroup(t, 5, func(cfg *Config) {
				id := cfg.ID
				cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaderLeaseTimeout = 2*time.Second, 2*time.Second, 2*time.Second
				cfg.OnRemoved = func() { told <- id }
			})
			g.put("key", "value")
			g.checkSameState()
			gone := g.removeUncommitted()
			if restart {
				gone.kill()
				gone.start()
			}
			g.net.heal()
			g.put("key", "healed")
			g.checkSameState()
			wait.Until(t, "the member is a voter still, and knows it", func() bool { return gone.isVoterFor(g.leader()) && gone.isVoterFor(gone) })
			if len(told) > 0 {
				t.Errorf("%s was told that it is removed", <-told)
			}
		})
	}
}

// A leader that was replaced does not know this at once. It may not have heard yet of a
// member that joined since then, and must not report this member as removed. So a leader
// reports a removal only after a majority has confirmed that it still leads.
func TestAReplacedLeaderTellsNobodyThatItIsRemoved(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, func(cfg *Config) {
		cfg.ReadTimeout, cfg.DialTimeout = time.Second, 4*time.Second
	})
	old := g.leader()
	others := g.others(old)
	wait.Until(t, "a leader says who is no member", func() bool { return old.isRemovedForSure("nobody") })
	// If it judged its links, it might step down and close its port.
	old.watcher.room.measuring.Lock()
	defer old.watcher.room.measuring.Unlock()
	g.isolate(old)
	wait.Until(t, "a certain other member leads", func() bool {
		if others[1].lead.now.Load().Leader {
			return true
		}
		others[0].makeCandidate(others[1]) // repeated, because others[0] may have begun an election too
		return false
	})
	fresh := g.newMember("fresh")
	fresh.start()
	if err := fresh.SetCluster(g.cluster); err != nil {
		t.Fatal(err)
	}
	if err := others[1].AddMember(testContext(t), fresh.name, fresh.address); err != nil {
		t.Fatal(err)
	}
	if !old.lead.now.Load().Leader {
		t.Fatal("the old leader knows that it is replaced: this test shows nothing")
	}
	if c, err := fresh.layer.DialTerm(testContext(t), old.name, old.address); err != nil {
		t.Errorf("a member is told by a leader that is none: %v", err)
	} else {
		_ = c.Close()
	}
}

// The newest committed configuration never goes back, in whatever order configurations are
// learned. The member also remembers that an earlier one named it.
func TestCommittedConfigurations(t *testing.T) {
	t.Parallel()
	servers := func(ids ...raft.ServerID) (out []raft.Server) {
		for _, id := range ids {
			out = append(out, raft.Server{ID: id})
		}
		return out
	}
	c := committed{self: "me"}
	if c.newest().isKnown() {
		t.Error("something is known from the beginning")
	}
	for _, step := range []struct {
		index uint64
		ids   []raft.ServerID
		at    uint64
		named bool
	}{
		{3, []raft.ServerID{"a"}, 3, false},
		{5, []raft.ServerID{"a", "me"}, 5, true},
		{4, []raft.ServerID{"a", "b"}, 5, true},
		{5, []raft.ServerID{"b"}, 5, true},
		{7, []raft.ServerID{"a"}, 7, true},
	} {
		c.learn(step.index, servers(step.ids...))
		if got := c.newest(); !got.isKnown() || got.index != step.at || got.named != step.named {
			t.Errorf("after entry %d: %+v", step.index, got)
		}
	}
	if hasServer(c.newest().servers, "me") || !hasServer(c.newest().servers, "a") {
		t.Errorf("the last configuration is %v", c.newest().servers)
	}
}

// A replica that starts knows the last committed configuration before it reaches another
// member, whether that is in its log or only in a snapshot.
func TestAStartKnowsTheCommittedConfiguration(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, func(cfg *Config) { cfg.TrailingLogs = 1 })
	g.put("key", "value")
	g.checkSameState()
	m := g.others(g.leader())[0]
	alone := func() {
		t.Helper()
		m.stop()
		g.isolate(m)
		m.start()
		if last := m.committed.newest(); len(last.servers) != 3 || !last.named || m.IsRemoved(m.name) {
			t.Errorf("%+v is known", last)
		}
		g.net.heal()
		g.checkSameState()
	}
	alone()
	for range 20 {
		g.put("key", "value")
	}
	g.checkSameState()
	if err := m.Snapshot(); err != nil {
		t.Fatal(err)
	}
	if m.Status().FirstLog <= m.committed.newest().index {
		t.Fatal("the log has the configuration still: this test shows nothing")
	}
	alone()
}

// TestAnOlderCopyIsToldToEnd: a member restarts on an older copy of its folder. The copy
// lacks log entries that the member has acknowledged, and its votes. The leader notices
// this and tells the member to end. If the member starts on its right folder again, it
// belongs to the group as before.
func TestAnOlderCopyIsToldToEnd(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	told := make(chan string, 3)
	var older string
	g := newGroup(t, 3, func(cfg *Config) {
		id := cfg.ID
		if cfg.Dir == older {
			electsByItself(cfg) // a member asks whether it must end when it misses its leader
		}
		cfg.OnRemoved = func() { told <- id }
	})
	m := g.others(g.leader())[0]
	g.put("key", "old")
	g.checkSameState()
	m.stop()
	right := m.dir
	older = copyTree(t, right)
	m.start()
	g.put("key", "new")
	g.checkSameState()
	m.stop()
	if len(told) > 0 {
		t.Fatalf("%s was told to end before there was a copy", <-told)
	}
	m.dir = older
	m.start()
	select {
	case id := <-told:
		if id != m.name {
			t.Errorf("%s was told to end", id)
		}
	case <-time.After(waitTimeout):
		t.Fatal("the copy is a member like any other")
	}
	m.stop()
	m.dir = right
	m.start()
	g.put("key", "newer")
	g.checkSameState()
	if len(told) > 0 {
		t.Errorf("%s was told to end on its own folder", <-told)
	}
}
