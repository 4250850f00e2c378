package schedule_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// world adds random faults to a bed. Answers get lost, old orders arrive late and twice,
// and nodes stop and come back.
type world struct {
	*bed
	r    *rand.Rand
	live map[string]bool
	// late are orders that were sent before and may arrive again.
	late []lateOrder
}

type lateOrder struct {
	node  protocol.NodeID
	order *pb.Order
}

// TestPlansAreSafeAndFinish carries out plans under faults and changes of layout, and
// checks each plan. After the faults, every block must get to its wanted nodes. When
// everything was deleted, nothing may be left.
func TestPlansAreSafeAndFinish(t *testing.T) {
	tier.Need(t, tier.CI)
	seeds := tier.Pick[uint64](4, 30, 30)
	for seed := range seeds {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			w := &world{bed: newBed(t, 5), r: rand.New(rand.NewPCG(seed, 1)), live: map[string]bool{}}
			for range 120 {
				w.takeStep()
				w.checkCopiesExist()
			}
			w.checkComesInPlace()
			w.checkDeletesAll()
		})
	}
}

func (w *world) anyText() string { return fmt.Sprint("block", w.r.IntN(12)) }

func (w *world) takeStep() {
	w.now += int64(w.r.IntN(4000))
	switch w.r.IntN(12) {
	case 0, 1:
		text := w.anyText()
		nodes := w.r.Perm(len(w.files))[:2+w.r.IntN(3)]
		var ids []protocol.NodeID
		for _, n := range nodes {
			ids = append(ids, protocol.NodeID(n+1))
		}
		w.commitBlock(text, ids...)
		w.live[text] = true
	case 2, 3:
		if text := w.anyText(); w.live[text] {
			w.deleteObject(text)
			delete(w.live, text)
		}
	case 4:
		n := protocol.NodeID(w.r.IntN(len(w.files)) + 1)
		w.down[n] = !w.down[n]
	case 5:
		w.executeLateOrder()
	case 6:
		w.walkInventory(protocol.NodeID(w.r.IntN(len(w.files)) + 1))
	case 7:
		w.changeNodes()
	default:
		w.runRound()
	}
}

// executeLateOrder executes an old order again, as if a deposed leader had sent it.
func (w *world) executeLateOrder() {
	if len(w.late) == 0 {
		return
	}
	l := w.late[w.r.IntN(len(w.late))]
	answer := w.executeOrder(l.node, l.order)
	if w.r.IntN(2) == 0 {
		w.interpretAnswers(w.observe(), l.node, []*pb.Order{l.order}, []*pb.OrderAnswer{answer})
	}
}

func (w *world) runRound() {
	obs := w.observe()
	obs.Chance = w.r.Uint64()
	for i := range obs.Nodes {
		obs.Nodes[i].FreeSlots = w.r.IntN(6)
	}
	if len(w.late) > 0 && w.r.IntN(2) == 0 {
		l := w.late[w.r.IntN(len(w.late))]
		obs.InFlight = []schedule.Ref{{Hash: protocol.Hash(l.order.Hash), Node: l.node}}
	}
	p := w.plan(obs)
	w.checkPlan(obs, p)
	for _, n := range p.Orders {
		for _, o := range n.Orders {
			w.late = append(w.late, lateOrder{n.Node, o})
		}
		switch w.r.IntN(4) {
		case 0: // the batch is lost
		case 1: // the answers are lost
			for _, o := range n.Orders {
				w.executeOrder(n.Node, o)
			}
		default:
			w.carryOutOrders(obs, n.Node, n.Orders)
		}
	}
	for _, c := range p.Commands {
		if w.r.IntN(4) > 0 {
			w.mustApply(c)
		}
	}
}

// checkPlan checks a plan against the invariants of the package comment.
func (w *world) checkPlan(obs schedule.Observation, p schedule.Plan) {
	w.tb.Helper()
	seen := map[schedule.Ref]bool{}
	for _, r := range obs.InFlight {
		seen[r] = true
	}
	for _, n := range p.Orders {
		at := obs.Nodes[n.Node-1]
		if !at.Reachable || len(n.Orders) > at.FreeSlots {
			w.tb.Fatalf("node %s, reachable %v with %d slots, is sent %d orders", n.Node, at.Reachable, at.FreeSlots, len(n.Orders))
		}
		for _, o := range n.Orders {
			ref := schedule.Ref{Hash: protocol.Hash(o.Hash), Node: n.Node}
			if seen[ref] {
				w.tb.Fatalf("two orders are under way for %v", ref)
			}
			seen[ref] = true
			w.checkOrder(o)
		}
	}
}

func (w *world) checkOrder(o *pb.Order) {
	w.tb.Helper()
	info, err := state.BlockInfo(w.table, &pb.BlockInfoRequest{Hash: o.Hash})
	if err != nil {
		w.tb.Fatal(err)
	}
	switch {
	case o.Kind == pb.OrderKind_ORDER_KIND_DELETE && state.VersionFromPB(info.Floor).Less(state.VersionFromPB(o.Version)):
		w.tb.Fatalf("an order deletes below %s where fl(h) is %s", state.VersionFromPB(o.Version), state.VersionFromPB(info.Floor))
	case o.Kind == pb.OrderKind_ORDER_KIND_COPY && state.VersionFromPB(o.Version) != w.m.Version():
		w.tb.Fatalf("a copy at %s where the state is at %s", state.VersionFromPB(o.Version), w.m.Version())
	}
}

