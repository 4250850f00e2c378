package replica

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/replica/catchup"
	"github.com/ashlar/ashlar/protocol"
)

// valve counts the bytes of the large writes that members send, and holds them back above a limit.
type valve struct {
	passed, limit atomic.Int64
	// breaks makes a write that is held back fail.
	breaks atomic.Bool
}

func (v *valve) configure(cfg *Config) {
	cfg.TrailingLogs, cfg.CacheBytes, cfg.DialTimeout = 1, 4<<20, waitTimeout
	dial := cfg.dial
	cfg.dial = func(ctx context.Context, address string) (net.Conn, error) {
		c, err := dial(ctx, address)
		return valvedConn{c, v}, err
	}
}

func (v *valve) awaitLimit(t *testing.T) {
	wait.Until(t, "the transfer has reached its limit", func() bool { return v.passed.Load() >= v.limit.Load() })
}

type valvedConn struct {
	net.Conn
	*valve
}

func (c valvedConn) Write(p []byte) (int, error) {
	if len(p) > 1000 && c.limit.Load() > 0 {
		wait.For(func() bool { return c.passed.Load() < c.limit.Load() || c.breaks.Load() })
		if c.passed.Load() >= c.limit.Load() {
			return 0, errCut
		}
		c.passed.Add(int64(len(p)))
	}
	return c.Conn.Write(p)
}

const objectSize = 3000

// fill stores so many objects of random content, and returns their names.
func (g *group) fill(objects int) (names []string) {
	var puts sync.WaitGroup
	for i := range objects {
		names = append(names, fmt.Sprintf("object-%05d", i))
		puts.Go(func() { g.put(fmt.Sprintf("object-%05d", i), string(securerandom.Bytes(objectSize))) })
		if i%200 == 199 {
			puts.Wait()
		}
	}
	puts.Wait()
	return names
}

// writeAndSnapshot makes raft want to delete entries.
func (g *group) writeAndSnapshot() {
	for i := range 100 {
		g.put("key", fmt.Sprint(i))
	}
	if err := g.leader().Snapshot(); err != nil {
		g.t.Fatal(err)
	}
}

// beginJoin makes a new member a non-voter, without waiting until it has caught up.
func (g *group) beginJoin(t *testing.T, name string) *member {
	m := g.newMember(name)
	m.start()
	check(t, m.SetCluster(g.cluster))
	check(t, g.leader().raftNode().AddNonvoter(raft.ServerID(name), raft.ServerAddress(m.address), 0, 0).Error())
	return m
}

func (g *group) awaitProgress(what string, is func(catchup.Progress) bool) {
	g.t.Helper()
	wait.Until(g.t, what, func() bool { return slices.ContainsFunc(g.leader().CatchingUp(), is) })
}

func TestTheLogOutlastsATransfer(t *testing.T) {
	t.Parallel()
	var v valve
	g := newGroup(t, 1, v.configure)
	l := g.leader()
	g.fill(400)
	g.writeAndSnapshot()
	sent := l.Status().Snapshot
	v.limit.Store(sent.Size / 2)
	m := g.beginJoin(t, "m1")
	v.awaitLimit(t)
	g.writeAndSnapshot()
	g.writeAndSnapshot()
	g.awaitProgress("half of the snapshot is sent", func(p catchup.Progress) bool {
		return p.ID == "m1" && p.Snapshots == 1 && p.Unsent > 0 && p.Unsent < p.Size*2/3 && p.Entries >= 200
	})
	v.limit.Store(math.MaxInt64)
	g.checkSameState()
	if got := m.Status().Snapshot.Index; got != sent.Index {
		t.Errorf("it has the snapshot of entry %d, not the first one of entry %d", got, sent.Index)
	}
	wait.Until(t, "the member is no longer reported, and the log is short again", func() bool {
		return len(l.CatchingUp()) == 0 && l.Snapshot() == nil && l.Status().FirstLog == l.Status().LastLog
	})
}

func TestAShortAbsenceNeedsNoSnapshot(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	g := newGroup(t, 3, func(cfg *Config) { cfg.TrailingLogs = 1 })
	g.fill(smallSnapshot/objectSize + 1)
	g.checkSameState()
	for _, absent := range []*member{g.members[2], g.leader()} {
		had := absent.Status().Snapshot
		wasLeader := absent == g.leader()
		absent.kill()
		if wasLeader {
			others := slices.DeleteFunc(slices.Clone(g.members), func(m *member) bool { return m == absent })
			wait.Until(t, "another member leads", func() bool {
				// On a busy machine, the other one can win the election.
				if others[0].raftNode().State() == raft.Leader || others[1].raftNode().State() == raft.Leader {
					return true
				}
				others[0].makeCandidate(others[1])
				return false
			})
		}
		g.writeAndSnapshot()
		g.writeAndSnapshot()
		absent.start()
		g.checkSameState()
		if got := absent.Status().Snapshot; got != had {
			t.Errorf("%s has got the snapshot %+v", absent.name, got)
		}
	}
}

