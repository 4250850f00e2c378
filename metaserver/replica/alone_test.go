package replica

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/metaserver/table/tabletest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func newWitness() *readonly.Witness {
	return readonly.OpenWitness("", func(string) (bool, string) { return true, "" })
}

// newMirror starts the voters of one machine. All have applied the key "a" with the value "old".
func newMirror(t *testing.T, voters int) *group {
	witness := newWitness()
	g := newGroupInEveryTier(t, voters, func(cfg *Config) { cfg.Witness = witness })
	g.put("a", "old")
	g.checkSameState()
	return g
}

const readRefused = "(refused)"

// expectAlone reads the key "a" without a leader.
func (m *member) expectAlone(want string) error {
	got := readRefused
	v, err := m.ViewAlone()
	if err == nil {
		defer v.Close()
		got, err = readKey(v, "a")
	}
	if got != want {
		return fmt.Errorf("%s reads %q (%v), want %q", m.name, got, err, want)
	}
	return nil
}

// proposeUntilStored has the leader m propose a value for "a", and returns when the log of at has it.
func (m *member) proposeUntilStored(value string, at *member) {
	before, _ := at.logs.LastIndex()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	r := m.Replica
	go func() { _, _ = r.Propose(ctx, putCommand("a", value)) }()
	wait.Until(m.g.t, "the entry is stored", func() bool {
		last, _ := at.logs.LastIndex()
		return last > before
	})
}

// keepCopy copies a part of the folder of a stopped member. The result puts the copy back.
func (m *member) keepCopy(part string) (rollBack func()) {
	t, dir := m.g.t, filepath.Join(m.dir, part)
	old := filepath.Join(t.TempDir(), "old")
	mustSucceed(t, os.CopyFS(old, os.DirFS(dir)))
	return func() {
		mustSucceed(t, os.RemoveAll(dir))
		mustSucceed(t, os.Rename(old, dir))
	}
}

func mustSucceed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Each of aloneScenarios returns an error if a read is stale, which happens without its rule. It calls mutate for the
// member that applies the rule.
var aloneScenarios = []struct {
	name string
	rule rule
	run  func(t *testing.T, mutate func(*member)) error
}{
	{"one of three voters misses a write", inEveryQuorum, func(t *testing.T, mutate func(*member)) error {
		g := newMirror(t, 3)
		mutate(g.members[2])
		g.isolate(g.members[2])
		g.put("a", "new")
		return g.members[2].expectAlone(readRefused)
	}},
	{"the table lacks an acknowledged write", wholeLog, func(t *testing.T, mutate func(*member)) error {
		g := newMirror(t, 2)
		follower := g.members[1]
		follower.kill()
		rollBack := follower.keepCopy(stateFolder)
		follower.start()
		g.put("a", "new")
		g.close()
		rollBack()
		follower.start()
		mutate(follower)
		return follower.expectAlone("new")
	}},
	{"the survivor is an older copy", witnessed, func(t *testing.T, mutate func(*member)) error {
		g := newMirror(t, 2)
		leader, follower := g.members[0], g.members[1]
		follower.kill()
		rollBack := follower.keepCopy("")
		follower.start()
		version := g.put("a", "new")
		leader.cfg.Witness.Note(readonly.Position{Generation: version.Generation, Index: leader.Status().AppliedIndex})
		g.close()
		rollBack()
		follower.start()
		mutate(follower)
		return follower.expectAlone(readRefused)
	}},
	{"the survivor was removed and does not know it", changeNotedFirst, func(t *testing.T, mutate func(*member)) error {
		g := newMirror(t, 2)
		leader, follower := g.members[0], g.members[1]
		mutate(leader)
		g.isolate(follower)
		mustSucceed(t, leader.RemoveMember(testContext(t), follower.name))
		g.put("a", "new")
		return follower.expectAlone(readRefused)
	}},
	{"the follower shows an entry before the leader applies it", shownStays, func(t *testing.T, mutate func(*member)) error {
		g := newMirror(t, 2)
		leader, follower := g.members[0], g.members[1]
		mutate(leader)
		released := make(chan func(), 1)
		follower.logs.InjectFault(func() error {
			if len(released) == 0 {
				released <- g.net.holdAnswers(leader.name, follower)
			}
			return nil
		})
		leader.proposeUntilStored("new", follower)
		defer func() { (<-released)() }()
		mustSucceed(t, follower.expectAlone("new"))
		if got, err := leader.get(testContext(t), pb.Level_LEVEL_LINEARIZABLE, "a"); err == nil && got != "new" {
			return fmt.Errorf("after the follower has shown the new value, the leader reads %q", got)
		}
		return nil
	}},
}

func TestNoReadWithoutALeaderIsStale(t *testing.T) {
	t.Parallel()
	for _, s := range aloneScenarios {
		t.Run(s.name, func(t *testing.T) { mustSucceed(t, s.run(t, func(*member) {})) })
	}
}

