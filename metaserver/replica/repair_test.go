package replica

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver/state"
)

// newCheckedGroup returns a group whose logs have checksums, and the count of its repairs.
func newCheckedGroup(t *testing.T, n int, inSegments bool) (*group, *atomic.Int32) {
	var repairs atomic.Int32
	return newGroup(t, n, func(cfg *Config) {
		cfg.LogInSegments, cfg.Checksums, cfg.OnRepair = inSegments, func() bool { return true }, func(error) { repairs.Add(1) }
		cfg.TrailingLogs = 1
	}), &repairs
}

func forBothLogs(t *testing.T, test func(t *testing.T, inSegments bool)) {
	t.Parallel()
	for name, inSegments := range map[string]bool{"database": false, "segments": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, inSegments)
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// flip changes one bit of each occurrence of text in the files that match the patterns, in place.
func (m *member) flip(t *testing.T, text string, patterns ...string) {
	t.Helper()
	found := false
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(filepath.Join(m.dir, pattern))
		for _, path := range paths {
			content, err := os.ReadFile(path)
			check(t, err)
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			check(t, err)
			for at := bytes.Index(content, []byte(text)); at >= 0; at = bytes.Index(content, []byte(text)) {
				content[at] ^= 1
				_, err = f.WriteAt(content[at:at+1], int64(at))
				check(t, err)
				found = true
			}
			check(t, f.Close())
		}
	}
	if !found {
		t.Fatalf("%q is not in %v", text, patterns)
	}
}

func (m *member) flipInLog(t *testing.T, text string) { m.flip(t, text, logFile, logFolder+"/*") }

// evictCache writes so many entries that earlier ones must be read from the disk.
func (g *group) evictCache() {
	for i := range 130 {
		g.put("filler", fmt.Sprint(i))
	}
}

func (g *group) join(name string) {
	m := g.newMember(name)
	m.start()
	g.addVoter(m)
	g.checkSameState()
}

func (m *member) checkDamaged(t *testing.T, part metadamage.Part) {
	t.Helper()
	for attempt := range 2 { // the first attempt must not hide the damage from the second
		err := m.tryStart()
		if damage := metadamage.Of(err); damage == nil || damage.Part != part {
			t.Fatalf("start %d: %v, want damage of the %s", attempt, err, part)
		}
	}
}

func TestAppliedDamageDoesNotStopTheStart(t *testing.T) {
	forBothLogs(t, func(t *testing.T, inSegments bool) {
		g, repairs := newCheckedGroup(t, 1, inSegments)
		m := g.members[0]
		for i, after := range []func(){func() { g.put("later", "entry") }, func() {}, func() { check(t, m.Snapshot()) }} {
			key := fmt.Sprint("ledger-", i)
			g.put(key, "value")
			after()
			m.stop()
			m.flipInLog(t, key)
			stopped := Config{Dir: m.dir, Cluster: g.cluster, ReadOnly: true}
			c, err := Examine(stopped, false)
			check(t, errors.Join(err, c.Damage))
			s, err := Describe(stopped)
			if err != nil || s.Index != c.Index || s.Voters() != 1 || c.Voters() != 1 {
				t.Fatalf("read-only: %+v and %+v, %v", s, c, err)
			}
			m.start()
			if g.read(key) != "value" || int(repairs.Load()) != i+1 {
				t.Fatalf("%s is %q after %d repairs", key, g.read(key), repairs.Load())
			}
		}
		g.join("m1")
	})
}

// A member that fell back to an earlier configuration could elect itself alone.
func TestADamagedConfigurationIsNotForgotten(t *testing.T) {
	forBothLogs(t, func(t *testing.T, inSegments bool) {
		g, _ := newCheckedGroup(t, 2, inSegments)
		m := g.members[0]
		g.put("key", "value")
		want := m.Status().Members
		var l raft.Log
		check(t, m.logs.GetLog(m.ConfigurationIndex(), &l))
		m.kill()
		if inSegments {
			m.flip(t, string(l.Data), logFolder+"/*")
		} else {
			m.flip(t, string(l.Data)+"\xaaExtensions", logFile)
		}
		m.start()
		if got := m.Status().Members; !slices.Equal(got, want) {
			t.Fatalf("members %v, want %v", got, want)
		}
	})
}

func TestAnUnknownConfigurationIsNotGuessed(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, func(cfg *Config) { cfg.LogInSegments = true })
	m := g.members[0]
	g.put("ledger", "value")
	m.stop()
	m.flipInLog(t, "ledger")
	m.checkDamaged(t, metadamage.Log)
}

func TestUnappliedDamageStopsTheMember(t *testing.T) {
	forBothLogs(t, func(t *testing.T, inSegments bool) {
		g, _ := newCheckedGroup(t, 1, inSegments)
		m := g.members[0]
		m.stop()
		table := filepath.Join(m.dir, stateFolder)
		older := copyTree(t, table)
		m.start()
		g.put("ledger", "value")
		m.stop()
		check(t, errors.Join(os.RemoveAll(table), os.Rename(older, table)))
		m.flipInLog(t, "ledger")
		m.checkDamaged(t, metadamage.Log)
	})
}

// Raft panics if it cannot read an entry that it must apply.
func TestUnappliedDamageDoesNotEndTheProcess(t *testing.T) {
	forBothLogs(t, func(t *testing.T, inSegments bool) {
		g, _ := newCheckedGroup(t, 2, inSegments)
		g.put("ledger", "value")
		g.put("later", "entry")
		g.close()
		for _, m := range g.members {
			m.start()
		}
		m := g.members[1]
		m.flipInLog(t, "ledger")
		g.members[0].beginElection()
		wait.Until(t, "the member has stopped", func() bool { return metadamage.Of(m.checkHealthy()) != nil })
	})
}

