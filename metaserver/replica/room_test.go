package replica

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestLevel(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, c := range []struct {
		what   string
		s      space
		before link.Plenty
		want   link.Plenty
	}{
		{"a small disk", space{total: 160 * mib, free: 40 * mib}, link.Enough, link.Enough},
		{"a small disk, short", space{total: 160 * mib, free: 31 * mib}, link.Enough, link.Short},
		{"a small disk, full", space{total: 160 * mib, free: 3 * mib}, link.Enough, link.None},
		{"a large disk", space{total: 4000 * gib, free: gib}, link.Enough, link.Enough},
		{"a large disk, short", space{total: 4000 * gib, free: gib / 4}, link.Enough, link.Short},
		{"at the mark, from below", space{total: 160 * mib, free: 33 * mib}, link.Short, link.Short},
		{"above it, from below", space{total: 160 * mib, free: 40 * mib}, link.Short, link.Enough},
		{"half of the reserve is lent", space{total: 160 * mib, free: 20 * mib, lent: 16 * mib}, link.Short, link.Enough},
		{"the lent half is used", space{total: 160 * mib, free: 15 * mib, lent: 16 * mib}, link.Enough, link.Short},
		{"few inodes", space{total: gib, free: gib, inodes: 600, freeInodes: 100}, link.Enough, link.Short},
		{"no inode", space{total: gib, free: gib, inodes: 600}, link.Enough, link.None},
		{"many inodes", space{total: gib, free: gib, inodes: 1 << 20, freeInodes: 2000}, link.Enough, link.Enough},
	} {
		if got := c.s.level(c.before); got != c.want {
			t.Errorf("%s: level %d, want %d", c.what, got, c.want)
		}
	}
}

// disks sets the free space that each member of a group sees on its disk.
type disks struct{ free [3]atomic.Uint64 }

const diskSize = 100 << 20

func (d *disks) configure(t *testing.T) func(*Config) {
	for i := range d.free {
		d.free[i].Store(diskSize)
	}
	return func(cfg *Config) {
		of := &d.free[cfg.ID[1]-'0']
		cfg.space = func(string) (space, error) { return space{total: diskSize, free: of.Load()}, nil }
	}
}

func (d *disks) freeOf(m *member) *atomic.Uint64 { return &d.free[m.name[1]-'0'] }

func deleteCommand(keys ...string) *record.Command {
	q := &pb.DeleteRequest{Bucket: "bucket"}
	for _, k := range keys {
		q.Items = append(q.Items, &pb.DeleteItem{Name: k})
	}
	return &record.Command{Body: &record.Command_Delete{Delete: q}}
}

// awaitFull waits until the leader refuses new objects because the disk of this member is
// nearly full.
func (g *group) awaitFull(whose *member) {
	g.t.Helper()
	wait.Until(g.t, "new objects are refused", func() bool {
		_, err := g.leader().Propose(testContext(g.t), putCommand("new", "value"))
		return protocol.KindOf(err) == protocol.Full && strings.Contains(err.Error(), whose.name) && strings.Contains(err.Error(), "are left on the disk of")
	})
}

func (g *group) awaitRoom() {
	g.t.Helper()
	wait.Until(g.t, "new objects are taken", func() bool {
		r, err := g.leader().Propose(testContext(g.t), putCommand("new", "value"))
		return err == nil && r.Kind == 0
	})
}

func (b ballast) exists() bool {
	_, err := os.Stat(b.path)
	return err == nil
}

// TestOneMemberShortOfRoom: it does not stop a quorum that has space, but its reserve is kept once the group needs it.
func TestOneMemberShortOfRoom(t *testing.T) {
	t.Parallel()
	var d disks
	g := newGroup(t, 3, d.configure(t))
	short := g.leader()
	d.freeOf(short).Store(diskSize / 10)
	wait.Until(t, "another member leads, and warns", func() bool {
		l := g.leader()
		_, without := l.Shortage()
		if _, err := l.Propose(testContext(t), putCommand("new", "value")); protocol.KindOf(err) == protocol.Full {
			t.Fatal(err)
		}
		return l != short && without[short.name] != ""
	})
	g.checkSameState()
	g.others(g.leader())[1].kill()
	g.awaitFull(short)
	d.freeOf(short).Store(diskSize)
	g.awaitRoom()
}

