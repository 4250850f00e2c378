package replica

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// isPatient keeps a leader from pausing the mirror while a test looks at what waits.
func isPatient(cfg *Config) { cfg.Pace = 3 * time.Second }

// newTwoMachines returns the only voter of a group, and the member that its writes wait for. Both have the value "old" of the
// key "a".
func newTwoMachines(t *testing.T, tweak func(*Config)) (g *group, first, second *member) {
	g = newGroupInEveryTier(t, 0, tweak)
	first, second = g.newMember("m0"), g.newMember("m1")
	first.start()
	second.start()
	err := errors.Join(
		first.Bootstrap(testContext(t), g.cluster, &record.Settings{Redundancy: 2, Quorum: 1, FeatureLevel: state.MirrorLevel}),
		second.SetCluster(g.cluster), first.AddNonvoter(testContext(t), second.name, second.address))
	if err != nil {
		t.Fatal(err)
	}
	start := &record.ChangeMirror{Step: record.ChangeMirror_START, Member: second.name, Nodes: []uint32{2}}
	wait.Until(t, "writes wait for the mirror", func() bool {
		_, err := first.Propose(testContext(t), &record.Command{Body: &record.Command_ChangeMirror{ChangeMirror: start}})
		g.put("a", "old")
		return err == nil && first.progress.readMirror() == second.name
	})
	return g, first, second
}

// checkProtected fails if the first member's state waits for the second, and has an entry that the second lacks.
func checkProtected(what string, first, second *member) error {
	applied, _ := first.progress.read()
	stored, _ := second.logs.LastIndex()
	if first.progress.readMirror() != "" && stored < applied {
		return fmt.Errorf("%s at entry %d, and the mirror ends at %d", what, applied, stored)
	}
	return nil
}

// writeUnacknowledged returns when m has applied the command, without waiting for the mirror.
func (m *member) writeUnacknowledged(cmd *record.Command) *record.Result {
	m.g.t.Helper()
	result, err := m.commit(testContext(m.g.t), cmd, nil, nil)
	if err != nil || result.Kind != 0 {
		m.g.t.Fatal(result, err)
	}
	return result
}

func writeWithoutMirror(t *testing.T, mutate func(*member)) error {
	g, first, second := newTwoMachines(t, nil)
	mutate(first)
	g.net.cut(first.name, second.name)
	g.put("a", "new")
	return checkProtected("a write is acknowledged", first, second)
}

// Each of mirrorScenarios returns an error if a client learns of a write that the mirror lacks, while the log says that
// writes wait for it. That happens without its rule.
var mirrorScenarios = []struct {
	name string
	rule rule
	run  func(t *testing.T, mutate func(*member)) error
}{
	{"a write waits", resultMirrored, writeWithoutMirror},
	{"the wait ends only with an entry", pauseLogged, writeWithoutMirror},
	{"a repeated request waits", resultMirrored, func(t *testing.T, mutate func(*member)) error {
		g, first, second := newTwoMachines(t, nil)
		mutate(first)
		session := make([]byte, len(protocol.ID{}))
		session[0] = 1
		opened := first.writeUnacknowledged(&record.Command{Body: &record.Command_OpenSession{OpenSession: &record.OpenSession{Session: session}}})
		put := putCommand("a", "new")
		put.GetCommit().Call = &pb.Call{Session: session, Opened: opened.Version, Sequence: 1, LowestUnacked: 1}
		g.net.cut(first.name, second.name)
		first.writeUnacknowledged(put)
		if result, err := first.Propose(testContext(t), put); err != nil || result.Kind != 0 {
			t.Fatal(result, err)
		}
		return checkProtected("the first attempt's result is returned", first, second)
	}},
	{"a write waits after a restart", resultMirrored, func(t *testing.T, mutate func(*member)) error {
		g, first, second := newTwoMachines(t, nil)
		first.kill()
		g.net.cut(first.name, second.name)
		first.start()
		mutate(first)
		g.put("a", "new")
		return checkProtected("a write is acknowledged", first, second)
	}},
	{"a read waits", viewMirrored, func(t *testing.T, mutate func(*member)) error {
		g, first, second := newTwoMachines(t, nil)
		mutate(first)
		g.net.cut(first.name, second.name)
		first.writeUnacknowledged(putCommand("a", "new"))
		return checkProtected("a read shows "+g.read("a"), first, second)
	}},
	{"a read from a read-only disk waits", aloneMirrored, func(t *testing.T, mutate func(*member)) error {
		g, first, second := newReadOnlyFirstMachine(t)
		mutate(first)
		g.net.heal()
		first.readAlone("newest")
		return checkHasWholeLog(first, second)
	}},
}

