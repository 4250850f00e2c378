package dispatch_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// commitAndDelete puts n objects on the first three nodes and deletes them.
func (b *bed) commitAndDelete(n int) {
	for i := range n {
		b.commitObject(fmt.Sprint("block", i), 1, 2, 3)
		b.deleteObject(fmt.Sprint("block", i))
	}
}

func (b *bed) countRows() (n int) {
	b.t.Helper()
	err := state.ScanBlocks(b.rows.View(), protocol.Hash{}, 1<<20, func(protocol.Hash, *record.Block) bool { n++; return true })
	if err != nil {
		b.t.Fatal(err)
	}
	return n
}

func (b *bed) isClean() bool {
	for _, n := range b.nodes {
		if n.countFiles() > 0 {
			return false
		}
	}
	return b.countRows() == 0
}

func TestNodeThatHangsDelaysNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.commitAndDelete(30)
		hang := make(chan struct{})
		b.nodes[0].fault = func(*pb.OrdersRequest) (error, bool) { <-hang; return nil, true }
		b.runDispatcher(b.newDispatcher(), 1)
		wait.Until(b.t, "the others empty", func() bool { return b.nodes[1].countFiles()+b.nodes[2].countFiles() == 0 })
		if b.nodes[0].countFiles() != 30 || b.countRows() != 30 {
			t.Errorf("%d files, %d rows of what hangs", b.nodes[0].countFiles(), b.countRows())
		}
		close(hang)
		wait.Until(b.t, "nothing left", b.isClean)
	})
}

func TestAnotherNodesWordIsNotTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.nodes[0].says = 2
		b.commitAndDelete(5)
		b.runDispatcher(b.newDispatcher(), 1)
		wait.Until(b.t, "the others empty", func() bool { return b.nodes[1].countFiles()+b.nodes[2].countFiles() == 0 })
		wait.Until(b.t, "an attempt or two", func() bool {
			b.nodes[0].mu.Lock()
			defer b.nodes[0].mu.Unlock()
			return len(b.nodes[0].seen) > 2
		})
		if row := b.blockRow("block0"); len(row.GetPending()) != 1 || row.Pending[0] != 1 {
			t.Errorf("the row is %v", row)
		}
		b.nodes[0].withLock(func() { b.nodes[0].says = 0 })
		wait.Until(b.t, "nothing left", b.isClean)
	})
}

func TestAnswersThatGetLostAreOrderedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.commitAndDelete(20)
		for i, n := range b.nodes {
			batches := 0
			n.fault = func(*pb.OrdersRequest) (error, bool) {
				if batches++; (batches+i)%5 > 2 {
					return protocol.Errorf(protocol.UnknownOutcome, "the answer is lost"), batches%2 == 0
				}
				return nil, true
			}
		}
		b.runDispatcher(b.newDispatcher(), 1)
		wait.Until(b.t, "nothing left", b.isClean)
	})
}

func TestOrdersHandedBackOrFailedComeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.commitAndDelete(20)
		for i, n := range b.nodes {
			tried := map[protocol.Hash]int{}
			n.answer = func(o *pb.Order) *pb.OrderAnswer {
				tried[protocol.Hash(o.Hash)]++
				switch at := tried[protocol.Hash(o.Hash)]; {
				case at == 1 && i == 0:
					return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_HANDED_BACK}
				case at == 1 && i == 1:
					return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(protocol.Busy)}
				case at == 1 && o.Hash[0] < 16:
					return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(protocol.Disk), Detail: "once"}
				}
				return nil
			}
		}
		b.runDispatcher(b.newDispatcher(), 1)
		wait.Until(b.t, "nothing left", b.isClean)
	})
}

func TestOrdersCarryTermGenerationAndNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.commitAndDelete(3)
		b.runDispatcher(b.newDispatcher(), 7)
		wait.Until(b.t, "nothing left", b.isClean)
		for _, n := range b.nodes {
			n.mu.Lock()
			for _, q := range n.seen {
				if q.Term != 7 || q.Generation != 1 || q.Node != n.id || q.SliceMs == 0 || len(q.Orders) > 8 {
					t.Errorf("node %d was sent %v", n.id, q)
				}
			}
			n.mu.Unlock()
		}
	})
}

func TestLeadershipThatEndsForgetsAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.commitAndDelete(40)
		d := b.newDispatcher()
		if _, err := d.Plan(context.Background(), &pb.WorkPlanRequest{}); protocol.KindOf(err) != protocol.NotLeader {
			t.Errorf("planned without leading: %v", err)
		}
		for term := uint64(1); term < 6; term++ {
			end := b.runDispatcher(d, term)
			wait.Until(b.t, "some work", func() bool { return b.nodes[0].countFiles() < 40-4*int(term) || b.isClean() })
			end()
			d.VerifyCopy(protocol.Hash{}, 1)
		}
		if err := d.ExplainBlock(context.Background(), protocol.Hash{}, &pb.ExplainAnswer{}); protocol.KindOf(err) != protocol.NotLeader {
			t.Errorf("explained without leading: %v", err)
		}
		b.runDispatcher(d, 9)
		wait.Until(b.t, "nothing left", b.isClean)
	})
}

// Two leaders that work at the same time do no harm to each other's work.
func TestTwoLeadersAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.commitAndDelete(30)
		for _, n := range b.nodes {
			// Each leader may have a batch in flight, so the node accepts one more.
			n.busy = -1
		}
		b.runDispatcher(b.newDispatcher(), 1)
		b.runDispatcher(b.newDispatcher(), 2)
		wait.Until(b.t, "nothing left", b.isClean)
	})
}

func TestDoubtedCopyIsVerifiedAndMadeAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.commitObject("a", 1, 2, 3)
		h := protocol.HashOf([]byte("a"))
		d := b.newDispatcher()
		b.runDispatcher(d, 1)
		before := b.blockRow("a").Copies[0].Counter
		b.nodes[0].withLock(func() { delete(b.nodes[0].files, h) })
		wait.Until(b.t, "a newer copy", func() bool {
			d.VerifyCopy(h, 1)
			row := b.blockRow("a")
			return len(row.Copies) == 3 && row.Copies[0].Counter > before && b.nodes[0].countFiles() == 1
		})
	})
}

func TestSuspectNodesInventoryIsTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		for i := range 10 {
			b.commitObject(fmt.Sprint("block", i), 1, 2, 3)
		}
		// The node's disk was restored from an old snapshot: five files are missing, and two
		// have older versions. The node's low acknowledgement count shows this.
		n := b.nodes[0]
		for i := range 7 {
			h := protocol.HashOf([]byte(fmt.Sprint("block", i)))
			if i < 5 {
				delete(n.files, h)
			} else {
				n.files[h] = protocol.Version{Generation: 1, Counter: 1}
			}
		}
		n.incarnation = 2
		b.registerNode(0, 2, 0)
		due := func() *pb.Version {
			rows, err := state.Nodes(b.rows.View())
			if err != nil {
				t.Fatal(err)
			}
			return rows[0].InventoryDue
		}
		if due() == nil {
			t.Fatal("the node is not suspect")
		}
		var mu sync.Mutex
		broken := true
		n.answer = func(o *pb.Order) *pb.OrderAnswer {
			mu.Lock()
			defer mu.Unlock()
			if broken && o.Kind == pb.OrderKind_ORDER_KIND_VERIFY {
				return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(protocol.Disk)}
			}
			return nil
		}
		d := b.newDispatcher()
		b.runDispatcher(d, 1)
		wait.Until(b.t, "attempts", func() bool {
			n.mu.Lock()
			defer n.mu.Unlock()
			return len(n.seen) > 6
		})
		isRiskListed := func() bool {
			var s pb.ClusterStatus
			return d.DescribeCluster(t.Context(), pb.Level_LEVEL_LINEARIZABLE, &s) == nil && s.AtRiskIsListed
		}
		if isRiskListed() {
			t.Error("all blocks at risk are said to be known during an inventory")
		}
		if due() == nil {
			t.Error("an inventory with copies that could not be verified counts as taken")
		}
		mu.Lock()
		broken = false
		mu.Unlock()
		wait.Until(b.t, "the inventory", func() bool { return due() == nil && isRiskListed() })
		wait.Until(b.t, "every file at its version", func() bool {
			n.mu.Lock()
			defer n.mu.Unlock()
			for i := range 10 {
				text := fmt.Sprint("block", i)
				row := b.blockRow(text)
				v, found := n.files[protocol.HashOf([]byte(text))]
				if len(row.Copies) != 3 || !found || v.Less(protocol.Version{Generation: row.Copies[0].Generation, Counter: row.Copies[0].Counter}) {
					return false
				}
			}
			return true
		})
	})
}

func TestStraysOfAnIdleClusterGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		for i := range 8 {
			b.nodes[i%3].addFile(protocol.HashOf([]byte(fmt.Sprint("stray", i))), b.version())
		}
		b.runDispatcher(b.newDispatcher(), 1)
		wait.Until(b.t, "nothing left", b.isClean)
		at, pages := b.version(), b.nodes[0].pagesRead()
		wait.Until(b.t, "more inventories", func() bool { return b.nodes[0].pagesRead() > pages+3 })
		// The leader proposes nothing when there is no work.
		if now := b.version(); now.Counter > at.Counter+1 {
			t.Errorf("an idle cluster went from version %s to %s", at, now)
		}
	})
}

func TestRemovedNodeIsCleanedAndSentNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 4)
		for i := range 10 {
			b.commitObject(fmt.Sprint("block", i), 1, 2, 3)
		}
		b.mustApply(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: 1}}})
		b.runDispatcher(b.newDispatcher(), 1)
		wait.Until(b.t, "new copies", func() bool {
			for i := range 10 {
				if row := b.blockRow(fmt.Sprint("block", i)); len(row.Copies) != 3 || row.Copies[0].Node == 1 {
					return false
				}
			}
			return true
		})
		if len(b.nodes[0].seen) > 0 {
			t.Error("a removed node was sent orders")
		}
	})
}

// After a restore, every node must meet the new generation before its inventory counts.
func TestNewGenerationTakesAllInventories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		for i := range 6 {
			b.commitObject(fmt.Sprint("block", i), 1, 2, 3)
		}
		b.runDispatcher(b.newDispatcher(), 1)
		wait.Until(b.t, "walks", func() bool { return b.nodes[0].pagesRead() > 2 })
		b.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
		wait.Until(b.t, "all inventories", func() bool {
			rows, err := state.Nodes(b.rows.View())
			if err != nil {
				t.Fatal(err)
			}
			for i, row := range rows {
				n := b.nodes[i]
				n.mu.Lock()
				met := len(n.seen) > 0 && n.seen[len(n.seen)-1].Generation == 2
				n.mu.Unlock()
				if row.InventoryDue != nil {
					return false
				}
				if !met {
					t.Errorf("the inventory of node %d was taken before it met the generation", i+1)
				}
			}
			return true
		})
	})
}

// TestNewLeaderKeepsRunningUploads: clients may not have reported the uploads that began before this leader. So their
// files, which no record counts yet, stay at first.
func TestNewLeaderKeepsRunningUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1)
		b.nodes[0].addFile(protocol.HashOf([]byte("uploaded")), b.version())
		b.led.Store(1)
		b.runDispatcher(b.newDispatcher(), 1)
		wait.Until(b.t, "the leader has looked at the file again and again", func() bool { return b.nodes[0].pagesRead() >= 4 })
		if b.nodes[0].countFiles() == 0 {
			t.Error("a new leader has deleted the file")
		}
		b.led.Store(1000)
		wait.Until(b.t, "nothing left", b.isClean)
	})
}