// TestDeletesWhileAllDisksAreFull: followers that the group needs do not close their connections.
func TestDeletesWhileAllDisksAreFull(t *testing.T) {
	t.Parallel()
	var d disks
	g := newGroup(t, 3, d.configure(t))
	for _, m := range slices.Backward(g.members) {
		d.freeOf(m).Store(diskSize / 50)
		wait.Until(t, "the leader knows it", func() bool {
			now := g.leader().watcher.room.now.Load()
			return now != nil && (now.others[m.name].Level == link.None || now.own.Level == link.None)
		})
	}
	for _, m := range g.members {
		wait.Until(t, m.name+" knows that it is needed", func() bool { return m.watcher.room.now.Load().needed })
	}
	g.awaitFull(g.leader())
	if _, err := g.leader().Propose(testContext(t), moveCommand(movemark.MarkPrefix+"a")); err != nil {
		t.Errorf("a delete during a move from MinIO: %v", err)
	}
	for range 3 {
		for range thriftyLogs {
			if r, err := g.leader().Propose(testContext(t), deleteCommand("new")); err != nil || r.Kind != 0 {
				t.Fatal(r, err)
			}
		}
		for _, m := range g.members {
			m.awaitLook()
		}
	}
	g.checkSameState()
	d.freeOf(g.leader()).Store(0)
	if _, err := g.leader().Propose(testContext(t), deleteCommand("new")); protocol.KindOf(err) != protocol.Full {
		t.Errorf("a delete for which even the ballast makes no space: %v", err)
	}
}

// TestShortOfRoom: when the disks of most members are nearly full, the group takes no new
// objects. Reads and deletes still work.
func TestShortOfRoom(t *testing.T) {
	t.Parallel()
	var d disks
	g := newGroup(t, 3, d.configure(t))
	l := g.leader()
	d.freeOf(g.others(l)[1]).Store(diskSize / 10)
	for i, m := range append(g.others(l)[:1], l) {
		key := fmt.Sprint("old", i)
		g.put(key, "value")
		wait.Until(t, "there is ballast", ballastIn(m.dir).exists)
		d.freeOf(m).Store(diskSize / 10)
		g.awaitFull(m)
		wait.Until(t, "the operator learns why", func() bool {
			why, _ := g.leader().Shortage()
			return strings.Contains(why, m.name) && strings.Contains(why, "are left on the disk of")
		})
		if got := g.read(key); got != "value" {
			t.Fatalf("read %q", got)
		}
		wait.Until(t, "the old object is deleted", func() bool {
			r, err := g.leader().Propose(testContext(t), deleteCommand(key))
			if protocol.KindOf(err) == protocol.Full {
				t.Fatalf("a full disk refuses a delete: %v", err)
			}
			return err == nil && r.Kind == 0
		})
		d.freeOf(m).Store(diskSize)
		g.awaitRoom()
	}
	g.checkSameState()
}

