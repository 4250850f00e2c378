package dispatch_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestAtRiskCountsCopiesThatAnswer: a block whose copies are all on silent nodes is at
// risk, although the log counts the copies. When the nodes are back, it no longer is.
func TestAtRiskCountsCopiesThatAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.commitObject("a", 1, 2, 3)
		d, silent := b.newPingingDispatcher()
		ask := func() *pb.ClusterStatus {
			s := &pb.ClusterStatus{Counters: &pb.Counters{UnderReplicatedBlocks: 77}}
			if err := d.DescribeCluster(t.Context(), pb.Level_LEVEL_STALE, s); err != nil {
				t.Fatal(err)
			}
			return s
		}
		if s := ask(); s.AtRiskBlocks != 77 || s.AtRiskIsListed {
			t.Errorf("a server that does not lead knows the counters: %v", s)
		}
		b.runDispatcher(d, 1)
		wait.Until(b.t, "all answer", func() bool { s := ask(); return s.AtRiskBlocks == 0 && s.AtRiskIsListed })
		silent.setSilent(1, true)
		wait.Until(b.t, "one copy is silent", func() bool {
			s := ask()
			return s.AtRiskBlocks == 1 && s.UnreadableBlocks == 0 && !s.AtRiskAtMost && !s.AtRiskIsListed
		})
		silent.setSilent(2, true)
		silent.setSilent(3, true)
		wait.Until(b.t, "no copy answers", func() bool {
			s := ask()
			return s.AtRiskBlocks == 1 && s.UnreadableBlocks == 1 && !s.AtRiskAtMost
		})
		for n := range uint32(3) {
			silent.setSilent(n+1, false)
		}
		wait.Until(b.t, "all answer again", func() bool { s := ask(); return s.AtRiskBlocks == 0 && s.UnreadableBlocks == 0 })
	})
}

// TestNewLeaderTellsWhoHasAnswered: a new leader counts the copies of dead nodes as readable
// until pings have failed. Until then its status says that these nodes have not answered. A
// server that does not lead refuses a linearizable status instead of reporting no risk.
func TestNewLeaderTellsWhoHasAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 4)
		b.commitObject("a", 2, 3, 4)
		d, silent := b.newPingingDispatcher()
		dead := []uint32{2, 3, 4}
		for _, n := range dead {
			silent.setSilent(n, true)
		}
		ask := func() (*pb.ClusterStatus, error) {
			s := &pb.ClusterStatus{Nodes: []*pb.BlockNode{{Node: 1}, {Node: 2}, {Node: 3}, {Node: 4}}}
			return s, d.DescribeCluster(t.Context(), pb.Level_LEVEL_LINEARIZABLE, s)
		}
		if s, err := ask(); protocol.KindOf(err) != protocol.NotLeader {
			t.Errorf("a server that does not lead: %v, %v", s, err)
		}
		b.runDispatcher(d, 1)
		wait.Until(b.t, "the copies of the dead nodes are missed", func() bool {
			s, err := ask()
			if protocol.KindOf(err) == protocol.NotLeader {
				return false
			}
			if err != nil {
				t.Fatal(err)
			}
			known := true
			for _, n := range dead {
				if s.Nodes[n-1].Answered {
					t.Fatalf("a dead node has answered: %v", s)
				}
				known = known && !s.Nodes[n-1].Reachable
			}
			if known && s.UnreadableBlocks == 0 {
				t.Fatalf("the dead nodes are known, but not the block that only they have: %v", s)
			}
			return s.Nodes[0].Answered && s.UnreadableBlocks == 1
		})
	})
}

// runWithNodes runs a dispatcher with the default timing, whose pings all get this status.
func (b *bed) runWithNodes(nodes dispatch.Nodes, status *pb.BlockserverStatus) *dispatch.Dispatcher {
	d := dispatch.New(dispatch.Config{
		Log: b, Nodes: nodes, Registry: prometheus.NewRegistry(),
		Ping: func(_ context.Context, addr string) (*pb.BlockserverStatus, error) {
			own := proto.CloneOf(status)
			own.Node = uint32(slices.Index([]string{nodeAddress(1), nodeAddress(2), nodeAddress(3)}, addr) + 1)
			return own, nil
		},
	})
	b.runDispatcher(d, 1)
	return d
}

// Such a server may have started on an empty folder, at the address of the node.
func TestAServerThatCannotRegisterServesNoCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.commitObject("a", 1, 2, 3)
		nodes := &halfBrokenNodes{Nodes: b, orders: func(string) error { return protocol.Errorf(protocol.NotRegistered, "not registered") }}
		nodes.isBroken.Store(true)
		d := b.runWithNodes(nodes, &pb.BlockserverStatus{})
		s := &pb.ClusterStatus{Nodes: []*pb.BlockNode{{Node: 1}}}
		wait.Until(t, "the block is unreadable", func() bool {
			return d.DescribeCluster(t.Context(), pb.Level_LEVEL_LINEARIZABLE, s) == nil && s.UnreadableBlocks == 1
		})
		if !s.Nodes[0].Reachable {
			t.Error("the copies have counted until the pings failed")
		}
	})
}

