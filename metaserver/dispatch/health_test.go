package dispatch_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// silence has the addresses that do not respond to pings.
type silence struct {
	mu sync.Mutex
	at map[string]bool
}

func (s *silence) setSilent(n uint32, silent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at[nodeAddress(n)] = silent
}

func (s *silence) ping(_ context.Context, addr string) (*pb.BlockserverStatus, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.at[addr] {
		return nil, protocol.Errorf(protocol.Unavailable, "silent")
	}
	return &pb.BlockserverStatus{Disks: []*pb.DiskStatus{{CapacityBytes: 1 << 30, UsedBytes: 7, FreeBytes: 70}}}, nil
}

// newPingingDispatcher returns a dispatcher that pings often, and the silence that decides
// which nodes answer.
func (b *bed) newPingingDispatcher() (*dispatch.Dispatcher, *silence) {
	s := &silence{at: map[string]bool{}}
	return dispatch.New(dispatch.Config{
		Log: b, Nodes: b, Registry: prometheus.NewRegistry(), Ping: s.ping,
		Timing: dispatch.Timing{
			PingEvery: 5 * time.Millisecond, RoundTick: 10 * time.Millisecond, Rest: 10 * time.Millisecond, MaxRest: 40 * time.Millisecond,
			EffectWait: 50 * time.Millisecond, WriterWait: 10 * time.Millisecond, WalkPause: 5 * time.Millisecond, WalkRest: 50 * time.Millisecond,
		},
	}), s
}

func (b *bed) putSettings(s *record.Settings) {
	b.t.Helper()
	row, err := state.ClusterRow(b.rows.View())
	if err != nil {
		b.t.Fatal(err)
	}
	s.Redundancy, s.Quorum, s.FeatureLevel = 3, 2, row.GetSettings().GetFeatureLevel()
	b.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: s, IfVersion: row.SettingsVersion}}})
}

func (b *bed) nodeRow(n int) *record.Node {
	b.t.Helper()
	rows, err := state.Nodes(b.rows.View())
	if err != nil {
		b.t.Fatal(err)
	}
	return rows[n-1]
}

// isWhole reports whether every block has three counted copies, none of them on node
// without, and no block is to be moved.
func (b *bed) isWhole(blocks int, without uint32) bool {
	row, err := state.ClusterRow(b.rows.View())
	if err != nil || row.Counters.MovingBlocks > 0 {
		return false
	}
	for i := range blocks {
		counting := 0
		for _, c := range b.blockRow(fmt.Sprint("block", i)).Copies {
			if c.Node != without {
				counting++
			}
		}
		if counting != 3 {
			return false
		}
	}
	return true
}

// TestSilentNode: a silent node is recorded as down, then as away, and its copies are made
// again on other nodes. When it answers, it is up again.
func TestSilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 4)
		for i := range 10 {
			b.commitObject(fmt.Sprint("block", i), 1, 2, 3)
		}
		b.putSettings(&record.Settings{DownAfterMs: 1, AwayAfterMs: 100})
		d, silent := b.newPingingDispatcher()
		b.runDispatcher(d, 1)
		wait.Until(b.t, "all known", func() bool { return d.Observed(4).Known })
		silent.setSilent(2, true)
		wait.Until(b.t, "down", func() bool { return b.nodeRow(2).State == pb.NodeState_NODE_STATE_DOWN })
		wait.Until(b.t, "away", func() bool { return b.nodeRow(2).Away })
		wait.Until(b.t, "copies elsewhere", func() bool { return b.isWhole(10, 2) })
		silent.setSilent(2, false)
		wait.Until(b.t, "up", func() bool { n := b.nodeRow(2); return n.State == pb.NodeState_NODE_STATE_UP && !n.Away })
	})
}

func (b *bed) drain(node uint32) {
	b.t.Helper()
	plan, err := state.PlanLayout(b.rows.View(), []*pb.NodeChange{{Node: node, Kind: pb.NodeChange_DRAIN}})
	if err != nil {
		b.t.Fatal(err)
	}
	b.mustApply(&record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		IfLayoutVersion: plan.LayoutVersion, Changes: plan.Changes, Algorithm: plan.Algorithm, TableDigest: plan.TableDigest,
	}}})
}

// A node in maintenance stays a target, however long it is silent.
func TestNodeDiesDuringItsDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const blocks = 40
		b := newBed(t, 5)
		for i := range blocks {
			b.commitObject(fmt.Sprint("block", i), 1, 2, 3)
		}
		b.putSettings(&record.Settings{DownAfterMs: 1, AwayAfterMs: 100})
		b.mustApply(&record.Command{Body: &record.Command_SetNodeState{SetNodeState: &record.SetNodeState{
			Node: 4, State: pb.NodeState_NODE_STATE_MAINTENANCE, IfState: pb.NodeState_NODE_STATE_UP, IfIncarnation: 1,
		}}})
		b.drain(1)
		d, silent := b.newPingingDispatcher()
		silent.setSilent(1, true)
		silent.setSilent(4, true)
		b.runDispatcher(d, 1)
		for i := range blocks {
			wait.Until(b.t, "three copies without node 1", func() bool {
				copies := b.blockRow(fmt.Sprint("block", i)).Copies
				return len(slices.DeleteFunc(copies, func(c *record.Held) bool { return c.Node == 1 })) >= 3
			})
		}
	})
}