// TestAFollowerWithoutRoom: a follower with a full disk closes its connections while the
// others go on. Every leader learns why. When it has space again, it catches up.
func TestAFollowerWithoutRoom(t *testing.T) {
	t.Parallel()
	var d disks
	g := newGroup(t, 3, d.configure(t))
	m := g.others(g.leader())[0]
	d.freeOf(m).Store(0)
	wait.Until(t, "the follower sees it", func() bool {
		now := m.watcher.room.now.Load()
		return now != nil && now.own.Level == link.None
	})
	isKnown := func() bool {
		why, without := g.leader().Shortage()
		return why == "" && strings.Contains(without[m.name], "are left on the disk of")
	}
	wait.Until(t, "the leader knows why", isKnown)
	// The limit is a count, because each put waits for the disk.
	for puts, at := 0, m.raftNode().LastIndex(); ; puts++ {
		g.put("key", "value")
		last, mine := g.leader().raftNode().LastIndex(), m.raftNode().LastIndex()
		if last > mine+2*thriftyLogs && mine > at {
			break
		}
		if puts == 200*thriftyLogs {
			t.Fatalf("the follower was full at entry %d, and has entry %d of %d", at, mine, last)
		}
	}
	if err := m.checkHealthy(); err != nil {
		t.Errorf("the follower has ended: %v", err)
	}
	if !isKnown() {
		t.Error("the leader has forgotten why the follower stays behind")
	}
	first := g.leader()
	next := slices.DeleteFunc(g.others(first), func(other *member) bool { return other == m })[0]
	if err := first.TransferLeadershipTo(testContext(t), next.name); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the next leader knows why", func() bool { return g.leader() == next && isKnown() })
	d.freeOf(m).Store(diskSize)
	wait.Until(t, "nothing is short of room", func() bool {
		why, without := g.leader().Shortage()
		return why == "" && len(without) == 0
	})
	g.put("key", "last")
	g.checkSameState()
}

// TestAnOldReportOfAFullDiskIsKept: a member without space may have had to stop. The leader
// still says why, long after the member's last answer.
func TestAnOldReportOfAFullDiskIsKept(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	l, gone := g.members[0], g.members[1]
	gone.kill()
	wait.Until(t, "the leader misses the member", func() bool { return l.watcher.peers.copyAll()[gone.name].missed >= absentPolls })
	l.changePeer(gone.name, func(p *peer) {
		p.Room, p.heardAt = link.Room{Level: link.None, Text: "nothing is left"}, time.Now().Add(-24*time.Hour)
	})
	l.awaitLook()
	if why, without := l.Shortage(); why != "" || without[gone.name] != "nothing is left" {
		t.Errorf("new objects are refused because of %q, and without space are %v", why, without)
	}
}

// TestAnotherProgramFillsOneDisk: another program fills the disk of one member, a leader or
// a follower. The others go on, even after that member has freed some space by deleting its
// ballast file.
func TestAnotherProgramFillsOneDisk(t *testing.T) {
	t.Parallel()
	var d disks
	g := newGroup(t, 3, d.configure(t))
	for _, m := range []*member{g.leader(), g.others(g.leader())[0]} {
		wait.Until(t, "there is ballast", ballastIn(m.dir).exists)
		d.freeOf(m).Store(diskSize / 10)
		wait.Until(t, "it is short of room", func() bool { return m.watcher.room.now.Load().own.Level == link.Short })
		ballastIn(m.dir).remove()
		wait.Until(t, "another one leads", func() bool { return g.leader() != m })
		g.awaitRoom()
		d.freeOf(m).Store(diskSize)
	}
	g.checkSameState()
}

// TestALeaderWithoutRoom: a leader with a full disk hands leadership to a member that has
// space.
func TestALeaderWithoutRoom(t *testing.T) {
	t.Parallel()
	var d disks
	g := newGroup(t, 3, d.configure(t))
	l := g.leader()
	d.freeOf(l).Store(0)
	wait.Until(t, "another one leads", func() bool { return g.leader() != l })
	g.awaitRoom()
	d.freeOf(l).Store(diskSize)
	g.checkSameState()
}

