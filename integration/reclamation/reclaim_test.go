//go:build scenarios

package reclamation_test

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// generous is how long a test waits for a state. A busy machine may need long.
const generous = 60 * time.Second

// site is a real cluster without a grace period. Its leader works faster than usual, so
// that tests are short.
type site struct {
	*ashlartest.Cluster
	t testing.TB
	r *rand.Rand
	// status is a client without a session, because an open session delays Reap.
	status *client.Client
}

func startSite(t testing.TB, blockservers int) *site {
	t.Helper()
	seed := chance.Seed(t)
	c := ashlartest.Start(t, func(c *embedded.Config) {
		c.Blockservers, c.Grace = blockservers, -1
		c.Timing = dispatch.Timing{
			PingEvery: 100 * time.Millisecond, UnreferenceTick: 100 * time.Millisecond, RoundTick: 50 * time.Millisecond,
			Rest: 50 * time.Millisecond, MaxRest: 500 * time.Millisecond, EffectWait: 200 * time.Millisecond, WriterWait: 500 * time.Millisecond,
			WalkPause: 10 * time.Millisecond, WalkRest: 200 * time.Millisecond,
		}
	})
	s := &site{Cluster: c, t: t, r: rand.New(rand.NewPCG(seed, 3)), status: c.Client()}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("counters %v, plan:\n%s", s.counters(), s.describePlan())
		}
	})
	return s
}

// withClient runs fn with a client and closes the client afterwards, which ends its
// sessions.
func (s *site) withClient(fn func(ctx context.Context, c *client.Client)) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), generous)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: s.Endpoints()})
	if err != nil {
		s.t.Fatal(err)
	}
	fn(ctx, c)
	if err := c.Close(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) randomBytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(s.r.Uint32())
	}
	return b
}

// putObjects stores n objects of one block each and returns their contents.
func (s *site) putObjects(n int) (contents [][]byte) {
	s.t.Helper()
	s.forEachObject(n, func(ctx context.Context, c *client.Client, name string) error {
		content := s.randomBytes(8 << 10)
		contents = append(contents, content)
		_, err := c.Put(ctx, "bucket", name, bytes.NewReader(content))
		return err
	})
	return contents
}

func (s *site) deleteObjects(n int) {
	s.t.Helper()
	s.forEachObject(n, func(ctx context.Context, c *client.Client, name string) error { return c.Delete(ctx, "bucket", name) })
}

// forEachObject gives each request its own deadline, because one for all would test the machine's speed.
func (s *site) forEachObject(n int, request func(ctx context.Context, c *client.Client, name string) error) {
	s.t.Helper()
	s.withClient(func(_ context.Context, c *client.Client) {
		for i := range n {
			ctx, cancel := context.WithTimeout(s.t.Context(), generous)
			err := request(ctx, c, fmt.Sprint("object", i))
			cancel()
			if err != nil {
				s.t.Fatal(err)
			}
		}
	})
}

func (s *site) counters() *pb.Counters {
	ctx, cancel := context.WithTimeout(context.Background(), generous)
	defer cancel()
	st, err := s.status.Status(ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	return st.GetCounters()
}

// countFiles counts the block files of blockserver i.
func (s *site) countFiles(i int) (count int) {
	s.t.Helper()
	err := filepath.WalkDir(filepath.Join(s.BlockDir(i), "data"), func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && len(d.Name()) == 2*protocol.HashSize {
			count++
		}
		if os.IsNotExist(err) {
			return nil
		}
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return count
}

func (s *site) describePlan() string {
	ctx, cancel := context.WithTimeout(context.Background(), generous)
	defer cancel()
	ans := &pb.WorkPlanAnswer{}
	if err := s.status.Ask(ctx, protocol.PathWorkPlan, &pb.WorkPlanRequest{}, ans); err != nil {
		return err.Error()
	}
	lines := ans.Steps
	for _, w := range ans.Waiting {
		lines = append(lines, fmt.Sprintf("class %d, lane %d: %d wait: %s", w.Class, w.Lane, w.Count, w.Why))
	}
	return strings.Join(lines, "\n")
}

// hasNoBlocks reports whether the metadata has no block records, in any phase.
func hasNoBlocks(n *pb.Counters) bool {
	return n.LiveBlocks+n.UnreferencedBlocks+n.CondemnedBlocks+n.References+n.UnreferenceLeft == 0
}

// hasNothing reports whether the cluster counts no objects, blocks or references at all.
func hasNothing(n *pb.Counters) bool {
	return hasNoBlocks(n) && n.Objects+n.LogicalBytes+n.LivePlainBytes+n.LiveStoredBytes+n.UnreferencedStoredBytes+n.CondemnedStoredBytes+
		n.CopiesStoredBytes+n.CountedCopies+n.UnderReplicatedBlocks+n.UnreferenceJobs == 0
}

func (s *site) areEmpty(servers ...int) bool {
	for _, i := range servers {
		if s.countFiles(i) > 0 {
			return false
		}
	}
	return true
}

func TestEverythingDeadGoes(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3)
	s.putObjects(60)
	wait.Until(s.t, "three copies of each", func() bool { return s.countFiles(0)+s.countFiles(1)+s.countFiles(2) == 180 })
	s.deleteObjects(60)
	wait.Until(s.t, "nothing left", func() bool { return hasNothing(s.counters()) && s.areEmpty(0, 1, 2) })
}

func TestTombstonesStayForTheNodeThatIsDown(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3)
	contents := s.putObjects(30)
	wait.Until(s.t, "three copies of each", func() bool { return s.counters().UnderReplicatedBlocks == 0 })
	node := s.NodeOf(2)
	if err := s.KillBlockserver(2); err != nil {
		t.Fatal(err)
	}
	s.deleteObjects(30)
	wait.Until(s.t, "two nodes empty", func() bool {
		n := s.counters()
		return s.areEmpty(0, 1) && n.CondemnedBlocks == 30 && n.UnreferencedBlocks == 0
	})
	if s.countFiles(2) != 30 {
		t.Errorf("%d files on the node that is down", s.countFiles(2))
	}
	e := s.explainBlock(contents[0])
	if b := e.GetBlock(); len(b.GetPending()) != 1 || protocol.NodeID(b.GetPending()[0]) != node {
		t.Errorf("pending %v, node %s is down", b.GetPending(), node)
	}
	wait.Until(s.t, "an explanation", func() bool {
		return strings.Contains(s.explainBlock(contents[0]).GetWaitsFor(), fmt.Sprintf("node %s does not respond", node))
	})
	ctx, cancel := context.WithTimeout(context.Background(), generous)
	defer cancel()
	if err := s.RestartBlockserver(ctx, 2); err != nil {
		t.Fatal(err)
	}
	wait.Until(s.t, "nothing left", func() bool { return hasNothing(s.counters()) && s.areEmpty(0, 1, 2) })
}