func TestTheLogStaysWithinItsShare(t *testing.T) {
	tier.Need(t, tier.Full)
	forBothLogs(t, func(t *testing.T, inSegments bool) {
		const disk = smallSnapshot * logShare
		g := newGroup(t, 3, func(cfg *Config) {
			cfg.LogInSegments = inSegments
			cfg.space = func(string) (space, error) { return space{total: disk, free: disk}, nil }
		})
		absent := g.members[2]
		absent.kill()
		needed := g.leader().Status().LastLog
		g.fill(disk / logShare * 3 / 2 / objectSize)
		wait.Until(t, "the leader gives the entries up", func() bool {
			g.writeAndSnapshot()
			return g.leader().Status().FirstLog > needed+1
		})
		absent.start()
		g.checkSameState()
	})
}

func TestABrokenTransferIsResumed(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	var v valve
	keys := map[string]*atrest.Key{"m0": atrest.NewKey(), "m1": atrest.NewKey()}
	g := newGroup(t, 1, func(cfg *Config) {
		v.configure(cfg)
		cfg.Key = keys[cfg.ID]
	})
	l := g.leader()
	g.fill(3000)
	// Tables that are being compacted would be new in the second snapshot.
	l.stop()
	l.start()
	g.writeAndSnapshot()
	size := l.Status().Snapshot.Size
	v.limit.Store(size * 4 / 5)
	v.breaks.Store(true)
	m := g.beginJoin(t, "m1")
	v.awaitLimit(t)
	var kept uint64
	wait.Until(t, "the member has kept a third", func() bool {
		_, kept, _ = m.snapshots.ListKept()
		return int64(kept) > size/3
	})
	m.kill()
	g.writeAndSnapshot()
	v.passed.Store(0)
	v.limit.Store(math.MaxInt64)
	m.start()
	g.checkSameState()
	if again := v.passed.Load(); again > l.Status().Snapshot.Size-size/3 {
		t.Errorf("%d of %d bytes were sent after %d were kept", again, size, kept)
	}
	wait.Until(t, "the kept tables are deleted", func() bool {
		g.put("key", "value")
		_, kept, _ = m.snapshots.ListKept()
		return kept == 0
	})
}

func TestASnapshotThatDoesNotFitIsNotSent(t *testing.T) {
	t.Parallel()
	var v valve
	var free atomic.Uint64
	g := newGroup(t, 1, func(cfg *Config) {
		v.configure(cfg)
		if cfg.ID == "m1" {
			cfg.space = func(string) (space, error) { return space{total: 2 << 20, free: free.Load()}, nil }
		}
	})
	l := g.leader()
	g.fill(300)
	g.writeAndSnapshot()
	size := uint64(l.Status().Snapshot.Size)
	free.Store(size)
	v.limit.Store(math.MaxInt64)
	g.beginJoin(t, "m1")
	g.awaitProgress("the leader knows why", func(p catchup.Progress) bool { return protocol.KindOf(p.Failure) == protocol.Full })
	if v.passed.Load() > 0 {
		t.Errorf("%d bytes were sent", v.passed.Load())
	}
	free.Store(size * 5 / 4)
	g.checkSameState()
	wait.Until(t, "the leader warns", func() bool { return strings.Contains(l.TightRoom()["m1"], "the metadata has") })
	free.Store(size * 2)
	wait.Until(t, "the warning ends", func() bool { return len(l.TightRoom()) == 0 })
}

// measureTables returns the bytes of a member's table files, and counts hard links once.
func (m *member) measureTables() (size int64) {
	seen := map[string]bool{}
	_ = filepath.WalkDir(m.dir, func(path string, e fs.DirEntry, _ error) error {
		if info, err := os.Stat(path); err == nil && filepath.Ext(path) == ".sst" && !seen[e.Name()] {
			seen[e.Name()] = true
			size += info.Size()
		}
		return nil
	})
	return size
}

func TestSpaceReturnsAfterALargeDelete(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	const objects = 6000
	g := newGroup(t, 2, func(cfg *Config) { cfg.CacheBytes = 4 << 20 })
	names := g.fill(objects)
	g.checkSameState()
	for _, m := range g.members {
		check(t, m.Snapshot())
		check(t, m.Snapshot())
		if size := m.measureTables(); size < objects*objectSize*3/4 {
			t.Fatalf("%s has only %d bytes of tables", m.name, size)
		}
	}
	for page := range slices.Chunk(names, 100) {
		r, err := g.leader().Propose(testContext(t), deleteCommand(page[10:]...))
		if err != nil || r.GetKind() != 0 {
			t.Fatal(r, err)
		}
	}
	// If a compaction falls between the deletes, the later ones can be too few for another, or for a new snapshot.
	const kept, slack = objects / 10 * objectSize, 2 * leastPinned
	for _, m := range g.members {
		if !wait.For(func() bool { return m.measureTables() < kept+slack }) {
			t.Fatalf("%s still has %d bytes of tables, and its snapshot has %d", m.name, m.measureTables(), m.Status().Snapshot.Size)
		}
	}
}

func TestALongLogLeavesWithoutFurtherWrites(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, func(cfg *Config) { cfg.LogInSegments, cfg.smallLog = false, 100<<10 })
	for i := range 3 * thriftyLogs { // one at a time, so that each is an entry
		g.put(fmt.Sprint(i), string(securerandom.Bytes(objectSize)))
	}
	wait.Until(t, "the log is shortened", func() bool { return g.leader().Status().FirstLog > 1 })
}
