package schedule_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/schedule/gc"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// TestFullNodesEndTheGrace: a deleted block stays for its grace time, in case a client
// stores it again. On a node that is full it is deleted earlier.
func TestFullNodesEndTheGrace(t *testing.T) {
	b := newBed(t, 4, func(s *record.Settings) { s.GraceMs = 600_000 })
	b.commitBlock("a", 1, 2, 3)
	b.commitBlock("b", 2, 3, 4)
	b.commitBlock("kept", 1, 2, 3)
	b.deleteObject("a")
	b.deleteObject("b")
	if p := b.plan(b.observe()); len(p.Commands) != 0 {
		t.Fatalf("the grace is cut short:\n%s", p)
	}
	b.now, b.elapsed = b.now+5_000, b.elapsed+5_000
	obs := b.observe()
	obs.Nodes[0].Full = true
	p := b.plan(obs)
	if len(p.Commands) != 1 || string(p.Commands[0].GetCondemn().GetHashes()) != string(hashBytes("a")) {
		t.Fatalf("with node 1 full:\n%s", p)
	}
	if p.NextDueUnixMs != b.now+595_000 {
		t.Errorf("the other block is due at %d", p.NextDueUnixMs)
	}
	b.mustApply(p.Commands[0])
	obs.Nodes[0].Reachable = false
	if p := b.plan(obs); len(p.Commands) != 0 {
		t.Errorf("for a node that does not respond:\n%s", p)
	}
}

// TestGarbageGoesBeforeANodeIsFull: nodes 1 to 3 each have 60 bytes of garbage, and node 4 has none.
func TestGarbageGoesBeforeANodeIsFull(t *testing.T) {
	const usual, longer = gc.DefaultGrace, 48 * time.Hour
	isCondemn := func(c *record.Command) bool { return c.GetCondemn() != nil }
	for _, c := range []struct {
		name   string
		grace  time.Duration
		change func(*schedule.Observation)
		goes   bool
	}{
		{"little room", usual, func(o *schedule.Observation) { o.Nodes[0].Filling, o.Nodes[0].Room = true, 100 }, true},
		{"enough room", usual, func(o *schedule.Observation) { o.Nodes[0].Filling, o.Nodes[0].Room = true, 240 }, false},
		{"nobody writes", usual, func(o *schedule.Observation) { o.Nodes[0].Room = 100 }, false},
		{"another node", usual, func(o *schedule.Observation) { o.Nodes[3].Filling = true }, false},
		{"no room for metadata", usual, func(o *schedule.Observation) { o.MetadataFull = true }, true},
		{"a longer grace", longer, func(o *schedule.Observation) { o.Nodes[0].Filling, o.MetadataFull = true, true }, false},
		{"a longer grace on a full node", longer, func(o *schedule.Observation) { o.Nodes[0].Full = true }, false},
	} {
		b := newBed(t, 4, func(s *record.Settings) { s.GraceMs = uint64(c.grace.Milliseconds()) })
		b.commitBlock("a", 1, 2, 3)
		b.commitBlock("kept", 1, 2, 3, 4)
		b.deleteObject("a")
		obs := b.observe()
		c.change(&obs)
		p := b.plan(obs)
		wakesInTime := !c.goes || p.NextDueUnixMs == b.now+5_000
		if slices.ContainsFunc(p.Commands, isCondemn) || !wakesInTime {
			t.Errorf("%s: a read that has just begun gets no time to take its hold:\n%s", c.name, p)
		}
		obs.NowUnixMs, obs.ElapsedMs = b.now+5_000, b.elapsed+5_000
		p = b.plan(obs)
		if slices.ContainsFunc(p.Commands, isCondemn) != c.goes {
			t.Errorf("%s:\n%s", c.name, p)
		}
	}
}

func TestCrowdingGarbageWaitsForBackup(t *testing.T) {
	b := bedWithPinnedBlock(t)
	obs := b.observeWithBackups()
	obs.Nodes[0].Filling = true
	if p := b.plan(obs); p.Backup != schedule.BackupNow || !p.IsEmpty() {
		t.Errorf("need %d\n%s", p.Backup, p)
	}
}