func TestTheRiskAgreesWithTheNodesOfTheStatus(t *testing.T) {
	for kind, fallSilent := range map[protocol.Kind]bool{protocol.Unavailable: true, protocol.Busy: false} {
		t.Run(kind.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBed(t, 3)
				b.commitObject("a", 1, 2, 3)
				nodes := &halfBrokenNodes{Nodes: b, orders: func(string) error { return protocol.Errorf(kind, "the order has failed") }}
				nodes.isBroken.Store(true)
				d := b.runWithNodes(nodes, &pb.BlockserverStatus{Registered: true})
				var s *pb.ClusterStatus
				for second := range 60 {
					time.Sleep(time.Second)
					synctest.Wait()
					s = &pb.ClusterStatus{Nodes: []*pb.BlockNode{{Node: 1}, {Node: 2}, {Node: 3}}}
					if err := d.DescribeCluster(t.Context(), pb.Level_LEVEL_LINEARIZABLE, s); err != nil {
						t.Fatal(err)
					}
					silent := len(slices.DeleteFunc(slices.Clone(s.Nodes), (*pb.BlockNode).GetReachable))
					if (s.AtRiskBlocks > 0) != (silent > 0) || (s.UnreadableBlocks > 0) != (silent == 3) {
						t.Fatalf("after %d seconds, %d nodes are silent in %v", second+1, silent, s)
					}
				}
				if (s.UnreadableBlocks > 0) != fallSilent {
					t.Errorf("after a minute: %v", s)
				}
			})
		})
	}
}

// slowBlocks is a log in which each scan of block records takes slowScan, as if there were very many.
type slowBlocks struct {
	*bed
	scans *atomic.Int64
}

const slowScan = 10 * time.Second

func (s slowBlocks) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return slowView{s.rows.View(), s.scans}, nil
}

type slowView struct {
	state.View
	scans *atomic.Int64
}

func (v slowView) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	if lower[0] == 'b' {
		v.scans.Add(1)
		time.Sleep(slowScan)
	}
	return v.View.Scan(lower, upper, fn)
}

// TestLongCountOfRiskIsPaced: the count pauses between its pages and rests afterwards, but another failure is counted at once.
func TestLongCountOfRiskIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const blocks, pages = 2100, 2
		b := newBed(t, 3)
		for i := range blocks {
			b.commitObject(fmt.Sprint(i), 1, 2, 3)
		}
		log, silent := slowBlocks{b, &atomic.Int64{}}, &silence{at: map[string]bool{}}
		d := dispatch.New(dispatch.Config{Log: log, Registry: prometheus.NewRegistry(), Ping: silent.ping})
		b.runDispatcher(d, 1)
		awaitCount := func(unreadable uint64) {
			wait.Until(t, "the count is exact", func() bool {
				time.Sleep(time.Second)
				s := &pb.ClusterStatus{}
				err := d.DescribeCluster(t.Context(), pb.Level_LEVEL_STALE, s)
				return err == nil && s.AtRiskBlocks == blocks && s.UnreadableBlocks == unreadable && !s.AtRiskAtMost
			})
		}
		silent.setSilent(1, true)
		wait.Until(t, "the count begins", func() bool { return log.scans.Load() > 0 })
		begun := time.Now()
		awaitCount(0)
		if took := time.Since(begun); took < (2*pages-1)*slowScan-time.Second {
			t.Errorf("%d pages of %v took only %v", pages, slowScan, took)
		}
		time.Sleep(2 * time.Minute)
		if scans := log.scans.Load(); scans != pages {
			t.Errorf("%d pages were read, want %d", scans, pages)
		}
		silent.setSilent(2, true)
		silent.setSilent(3, true)
		awaitCount(blocks)
	})
}

// TestMetricShowsRiskDuringALongCount: alerts must not wait for the exact number.
func TestMetricShowsRiskDuringALongCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		for i := range 2100 {
			b.commitObject(fmt.Sprint(i), 1, 2, 3)
		}
		log, silent, registry := slowBlocks{b, &atomic.Int64{}}, &silence{at: map[string]bool{}}, prometheus.NewRegistry()
		b.runDispatcher(dispatch.New(dispatch.Config{Log: log, Registry: registry, Ping: silent.ping}), 1)
		silent.setSilent(1, true)
		wait.Until(t, "the second page is being read", func() bool {
			time.Sleep(time.Second)
			return log.scans.Load() > 1
		})
		families, err := registry.Gather()
		for _, f := range families {
			if strings.Contains(f.GetName(), "at_risk") && f.GetMetric()[0].GetGauge().GetValue() > 0 {
				return
			}
		}
		t.Errorf("no metric shows blocks at risk: %v", err)
	})
}
