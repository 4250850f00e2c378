package nodememory

import (
	"bytes"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func copyOrder(text string) *pb.Order {
	h := protocol.HashOf([]byte(text))
	return &pb.Order{Kind: pb.OrderKind_ORDER_KIND_COPY, Hash: h[:]}
}

// start is the time at which the tests begin.
var start = time.UnixMilli(1_700_000_000_000)

func newTestMemory() *Memory {
	return New(Timing{Rest: time.Second, MaxRest: 30 * time.Second, EffectWait: 2 * time.Second, WriterWait: 3 * time.Second, WalkRest: time.Minute},
		func(protocol.NodeID) Sight { return Sight{Reachable: true} })
}

// giveWithSignal calls GiveErrands and returns a channel that is closed when the unplanned orders
// have ended.
func (m *Memory) giveWithSignal(n protocol.NodeID, orders []*pb.Order, generation uint32) <-chan struct{} {
	ended := make(chan struct{})
	m.GiveErrands(n, orders, generation, func() { close(ended) })
	return ended
}

func ordersAnswer(slots uint32, list ...*pb.OrderAnswer) *pb.OrdersAnswer {
	return &pb.OrdersAnswer{FreeSlots: slots, Answers: list}
}

var errSilent = protocol.Errorf(protocol.Unavailable, "no answer")

func TestBatchIsPlannedThenUnplannedOrders(t *testing.T) {
	m := newTestMemory()
	at := m.link(1)
	at.met, at.credit = true, 4
	ended := m.giveWithSignal(1, []*pb.Order{copyOrder("e1"), copyOrder("e2"), copyOrder("e3"), copyOrder("p2")}, 0)
	b := m.beginBatch(start, schedule.Node{ID: 1}, []*pb.Order{copyOrder("p1"), copyOrder("p2")}, terms{most: 100})
	if len(b.Orders) != 4 || len(b.unplanned) != 3 || len(at.unplanned.list) != 1 {
		t.Fatalf("%d orders with %d unplanned orders, %d left", len(b.Orders), len(b.unplanned), len(at.unplanned.list))
	}
	for i, o := range b.Orders {
		if o.Id != uint64(i+1) {
			t.Errorf("order %d has id %d", i, o.Id)
		}
	}
	if at.freeSlots(start, 100) != 0 {
		t.Error("a node with a batch in flight is free")
	}
	// The second order is handed back, and the third gets no answer. Both may be sent
	// again.
	m.EndBatch(start, b, ordersAnswer(9, &pb.OrderAnswer{Id: 1, Outcome: pb.Outcome_OUTCOME_HELD}, &pb.OrderAnswer{Id: 2, Outcome: pb.Outcome_OUTCOME_HANDED_BACK}, &pb.OrderAnswer{Id: 4, Outcome: pb.Outcome_OUTCOME_HELD}), nil, 0)
	if len(at.unplanned.list) != 3 || len(at.answered.list) != 2 || at.freeSlots(start, 100) != 9 {
		t.Fatalf("%d unplanned orders are left, %d orders answered, %d free", len(at.unplanned.list), len(at.answered.list), at.freeSlots(start, 100))
	}
	select {
	case <-ended:
		t.Fatal("unplanned orders have ended that have not")
	default:
	}
	m.EndErrands(1)
	<-ended
}

func TestUnplannedOrdersAreNotGivenTwice(t *testing.T) {
	m := newTestMemory()
	m.link(1).met = true
	m.giveWithSignal(1, []*pb.Order{copyOrder("a"), copyOrder("a")}, 0)
	if n := len(m.link(1).unplanned.list); n != 1 {
		t.Errorf("%d unplanned orders about one block", n)
	}
	if _, open := <-m.giveWithSignal(1, []*pb.Order{copyOrder("a")}, 0); open {
		t.Error("waits for another's unplanned order")
	}
}

func TestFailedBatchRestsTheNodeAndForgetsItsOrders(t *testing.T) {
	m := newTestMemory()
	at := m.link(1)
	at.met, at.credit = true, 4
	var rests []time.Duration
	for range 3 {
		at.rest = time.Time{}
		b := m.beginBatch(start, schedule.Node{ID: 1}, []*pb.Order{copyOrder("a")}, terms{most: 100})
		m.EndBatch(start, b, nil, errSilent, 0)
		rests = append(rests, at.rest.Sub(start))
		if len(at.appendRefs(nil, 1, start)) != 0 || at.met {
			t.Error("its order still counts as in flight, or its credit stands")
		}
	}
	if rests[0] >= rests[1] || rests[1] >= rests[2] || m.IsReachable(1) || !m.IsReachable(2) {
		t.Errorf("rests %v, reachable %v", rests, m.IsReachable(1))
	}
}

func TestAnsweredOrdersHaveTimeToShow(t *testing.T) {
	m := newTestMemory()
	at := m.link(1)
	at.met, at.credit = true, 1
	b := m.beginBatch(start, schedule.Node{ID: 1}, []*pb.Order{copyOrder("a")}, terms{most: 100})
	m.EndBatch(start, b, ordersAnswer(1, &pb.OrderAnswer{Id: 1, Outcome: pb.Outcome_OUTCOME_HELD}), nil, 0)
	now := start
	if len(at.appendRefs(nil, 1, now)) != 1 || len(at.appendRefs(nil, 1, now.Add(time.Hour))) != 0 {
		t.Error("an answered order is given again at once, or never")
	}
}

// makeDoubts returns doubts about count copies on one node.
func makeDoubts(n protocol.NodeID, from, count int) (refs []schedule.Ref) {
	for i := from; i < from+count; i++ {
		refs = append(refs, schedule.Ref{Hash: protocol.HashOf([]byte(strconv.Itoa(i))), Node: n})
	}
	return refs
}

// verifyOrders returns the verify orders for the doubts about one node.
func verifyOrders(refs []schedule.Ref, n protocol.NodeID) (orders []*pb.Order) {
	for _, r := range refs {
		if r.Node == n {
			orders = append(orders, &pb.Order{Kind: pb.OrderKind_ORDER_KIND_VERIFY, Hash: r.Hash[:]})
		}
	}
	return orders
}

func TestDoubtsAreBounded(t *testing.T) {
	m := newTestMemory()
	m.AddDoubts(makeDoubts(1, 0, maxSuspectCopies+10)...)
	m.AddDoubts(makeDoubts(2, 0, 10)...)
	if n := len(m.takeSuspectCopies()); n != maxSuspectCopies || len(m.takeSuspectCopies()) != 0 {
		t.Errorf("%d doubts are remembered", n)
	}
}

// A reader may find a copy bad just after a repair has made it, and reports that only once a minute.
func TestDoubtWaitsForOrderAboutItsCopy(t *testing.T) {
	m := newTestMemory()
	b := m.beginBatch(start, schedule.Node{ID: 1}, []*pb.Order{copyOrder("0")}, terms{most: 100})
	m.AddDoubts(makeDoubts(1, 0, 1)...)
	m.AddDoubts(makeDoubts(1, 0, 2)...)
	if got := m.takeSuspectCopies(); !slices.Equal(got, makeDoubts(1, 1, 1)) {
		t.Errorf("while the order runs, %v are verified", got)
	}
	m.EndBatch(start, b, nil, errSilent, 0)
	if got := m.takeSuspectCopies(); !slices.Equal(got, makeDoubts(1, 0, 1)) {
		t.Errorf("after the order, %v are verified", got)
	}
}

func TestDoubtOutlivesAFailedBatch(t *testing.T) {
	m := newTestMemory()
	doubts := makeDoubts(1, 0, 1)
	m.link(1).met, m.link(1).credit = true, 1
	m.giveWithSignal(1, verifyOrders(doubts, 1), 0)
	m.EndBatch(start, m.beginBatch(start, schedule.Node{ID: 1}, nil, terms{most: 100}), nil, errSilent, 0)
	if got := m.takeSuspectCopies(); !slices.Equal(got, doubts) {
		t.Errorf("after the failure, %v are verified", got)
	}
}

// Two late pings make a node unreachable, although readers still get its bad copies.
func TestDoubtsWaitForAnUnreachableNode(t *testing.T) {
	m := newTestMemory()
	verify := func(reachable bool, wantWaiting int) {
		t.Helper()
		obs := schedule.Observation{Nodes: []schedule.Node{{ID: 1, Reachable: reachable}, {ID: 2, Reachable: true}}}
		err := m.VerifyDoubts(table.NewMemory(), obs)
		if err != nil || len(m.doubts) != wantWaiting {
			t.Fatalf("%d doubts wait, not %d: %v", len(m.doubts), wantWaiting, err)
		}
	}
	m.AddDoubts(makeDoubts(1, 0, maxSuspectCopies)...)
	verify(false, maxSuspectCopies)
	m.AddDoubts(makeDoubts(2, 0, 10)...) // They take the places of waiting ones.
	verify(false, maxSuspectCopies-10)
	verify(true, 0)
}

// TestDoubtsWaitForUnplannedOrders: readers doubt copies on a node that takes no orders. The node
// gets a limited number of unplanned orders, and the other doubts wait. They do not hold up doubts
// about other nodes.
func TestDoubtsWaitForUnplannedOrders(t *testing.T) {
	m := newTestMemory()
	at := m.link(1)
	at.met, at.credit, at.busy = true, 100, true
	for round := range 40 {
		m.AddDoubts(makeDoubts(1, 4000*round, 4000)...)
		m.giveWithSignal(1, verifyOrders(m.takeSuspectCopies(), 1), 0)
	}
	if len(at.unplanned.list) != maxSuspectCopies || len(m.doubts) != maxSuspectCopies {
		t.Fatalf("%d unplanned orders and %d doubts wait, each of at most %d", len(at.unplanned.list), len(m.doubts), maxSuspectCopies)
	}
	m.AddDoubts(makeDoubts(2, 0, 10)...)
	if refs := m.takeSuspectCopies(); len(refs) != 10 || len(m.doubts) != maxSuspectCopies-10 {
		t.Fatalf("of node 2, %d doubts come out; %d wait", len(refs), len(m.doubts))
	}
	at.busy = false
	b := m.beginBatch(start, schedule.Node{ID: 1}, nil, terms{most: 100})
	m.EndBatch(start, b, nil, errSilent, 0) // Ten of its orders fill the list of doubts again.
	m.giveWithSignal(1, verifyOrders(m.takeSuspectCopies(), 1), 0)
	if len(b.unplanned) != 100 || len(at.unplanned.list) != maxSuspectCopies || len(m.doubts) != maxSuspectCopies-100 {
		t.Fatalf("after %d unplanned orders: %d of them and %d doubts wait", len(b.unplanned), len(at.unplanned.list), len(m.doubts))
	}
}

// TestUnplannedOrdersByHash: the memory knows a block's unplanned order as long as it waits, and no longer.
func TestUnplannedOrdersByHash(t *testing.T) {
	m := newTestMemory()
	at := m.link(1)
	at.met, at.credit = true, 2
	ref := func(text string) schedule.Ref {
		return schedule.Ref{Hash: protocol.HashOf([]byte(text)), Node: 1}
	}
	m.giveWithSignal(1, []*pb.Order{copyOrder("a"), copyOrder("b"), copyOrder("c")}, 0)
	b := m.beginBatch(start, schedule.Node{ID: 1}, nil, terms{most: 100})
	m.EndBatch(start, b, ordersAnswer(2, &pb.OrderAnswer{Id: 1, Outcome: pb.Outcome_OUTCOME_HANDED_BACK}, &pb.OrderAnswer{Id: 2, Outcome: pb.Outcome_OUTCOME_HELD}), nil, 0)
	if !at.unplanned.of[ref("a").Hash] || at.unplanned.of[ref("b").Hash] || !at.unplanned.of[ref("c").Hash] {
		t.Errorf("unplanned orders wait about %v", at.unplanned.of)
	}
	if !at.hasOrderAbout(ref("a")) || !at.hasOrderAbout(ref("b")) || !at.hasOrderAbout(ref("c")) || at.hasOrderAbout(ref("d")) {
		t.Error("what is under way is not known")
	}
	at.appendRefs(nil, 1, start.Add(time.Hour))
	m.EndErrands(1)
	if at.hasOrderAbout(ref("a")) || at.hasOrderAbout(ref("b")) || at.hasOrderAbout(ref("c")) {
		t.Error("what was dropped or had its time is still under way")
	}
}

// Unplanned orders end unsent if things have changed while they waited. That holds for unplanned orders made
// from rows of an earlier generation, and for deletes while deletes are paused, as after a
// restore. A later walk finds again what is left to do.
func TestUnplannedOrdersOfBefore(t *testing.T) {
	m := newTestMemory()
	at := m.link(1)
	at.met, at.credit = true, 100
	remove := func(name string) *pb.Order {
		o := copyOrder(name)
		o.Kind = pb.OrderKind_ORDER_KIND_DELETE
		return o
	}
	before := m.giveWithSignal(1, []*pb.Order{remove("a"), copyOrder("b")}, 1)
	now := m.giveWithSignal(1, []*pb.Order{remove("c"), copyOrder("d")}, 2)
	b := m.beginBatch(start, schedule.Node{ID: 1}, nil, terms{generation: 2, pauseDeletes: true, most: 100})
	if len(b.Orders) != 1 || !bytes.Equal(b.Orders[0].Hash, copyOrder("d").Hash) {
		t.Fatalf("sent: %v", b.Orders)
	}
	if len(at.unplanned.list) != 0 || len(at.unplanned.of) != 0 {
		t.Errorf("%d unplanned orders wait about %d blocks", len(at.unplanned.list), len(at.unplanned.of))
	}
	select {
	case <-before:
	default:
		t.Error("unplanned orders of another generation are waited for")
	}
	select {
	case <-now:
		t.Error("an unplanned order has ended that was not answered")
	default:
	}
	m.EndBatch(start, b, ordersAnswer(9, &pb.OrderAnswer{Id: 1, Outcome: pb.Outcome_OUTCOME_HELD}), nil, 0)
	<-now
}

// TestWalks: the inventory of a suspect node is read at once, and again after a pause that
// grows as long as copies are not confirmed. Other nodes have a long pause between two
// walks.
func TestWalks(t *testing.T) {
	m := newTestMemory()
	at := m.link(1)
	row, cluster := &record.Node{Incarnation: 1}, &record.Cluster{Settings: &record.Settings{PausedClasses: 1 << state.ClassDelete}}
	begin := func(now time.Time) *Walk { return m.BeginWalk(now, 1, row, cluster) }
	if begin(start) != nil {
		t.Fatal("a node that has not responded this leader is walked")
	}
	at.met = true
	w := begin(start)
	if w == nil || w.IsSuspect() || begin(start) != nil {
		t.Fatal("the first walk does not begin, or twice")
	}
	w.around = true
	m.EndWalk(start, w, nil)
	if begin(start.Add(time.Minute-1)) != nil {
		t.Fatal("no rest between two walks")
	}
	cluster.Settings.PausedClasses = 0
	if w = begin(start.Add(time.Second)); w == nil {
		t.Fatal("files that waited for paused work wait for the next walk, too, after the work was resumed")
	}
	w.around = true
	if m.EndWalk(start, w, nil); begin(start.Add(time.Second)) != nil {
		t.Fatal("work that was resumed causes more than one walk")
	}
	testPauseDuringWalk(t, m, row)
	row.InventoryDue = &pb.Version{Generation: 1, Counter: 7}
	now := start.Add(time.Second)
	if begin(now) != nil || at.met {
		t.Fatal("the node was not told of the generation and is walked")
	}
	at.met, at.generation = true, 1
	for round, rest := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second} {
		w := begin(now)
		if w == nil || !w.IsSuspect() {
			t.Fatalf("walk %d of a suspect node does not begin", round)
		}
		w.around, w.open = true, true
		if m.EndWalk(now, w, nil); w.TrustCommand() != nil || begin(now.Add(rest-1)) != nil {
			t.Fatalf("after walk %d, which confirmed too little, the next comes within %v", round, rest)
		}
		now = now.Add(rest)
	}
	w = begin(now)
	w.around = true
	if c := w.TrustCommand().GetInventoryTaken(); c.GetNode() != 1 || c.GetDue().GetCounter() != 7 {
		t.Errorf("a walk that has confirmed all says %v", c)
	}
	row.Incarnation++
	if m.EndWalk(now, w, nil); !w.IsOutdated(row) || begin(now) == nil {
		t.Error("a node that has started anew waits for its walk")
	}
}