func TestAnUncommittedEntryThatWasShownStays(t *testing.T) {
	t.Parallel()
	g := newMirror(t, 2)
	leader, follower := g.members[0], g.members[1]
	g.isolate(follower)
	mustSucceed(t, follower.expectAlone("old"))
	mustSucceed(t, leader.expectAlone("old"))
	leader.proposeUntilStored("new", leader)
	mustSucceed(t, leader.expectAlone("new"))
	mustSucceed(t, follower.expectAlone(readRefused))

	// The member that lacks the entry gets the first chance to lead.
	leader.kill()
	g.net.heal()
	leader.start()
	term := leader.logs.Term()
	follower.beginElection()
	wait.Until(t, "the former leader is asked for its vote", func() bool { return leader.logs.Term() > term })
	leader.beginElection()
	if got := g.read("a"); got != "new" {
		t.Errorf("after the election, the value is %q", got)
	}
}

func TestAReadOnlyReplicaReplaysInMemory(t *testing.T) {
	t.Parallel()
	for _, inSegments := range []bool{false, true} {
		isReadOnly := false
		g := newGroup(t, 1, func(cfg *Config) { cfg.Witness, cfg.LogInSegments, cfg.ReadOnly = newWitness(), inSegments, isReadOnly })
		m := g.members[0]
		g.put("a", "old")
		mustSucceed(t, m.Snapshot())
		m.kill()
		rollBack := m.keepCopy(stateFolder)
		m.start()
		g.put("a", "new")
		m.kill()
		rollBack()

		before := describeFiles(t, m.dir)
		isReadOnly = true
		m.start()
		mustSucceed(t, m.expectAlone("new"))
		if _, err := m.Propose(testContext(t), putCommand("a", "newer")); protocol.KindOf(err) != protocol.NotLeader {
			t.Errorf("a write: %v", err)
		}
		m.stop()
		if after := describeFiles(t, m.dir); !maps.Equal(before, after) {
			t.Errorf("the files were\n%v\nand are\n%v", before, after)
		}
	}
}

func TestAnUnreadableLogServesNoReads(t *testing.T) {
	t.Parallel()
	isReadOnly := false
	g := newGroup(t, 1, func(cfg *Config) { cfg.Witness, cfg.LogInSegments, cfg.ReadOnly = newWitness(), true, isReadOnly })
	m := g.members[0]
	g.put("a", "old")
	mustSucceed(t, m.Snapshot())
	m.kill()
	rollBack := m.keepCopy(stateFolder)
	m.start()
	g.put("a", "new")
	m.kill()
	rollBack()
	isReadOnly = true
	m.start()
	mustSucceed(t, m.expectAlone("new"))

	files, err := filepath.Glob(filepath.Join(m.dir, logFolder, "*.log"))
	mustSucceed(t, err)
	for _, file := range files {
		mustSucceed(t, os.Truncate(file, 0))
	}
	mustSucceed(t, m.expectAlone(readRefused))
}

func TestAFailedReplayIsRetried(t *testing.T) {
	t.Parallel()
	follower := newMirror(t, 2).members[1]
	mustSucceed(t, follower.expectAlone("old"))
	// This is what remains if a snapshot compacts the log during a replay.
	follower.replayed.result, follower.replayed.err = nil, raft.ErrLogNotFound
	mustSucceed(t, follower.expectAlone("old"))
}

func describeFiles(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	mustSucceed(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			files[path] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	}))
	return files
}

func TestAnOverlayReadsLikeATable(t *testing.T) {
	random := chance.New(t)
	key := func() string { return strconv.Itoa(random.IntN(30)) }
	for range 200 {
		twin := table.NewMemory()
		for range random.IntN(20) {
			tabletest.Write(t, twin, tabletest.Set(key(), "base"))
		}
		o := newOverlay(twin.View())
		for i := range 20 {
			change := tabletest.Set(key(), strconv.Itoa(i))
			if random.IntN(2) == 0 {
				change = tabletest.Delete(key())
			}
			tabletest.Write(t, twin, change)
			tabletest.Write(t, o, change)
			lower, upper := key(), []string{"", key()}[i%2]
			want := tabletest.Rows(t, twin, lower, upper)
			if got := tabletest.Rows(t, o.View(), lower, upper); !slices.Equal(got, want) {
				t.Fatalf("from %q to %q: %q, want %q", lower, upper, got, want)
			}
			calls := 0
			mustSucceed(t, o.Scan([]byte(lower), []byte(upper), func(_, _ []byte) bool {
				calls++
				return calls < 2
			}))
			value, found, _ := o.Get([]byte(lower))
			wanted, exists, _ := twin.Get([]byte(lower))
			if calls != min(2, len(want)) || found != exists || !slices.Equal(value, wanted) {
				t.Fatalf("at %q: %d calls for %q; the value is %q, want %q", lower, calls, want, value, wanted)
			}
		}
	}
}