func TestAMemberWithoutItsVoteDoesNotStart(t *testing.T) {
	for name, c := range map[string]struct {
		part metadamage.Part
		do   func(*testing.T, *member)
	}{
		"changed": {metadamage.Vote, func(t *testing.T, m *member) { m.flip(t, "\x02m0", logFile) }},
		"emptied": {metadamage.Vote, func(t *testing.T, m *member) { check(t, os.Truncate(filepath.Join(m.dir, logFile), 0)) }},
		"deleted": {metadamage.Log, func(t *testing.T, m *member) { check(t, os.Remove(filepath.Join(m.dir, logFile))) }},
		"all deleted": {metadamage.Log, func(t *testing.T, m *member) {
			check(t, os.RemoveAll(m.dir))
			m.g.tweak = func(cfg *Config) { cfg.HasJoined = true }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			forBothLogs(t, func(t *testing.T, inSegments bool) {
				g, _ := newCheckedGroup(t, 1, inSegments)
				m := g.members[0]
				g.put("key", "value")
				check(t, m.Snapshot()) // so the table is not ahead of an empty log
				m.stop()
				c.do(t, m)
				m.checkDamaged(t, c.part)
			})
		})
	}
}

func TestALeaderCompactsPastAppliedDamage(t *testing.T) {
	forBothLogs(t, func(t *testing.T, inSegments bool) {
		g, repairs := newCheckedGroup(t, 1, inSegments)
		g.put("ledger", "value")
		g.evictCache()
		g.members[0].flipInLog(t, "ledger")
		g.join("m1")
		wait.Until(t, "the repair is reported", func() bool { return repairs.Load() > 0 })
	})
}

func TestASnapshotIsMadeAgainFromTheTable(t *testing.T) {
	t.Parallel()
	g, repairs := newCheckedGroup(t, 1, false)
	m := g.members[0]
	for i, damage := range []func(){
		func() { m.flip(t, "{", snapFolder+"/*/meta.json") },
		func() { check(t, os.RemoveAll(filepath.Join(m.dir, snapFolder))) },
	} {
		g.put("key", "value")
		check(t, m.Snapshot())
		m.stop()
		damage()
		m.start()
		if g.read("key") != "value" || int(repairs.Load()) != i+1 {
			t.Fatalf("damage %d: %d repairs", i, repairs.Load())
		}
	}
	g.put("ledger", "value")
	check(t, m.Snapshot())
	m.flip(t, "ledger", snapFolder+"/*/checkpoint/*.log")
	g.join("m1")
	wait.Until(t, "the repair is reported", func() bool { return repairs.Load() == 3 })
}

func TestADamagedTableDoesNotSpread(t *testing.T) {
	t.Parallel()
	g, _ := newCheckedGroup(t, 1, false)
	m := g.members[0]
	g.put("key", "Qx7#pLz!")
	m.stop()
	m.start() // flushes the table
	g.put("other", "value")
	check(t, m.Snapshot())
	m.flip(t, "Qx7#pLz!", stateFolder+"/*/*.sst")
	joiner := g.newMember("m1")
	joiner.start()
	check(t, joiner.SetCluster(g.cluster))
	if m.AddMember(testContext(t), joiner.name, joiner.address) == nil || joiner.Status().AppliedIndex > 0 {
		t.Fatal("the new member has taken a damaged table")
	}
	if damage := metadamage.Of(m.checkHealthy()); damage == nil || damage.Part != metadamage.Table {
		t.Fatalf("the leader says %v", m.checkHealthy())
	}
}

// Entries from before feature level 6 have no checksums.
func TestAMemberWithAnotherStateGetsNoVote(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, nil)
	m := g.members[0]
	g.put("ledger", "value")
	g.evictCache()
	m.flipInLog(t, "ledger")
	joiner := g.newMember("m1")
	joiner.start()
	check(t, joiner.SetCluster(g.cluster))
	if m.AddMember(testContext(t), joiner.name, joiner.address) == nil || suffrageOf(m.servers(), joiner.name) == raft.Voter {
		t.Fatal("the member votes")
	}
	wait.Until(t, "the member has stopped", func() bool { return errors.Is(joiner.checkHealthy(), state.ErrDiverged) })
	joiner.kill()
	wait.Until(t, "the leader has dropped the entries", func() bool { return m.Status().FirstLog != 1 })
	g.join("m2")
}

func TestAMalformedConfigurationWithoutAChecksumIsDamage(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, func(cfg *Config) { cfg.LogInSegments = false })
	m := g.members[0]
	g.put("ledger", "value")
	m.stop()
	m.flip(t, "\xa8Suffrage", logFile) // the length of a field's name
	c, err := Examine(Config{Dir: m.dir}, false)
	if err != nil || metadamage.Of(c.Damage) == nil {
		t.Fatalf("damage %v, error %v", c.Damage, err)
	}
	m.checkDamaged(t, metadamage.Log)
}

// Only Linux can compare a file with its page cache. Here a link that leads nowhere makes that comparison fail too.
func TestExamineNeedsNoDirectIO(t *testing.T) {
	t.Parallel()
	g, _ := newCheckedGroup(t, 1, true)
	m := g.members[0]
	g.put("ledger", "value")
	m.stop()
	check(t, os.Symlink("nowhere", filepath.Join(m.dir, logFolder, "foreign.log")))
	c, err := Examine(Config{Dir: m.dir}, false)
	check(t, err)
	check(t, c.Damage)
}