// TestDrainEnds: a draining node becomes drained when no copy is counted on it any more.
// Until then, Jobs and DescribeNodes report the progress.
func TestDrainEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 4)
		for i := range 10 {
			b.commitObject(fmt.Sprint("block", i), 1, 2, 3)
		}
		d, silent := b.newPingingDispatcher()
		b.runDispatcher(d, 1)
		wait.Until(b.t, "all known", func() bool { return d.Observed(4).Known })
		silent.setSilent(4, true)
		wait.Until(b.t, "4 is missed", func() bool { return !d.Observed(4).Reachable })
		b.drain(1)
		wait.Until(b.t, "the drain names node 4", func() bool {
			jobs, err := d.Jobs(t.Context(), false)
			if err != nil {
				t.Fatal(err)
			}
			for _, j := range jobs {
				if j.Id == "drain-1" && j.Kind == "drain" && j.BlocksLeft == 10 && j.BlocksTotal == 10 && j.WaitsFor != "" {
					return true
				}
			}
			return false
		})
		infos, err := state.NodeInfos(b.rows.View(), false)
		if err == nil {
			err = d.DescribeNodes(t.Context(), infos)
		}
		if err != nil || infos[0].WaitsFor == "" || infos[0].ObservedUsedBytes != 7 || !infos[0].Node.Reachable || infos[3].Node.Reachable {
			t.Errorf("%v, %v", infos, err)
		}
		silent.setSilent(4, false)
		wait.Until(b.t, "drained", func() bool { return b.nodeRow(1).State == pb.NodeState_NODE_STATE_DRAINED })
		if n := b.nodes[0].countFiles(); n != 0 {
			t.Errorf("a drained node holds %d files", n)
		}
	})
}

// TestAutomaticLayout: a joining node enters the layout by itself if the setting allows it,
// and only then.
func TestAutomaticLayout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		for i := range 10 {
			b.commitObject(fmt.Sprint("block", i), 1, 2, 3)
		}
		b.nodes = append(b.nodes, &node{bed: b, id: 4, incarnation: 1, files: map[protocol.Hash]protocol.Version{}})
		b.registerNode(3, 1, 0)
		d, _ := b.newPingingDispatcher()
		b.runDispatcher(d, 1)
		wait.Until(b.t, "it answers", func() bool { return d.Observed(4).Known })
		if n := b.nodeRow(4); n.State != pb.NodeState_NODE_STATE_JOINING {
			t.Fatalf("it is %v", n.State)
		}
		b.putSettings(&record.Settings{AutoLayout: true})
		wait.Until(b.t, "it is placed", func() bool { return b.nodeRow(4).State == pb.NodeState_NODE_STATE_UP })
		wait.Until(b.t, "blocks on it", func() bool { return b.isWhole(10, 0) && b.nodeRow(4).Copies > 0 })
	})
}

// TestElectionsKeepANodeDown: leaders change more often than a node may be silent, as in a rolling restart.
func TestElectionsKeepANodeDown(t *testing.T) {
	tier.Need(t, tier.CI)
	synctest.Test(t, func(t *testing.T) {
		const downAfter, awayAfter, term = time.Second, 10 * time.Second, 2 * time.Second
		b := newBed(t, 4)
		b.putSettings(&record.Settings{DownAfterMs: uint64(downAfter.Milliseconds()), AwayAfterMs: uint64(awayAfter.Milliseconds())})
		began := time.Now()
		for !b.nodeRow(2).Away {
			if time.Since(began) > awayAfter+term {
				t.Fatal("the elections postpone the repair")
			}
			d, silent := b.newPingingDispatcher()
			silent.setSilent(2, true)
			wasDown := b.nodeRow(2).State == pb.NodeState_NODE_STATE_DOWN
			if wasDown && d.Observed(2).Reachable {
				t.Fatal("the node is reachable before the new leader's work has begun")
			}
			end := b.runDispatcher(d, 1)
			synctest.Wait()
			if seen := d.Observed(2); wasDown && (seen.Reachable || seen.Since.Sub(began).Abs() > downAfter/10) {
				t.Fatalf("after an election, the node is reachable: %v, since %v", seen.Reachable, seen.Since.Sub(began))
			}
			time.Sleep(term)
			end()
		}
		if took := time.Since(began); took < awayAfter {
			t.Errorf("the repair has begun after %v", took)
		}
	})
}

// TestANodeThatHasReturnedUnseenIsNotRepaired: its first ping by the new leader is slow.
func TestANodeThatHasReturnedUnseenIsNotRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 4)
		b.putSettings(&record.Settings{DownAfterMs: 1})
		d, silent := b.newPingingDispatcher()
		silent.setSilent(2, true)
		end := b.runDispatcher(d, 1)
		wait.Until(t, "down", func() bool { return b.nodeRow(2).State == pb.NodeState_NODE_STATE_DOWN })
		end()
		time.Sleep(time.Hour)
		silent.setSilent(2, false)
		b.runDispatcher(dispatch.New(dispatch.Config{
			Log: b, Nodes: b, Registry: prometheus.NewRegistry(), Timing: dispatch.Timing{PingEvery: 5 * time.Millisecond},
			Ping: func(ctx context.Context, addr string) (*pb.BlockserverStatus, error) {
				if addr == nodeAddress(2) {
					time.Sleep(time.Second)
					if b.nodeRow(2).Away {
						t.Error("its blocks are re-replicated before it was asked")
					}
				}
				return silent.ping(ctx, addr)
			},
		}), 1)
		wait.Until(t, "up", func() bool { return b.nodeRow(2).State == pb.NodeState_NODE_STATE_UP })
	})
}