// testPauseDuringWalk: deletes are paused and resumed while node 1 is walked, before a page is
// compared or after its orders were given. What was not deleted waits for no rest.
func testPauseDuringWalk(t *testing.T, m *Memory, row *record.Node) {
	t.Helper()
	running, paused := &record.Cluster{}, &record.Cluster{Settings: &record.Settings{PausedClasses: 1 << state.ClassDelete}}
	now := start.Add(time.Hour)
	for name, pause := range map[string]func(*Walk){
		"before a page": func(w *Walk) {
			if _, err := w.JudgePage(clusterRow{paused}, schedule.Observation{}, &pb.InventoryPage{Node: 1, Incarnation: 1}); err != nil {
				t.Fatal(err)
			}
		},
		"after the last page": func(*Walk) {
			b := m.beginBatch(now, schedule.Node{ID: 1}, nil, termsOf(paused))
			m.EndBatch(now, b, ordersAnswer(1), nil, 0)
		},
	} {
		w := m.BeginWalk(now, 1, row, running)
		pause(w)
		w.around = true
		m.EndWalk(now, w, nil)
		if w = m.BeginWalk(now, 1, row, paused); w != nil {
			t.Fatalf("%s: no rest while deletes are paused", name)
		}
		if w = m.BeginWalk(now, 1, row, running); w == nil {
			t.Fatalf("%s: files wait for the next walk, although deletes were resumed", name)
		}
		w.around = true
		m.EndWalk(now, w, nil)
		now = now.Add(time.Hour)
	}
}

// clusterRow is a state that has only the cluster's row.
type clusterRow struct{ row *record.Cluster }

func (c clusterRow) ClusterRow() (*record.Cluster, error)                 { return c.row, nil }
func (clusterRow) Get([]byte) ([]byte, bool, error)                       { return nil, false, nil }
func (clusterRow) Scan(_, _ []byte, _ func(key, value []byte) bool) error { return nil }
func (clusterRow) Close() error                                           { return nil }