func (s *site) explainBlock(content []byte) *pb.ExplainAnswer {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), generous)
	defer cancel()
	h := protocol.HashOf(content)
	ans := &pb.ExplainAnswer{}
	if err := s.status.Ask(ctx, protocol.PathExplain, &pb.ExplainRequest{Hash: h[:]}, ans); err != nil {
		s.t.Fatal(err)
	}
	return ans
}

func TestMissingCopiesAreMade(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3)
	if err := s.KillBlockserver(1); err != nil {
		t.Fatal(err)
	}
	contents := s.putObjects(20)
	if n := s.counters(); n.UnderReplicatedBlocks != 20 {
		t.Fatalf("%d blocks lack copies while a node is down", n.UnderReplicatedBlocks)
	}
	if e := s.explainBlock(contents[3]); len(e.Holders) != 1 || e.Holders[0].Name != "object3" || len(e.Work) != 1 {
		t.Errorf("explained as %v", e)
	}
	ctx, cancel := context.WithTimeout(context.Background(), generous)
	defer cancel()
	if err := s.RestartBlockserver(ctx, 1); err != nil {
		t.Fatal(err)
	}
	wait.Until(s.t, "three copies of each", func() bool { return s.counters().UnderReplicatedBlocks == 0 && s.countFiles(1) == 20 })
}

func TestStraysGo(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3)
	s.withClient(func(ctx context.Context, c *client.Client) {
		for range 10 {
			if _, err := c.PutBlock(ctx, s.randomBytes(4<<10)); err != nil {
				t.Fatal(err)
			}
		}
	})
	wait.Until(s.t, "no file", func() bool { return s.areEmpty(0, 1, 2) })
}

func TestLostCopiesAreFoundAndMadeAnew(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3)
	s.putObjects(10)
	wait.Until(s.t, "three copies of each", func() bool { return s.counters().UnderReplicatedBlocks == 0 })
	removed := 0
	err := filepath.WalkDir(filepath.Join(s.BlockDir(0), "data"), func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && len(d.Name()) == 2*protocol.HashSize {
			removed++
			return os.Remove(path)
		}
		return err
	})
	if err != nil || removed != 10 {
		t.Fatalf("removed %d files, %v", removed, err)
	}
	wait.Until(s.t, "the files back", func() bool { return s.countFiles(0) == 10 && s.counters().UnderReplicatedBlocks == 0 })
}

func TestLeadersGoInTheMiddle(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3)
	s.putObjects(80)
	s.deleteObjects(80)
	ctx, cancel := context.WithTimeout(context.Background(), generous)
	defer cancel()
	for range 2 {
		wait.Until(s.t, "a leader", func() bool { return s.Leader() >= 0 })
		leader := s.Leader()
		if err := s.KillMetaserver(leader); err != nil {
			t.Fatal(err)
		}
		if err := s.RestartMetaserver(ctx, leader); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(s.t, "nothing left", func() bool { return hasNothing(s.counters()) && s.areEmpty(0, 1, 2) })
}

func TestPauseStopsDeleting(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3)
	s.setWork(&pb.WorkSetRequest{Pause: 1 << 3})
	s.putObjects(10)
	wait.Until(s.t, "three copies of each", func() bool { return s.countFiles(0)+s.countFiles(1)+s.countFiles(2) == 30 })
	s.deleteObjects(10)
	wait.Until(s.t, "all condemned", func() bool { return s.counters().CondemnedBlocks == 10 })
	if p := s.describePlan(); !strings.Contains(p, "the class is paused") || s.countFiles(0) != 10 {
		t.Errorf("%d files, plan\n%s", s.countFiles(0), p)
	}
	s.setWork(&pb.WorkSetRequest{Resume: 1 << 3})
	wait.Until(s.t, "nothing left", func() bool { return hasNothing(s.counters()) && s.areEmpty(0, 1, 2) })
}

func (s *site) setWork(q *pb.WorkSetRequest) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), generous)
	defer cancel()
	if err := s.status.Ask(ctx, protocol.PathWorkSet, q, &pb.WorkSetAnswer{}); err != nil {
		s.t.Fatal(err)
	}
}