// newReadOnlyFirstMachine returns a mirror whose first member has restarted read-only, with entries that the second lacks.
// The two are cut off from each other.
func newReadOnlyFirstMachine(t *testing.T) (g *group, first, second *member) {
	isReadOnly := false
	g, first, second = newTwoMachines(t, func(cfg *Config) { cfg.Witness, cfg.ReadOnly = newWitness(), isReadOnly })
	g.net.cut(first.name, second.name)
	first.writeUnacknowledged(putCommand("a", "new"))
	first.writeUnacknowledged(putCommand("a", "newest"))
	first.kill()
	isReadOnly = true
	first.start()
	return g, first, second
}

// readAlone is a linearizable read of the key "a" without a leader.
func (m *member) readAlone(want string) {
	t := m.g.t
	t.Helper()
	v, err := m.ViewAlone()
	mustSucceed(t, err)
	defer v.Close()
	mustSucceed(t, m.ShareWithMirror(testContext(t), v))
	if got, err := readKey(v, "a"); err != nil || got != want {
		t.Fatalf("read %q, %v; want %q", got, err, want)
	}
}

func checkHasWholeLog(first, second *member) error {
	shown, shownTerm := first.lastEntry()
	stored, storedTerm := second.lastEntry()
	if stored != shown || storedTerm != shownTerm {
		return fmt.Errorf("a read shows entry %d, and the mirror ends at %d", shown, stored)
	}
	return nil
}

func TestAReadOnlyDiskServesWithoutItsMirrorAndCompletesItLater(t *testing.T) {
	t.Parallel()
	g, first, second := newReadOnlyFirstMachine(t)
	first.readAlone("newest")
	g.net.heal()
	wait.Until(t, "the mirror has the whole log", func() bool { return checkHasWholeLog(first, second) == nil })
	if second.knowsLeader() {
		t.Error("the mirror takes the read-only member for a leader")
	}
}

func TestTheMirrorHasWhatClientsAreTold(t *testing.T) {
	for _, s := range mirrorScenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			if err := s.run(t, func(*member) {}); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestAMirrorThatLeadsDoesNotWaitForItself(t *testing.T) {
	t.Parallel()
	g, first, second := newTwoMachines(t, nil)
	wait.Until(t, "the mirror leads", func() bool {
		_ = first.Promote(testContext(t), first.Configuration(), second.name)
		_ = first.TransferLeadershipTo(testContext(t), second.name)
		return g.leader() == second
	})
	start := &record.ChangeMirror{Step: record.ChangeMirror_START, Member: second.name, Nodes: []uint32{2}}
	_, err := second.Propose(testContext(t), &record.Command{Body: &record.Command_ChangeMirror{ChangeMirror: start}})
	mustSucceed(t, err)
	g.put("a", "new")
	if second.progress.readMirror() != second.name || second.StoredBy(second.name) == 0 {
		t.Errorf("the mirror is %q, and has stored %d entries", second.progress.readMirror(), second.StoredBy(second.name))
	}
}

func TestAMirrorThatIsLateStaysOne(t *testing.T) {
	t.Parallel()
	g, first, second := newTwoMachines(t, isPatient)
	release := g.net.holdEntries(first, second)
	if got := g.read("a"); got != "old" {
		t.Errorf("a read of what the mirror has gives %q", got)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := first.Propose(ctx, putCommand("a", "late")); err == nil {
		t.Error("a write that the mirror lacks is acknowledged")
	}
	release()
	g.put("a", "new")
	if err := checkProtected("a write is acknowledged", first, second); err != nil || first.progress.readMirror() == "" {
		t.Errorf("the mirror is %q: %v", first.progress.readMirror(), err)
	}
}

func TestAFullDiskHasRoomToPauseTheMirror(t *testing.T) {
	t.Parallel()
	var isFull atomic.Bool
	g, first, second := newTwoMachines(t, func(cfg *Config) {
		cfg.space = func(dir string) (space, error) {
			switch {
			case !isFull.Load() || cfg.ID != "m0":
				return space{total: diskSize, free: diskSize}, nil
			case ballastIn(dir).exists():
				return space{total: diskSize}, nil
			}
			return space{total: diskSize, free: diskSize / 50}, nil
		}
	})
	wait.Until(t, "there is ballast", ballastIn(first.dir).exists)
	g.net.cut(first.name, second.name)
	first.writeUnacknowledged(putCommand("a", "new"))
	isFull.Store(true)
	wait.Until(t, "it sees the full disk", func() bool { return first.watcher.room.now.Load().own.Level == link.None })
	if got, err := first.get(testContext(t), pb.Level_LEVEL_LINEARIZABLE, "a"); err != nil || got != "new" {
		t.Errorf("read %q, %v", got, err)
	}
}