// TestAnotherProgramFillsTheDisk: a single member whose disk another program has filled can
// still read and delete, even if it is started only then.
func TestAnotherProgramFillsTheDisk(t *testing.T) {
	t.Parallel()
	g, m := newGroupOnDisk(t, "m0", "64M")
	wait.Until(t, "there is ballast", ballastIn(m.dir).exists)
	for i, restart := range []bool{false, true} {
		t.Logf("restarted: %v", restart)
		key := fmt.Sprint("key", i)
		g.put(key, "value")
		other := filepath.Join(m.dir, "..", "other")
		if restart {
			m.stop()
			fillDisk(t, other)
			m.start()
		} else {
			m.fillDiskAtOnce(t, other)
		}
		if got, err := g.leader().get(testContext(t), pb.Level_LEVEL_LINEARIZABLE, key); err != nil || got != "value" {
			t.Errorf("read %q, %v", got, err)
		}
		wait.Until(t, "it sees the full disk", func() bool {
			_, short, _ := m.DiskRoom()
			return short
		})
		g.awaitFull(m)
		if r, err := m.Propose(testContext(t), deleteCommand(key)); err != nil || r.Kind != 0 || g.read(key) != "" {
			t.Errorf("delete: %v, %v", r, err)
		}
		if err := os.Remove(other); err != nil {
			t.Fatal(err)
		}
		g.awaitRoom()
		wait.Until(t, "there is ballast again", ballastIn(m.dir).exists)
	}
	select {
	case err := <-m.fatal:
		t.Error(err)
	default:
	}
}

// newGroupOnDisk returns a group of one member, with a small file system of its own.
func newGroupOnDisk(t *testing.T, name, size string) (*group, *member) {
	t.Helper()
	disk := t.TempDir()
	mount(t, disk, "size="+size)
	g := newGroup(t, 0, nil)
	m := g.newMember(name)
	m.dir = filepath.Join(disk, name)
	m.start()
	m.bootstrap()
	return g, m
}

// TestFullDisk fills a small disk with objects, as users do, and deletes them again.
func TestFullDisk(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g, m := newGroupOnDisk(t, "m1", "64M")
	noise := make([]byte, 1<<20)
	_, _ = rand.Read(noise)
	value := func(i int64) string { at := i * 4099 % (1<<20 - 3000); return string(noise[at : at+3000]) }
	name := func(i int64) string { return fmt.Sprintf("%08d", i) }
	var next, taken atomic.Int64
	fill := func() {
		var all sync.WaitGroup
		for range 32 {
			all.Go(func() {
				for {
					i := next.Add(1)
					r, err := m.Propose(testContext(t), putCommand(name(i), value(i)))
					if protocol.KindOf(err) == protocol.Full {
						return
					}
					if err != nil || r.Kind != 0 {
						t.Errorf("put: %v, %v", r, err)
						return
					}
					taken.Add(1)
				}
			})
		}
		all.Wait()
	}
	began := time.Now()
	fill()
	last, first := next.Load(), taken.Load()
	m.stop()
	m.start()
	t.Logf("%d objects after %v", first, time.Since(began))
	for i := int64(1); i <= last; {
		var some []string
		for ; i <= last && len(some) < protocol.MaxDeleteBatch; i++ {
			some = append(some, name(i))
		}
		if r, err := g.leader().Propose(testContext(t), deleteCommand(some...)); err != nil || r.Kind != 0 {
			t.Fatalf("delete %d of %d: %v, %v", i, last, r, err)
		}
	}
	t.Logf("deleted after %v", time.Since(began))
	wait.Until(t, "half as many fit again", func() bool {
		fill()
		return taken.Load()-first >= first/2
	})
	t.Logf("%d objects again after %v", taken.Load()-first, time.Since(began))
	select {
	case err := <-m.fatal:
		t.Error(err)
	default:
	}
}

// TestCloseWaitsForTheDisk closes a replica while it measures its disk. What that writes to
// the folder must be written before Close returns, because the folder may be deleted then.
func TestCloseWaitsForTheDisk(t *testing.T) {
	t.Parallel()
	measuring, answer := make(chan struct{}, 1), make(chan struct{})
	g := newGroup(t, 1, func(c *Config) {
		c.space = func(string) (space, error) {
			select {
			case measuring <- struct{}{}:
			default:
			}
			<-answer
			return space{total: 100 << 30, free: 50 << 30}, nil
		}
	})
	m := g.members[0]
	<-measuring
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		m.stop()
	}()
	<-m.lead.done
	close(answer)
	<-closed
	if !ballastIn(m.dir).exists() || m.watcher.room.measuring.TryLock() {
		t.Fatal("after Close, the disk can still be measured")
	}
}