// walkInventory compares one node's inventory with the metadata, and carries out the orders
// and commands that follow.
func (w *world) walkInventory(n protocol.NodeID) schedule.Walk {
	walk := w.compareInventory(n)
	if w.down[n] {
		return walk
	}
	for _, o := range walk.Orders {
		w.checkOrder(o)
		w.late = append(w.late, lateOrder{n, o})
	}
	w.carryOutOrders(w.observe(), n, walk.Orders)
	for _, c := range walk.Commands {
		w.mustApply(c)
	}
	return walk
}

// checkCopiesExist checks the first statement of reclamation.md, What must always hold.
func (w *world) checkCopiesExist() {
	w.tb.Helper()
	err := state.ScanBlocks(w.table, protocol.Hash{}, 1000, func(h protocol.Hash, b *record.Block) bool {
		for _, c := range b.Copies {
			v, found := w.files[c.Node-1][h]
			if !found || v.Less(protocol.Version{Generation: c.Generation, Counter: c.Counter}) {
				w.tb.Fatalf("%s is counted on node %d at %d.%d; there is %v at %s", h.Short(), c.Node, c.Generation, c.Counter, found, v)
			}
		}
		return true
	})
	if err != nil {
		w.tb.Fatal(err)
	}
}

// changeNodes changes the layout, or the recorded state of a node.
func (w *world) changeNodes() {
	if len(w.files) < 7 && w.r.IntN(5) == 0 {
		w.addNode()
		return
	}
	id := uint32(w.r.IntN(len(w.files)) + 1)
	kind := pb.NodeChange_WEIGHT
	switch n := w.nodeRow(id); n.State {
	case pb.NodeState_NODE_STATE_JOINING:
		kind = pb.NodeChange_ADD
	case pb.NodeState_NODE_STATE_DRAINING, pb.NodeState_NODE_STATE_DRAINED:
		if kind = pb.NodeChange_CANCEL_DRAIN; w.r.IntN(2) == 0 {
			w.setNodeState(id, pb.NodeState_NODE_STATE_DRAINED, false)
			return
		}
	case pb.NodeState_NODE_STATE_UP:
		if kind = pb.NodeChange_DRAIN; w.r.IntN(2) == 0 {
			w.setNodeState(id, pb.NodeState_NODE_STATE_DOWN, false)
			return
		}
	case pb.NodeState_NODE_STATE_DOWN:
		if w.setNodeState(id, pb.NodeState_NODE_STATE_DOWN, true); w.r.IntN(2) == 0 {
			w.setNodeState(id, pb.NodeState_NODE_STATE_UP, false)
		}
		return
	}
	if plan, err := state.PlanLayout(w.table, []*pb.NodeChange{{Node: id, Kind: kind}}); err == nil {
		w.mustApply(&record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
			IfLayoutVersion: plan.LayoutVersion, Changes: plan.Changes, Algorithm: plan.Algorithm, TableDigest: plan.TableDigest,
		}}})
	}
}

// checkComesInPlace ends the faults and checks that every block gets to its wanted nodes,
// and that the last sweep ends.
func (w *world) checkComesInPlace() {
	w.tb.Helper()
	clear(w.down)
	for id := range uint32(len(w.files)) {
		if w.nodeRow(id+1).State == pb.NodeState_NODE_STATE_DOWN {
			w.setNodeState(id+1, pb.NodeState_NODE_STATE_UP, false)
		}
	}
	w.changeLayout(pb.NodeChange_NONE)
	for range 60 {
		w.now += schedule.MaxBackoffMs
		walked := 0
		for i := range w.files {
			walk := w.walkInventory(protocol.NodeID(i + 1))
			walked += len(walk.Orders) + len(walk.Commands)
		}
		obs := w.observe()
		p := w.plan(obs)
		if p.IsEmpty() && walked == 0 {
			break
		}
		for _, n := range p.Orders {
			w.carryOutOrders(obs, n.Node, n.Orders)
		}
		for _, c := range p.Commands {
			w.mustApply(c)
		}
	}
	if number, s, err := state.RunningSweep(w.table); err != nil || s != nil {
		w.tb.Fatalf("sweep %d runs: %v, %v, planned\n%s", number, s, err, w.plan(w.observe()))
	}
	for text := range w.live {
		if s := w.standing(text); !s.IsInPlace() && len(w.blockRow(text).Copies) > 0 {
			w.tb.Errorf("%s stands as %+v, row %v", text, s, w.blockRow(text))
		}
	}
}

// checkDeletesAll ends the faults, deletes everything, and checks that nothing is left.
func (w *world) checkDeletesAll() {
	w.tb.Helper()
	clear(w.down)
	for i := range 12 {
		if text := fmt.Sprint("block", i); w.live[text] {
			w.deleteObject(text)
		}
	}
	for range 60 {
		w.now += schedule.MaxBackoffMs
		obs := w.observe()
		files := 0
		for i := range w.files {
			obs.StrayAbove = obs.StrayAbove.Max(w.walkInventory(protocol.NodeID(i + 1)).Waits)
			files += len(w.files[i])
		}
		p := w.plan(obs)
		if files == 0 && p.IsEmpty() {
			w.checkNoRecords()
			return
		}
		for _, n := range p.Orders {
			w.carryOutOrders(obs, n.Node, n.Orders)
		}
		for _, c := range p.Commands {
			w.mustApply(c)
		}
	}
	w.tb.Fatalf("files %v remain, planned\n%s", w.files, w.plan(w.observe()))
}

func (w *world) checkNoRecords() {
	w.tb.Helper()
	err := state.ScanBlocks(w.table, protocol.Hash{}, 1, func(h protocol.Hash, b *record.Block) bool {
		w.tb.Errorf("%s remains: %v", h.Short(), b)
		return false
	})
	if err != nil {
		w.tb.Error(err)
	}
}
