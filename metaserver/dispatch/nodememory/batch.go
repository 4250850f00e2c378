package nodememory

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Batch holds the next orders (instructions such as to copy, verify or delete a block) for one blockserver.
type Batch struct {
	Node schedule.Node
	// Orders are the block operations, numbered from 1. An empty batch is a handshake: it announces this leader to the
	// node, and asks how many operations the node will accept.
	Orders     []*pb.Order
	Generation uint32
	// unplanned are the trailing entries of Orders that come from file scans or reports of bad copies, not from the
	// scheduler.
	unplanned []unplannedOrder
}

// terms restricts which block operations a planning round may send to blockservers.
type terms struct {
	generation   uint32
	pauseDeletes bool
	// most is the maximum number of block operations in flight per node.
	most int
}

func termsOf(c *record.Cluster) terms {
	return terms{generation: c.GetGeneration(), pauseDeletes: !state.MayDelete(c), most: schedule.OrdersPerNode(c)}
}

// canSend reports whether a queued block operation may still be sent: no restore has intervened, and it is not a delete
// while deletes are paused.
func (t terms) canSend(e unplannedOrder) bool {
	return e.generation == t.generation && !(t.pauseDeletes && e.order.Kind == pb.OrderKind_ORDER_KIND_DELETE)
}

// BeginBatches builds a batch of block operations for each node that is due one. plan must have been computed from obs
// and the cluster row c. The caller sends the batches and reports each result to EndBatch. The plan's scan cursors are
// saved for the next planning round.
func (m *Memory) BeginBatches(now time.Time, obs schedule.Observation, plan schedule.Plan, c *record.Cluster) []*Batch {
	m.cursors = plan.Cursors
	planned := make(map[protocol.NodeID][]*pb.Order, len(plan.Orders))
	for _, n := range plan.Orders {
		planned[n.Node] = n.Orders
	}
	var out []*Batch
	for _, n := range obs.Nodes {
		if m.isBatchDue(now, n.ID, planned[n.ID]) {
			out = append(out, m.beginBatch(now, n, planned[n.ID], termsOf(c)))
		}
	}
	return out
}

// isBatchDue reports whether a node should be sent a batch of block operations now.
func (m *Memory) isBatchDue(now time.Time, n protocol.NodeID, planned []*pb.Order) bool {
	at := m.link(n)
	switch {
	case at.busy || now.Before(at.rest) || !m.see(n).Reachable:
		return false
	case !at.met:
		return true
	}
	return len(planned) > 0 || len(at.unplanned.list) > 0
}

// beginBatch builds a batch from the scheduler's operations, and fills the node's remaining slots from its queue of
// unplanned ones. It drops queued operations from another recovery generation (before a restore), and queued deletes
// while deletes are paused. The next scan of the node's files rediscovers any dropped work.
func (m *Memory) beginBatch(now time.Time, n schedule.Node, planned []*pb.Order, t terms) *Batch {
	at := m.link(n.ID)
	b := &Batch{Node: n, Generation: t.generation}
	for _, o := range planned {
		// Skip duplicates: an operation on the same block copy may have been queued since the plan was made.
		if !at.hasOrderAbout(schedule.Ref{Hash: protocol.Hash(o.Hash), Node: n.ID}) {
			b.Orders = append(b.Orders, o)
		}
	}
	at.unplanned.endIf(func(one unplannedOrder) bool { return !t.canSend(one) })
	at.pausedDeletes = at.pausedDeletes || t.pauseDeletes
	b.unplanned = at.unplanned.takeFirst(at.unplanned.countFitting(at.freeSlots(now, t.most) - len(b.Orders)))
	for _, e := range b.unplanned {
		b.Orders = append(b.Orders, e.order)
	}
	at.sent = at.sent[:0]
	for i, o := range b.Orders {
		o.Id = uint64(i + 1)
		if o.Kind == pb.OrderKind_ORDER_KIND_SURVEY {
			at.computed = append(at.computed, schedule.SurveyedBlocks(o)...)
			continue
		}
		at.sent = append(at.sent, schedule.Ref{Hash: protocol.Hash(o.Hash), Node: n.ID})
	}
	at.busy = true
	return b
}

// EndBatch records the result of a batch of block operations, and frees its node for the next. err is set if the whole
// batch failed; otherwise ans is the node's response. The node gets no work for the duration rest. Completed operations
// are not resent until their results have had time to reach the metadata; unstarted ones may be resent at once. A
// transfer that is still running stays in flight, and goes into the next batch, which gets its result.
// failures counts the node's consecutive failed batches.
func (m *Memory) EndBatch(now time.Time, b *Batch, ans *pb.OrdersAnswer, err error, rest time.Duration) (failures int) {
	at := m.link(b.Node.ID)
	at.busy, at.sent, at.computed = false, at.sent[:0], nil
	if err != nil {
		m.noteFailure(at, now)
		for _, e := range b.unplanned {
			e.lot.endOne()
			if e.order.Kind == pb.OrderKind_ORDER_KIND_VERIFY { // Its reader may never report the copy again.
				m.AddDoubts(schedule.Ref{Hash: protocol.Hash(e.order.Hash), Node: b.Node.ID})
			}
		}
		return at.failures
	}
	at.met, at.failures, at.credit, at.generation = true, 0, int(ans.GetFreeSlots()), b.Generation
	at.rest = now.Add(rest)
	back := handedBack(b.Orders, ans.GetAnswers())
	if isNodeInTrouble(b.Orders, ans.GetAnswers()) || len(back) > 0 && at.credit == 0 {
		at.rest = at.rest.Add(m.timing.Rest)
	}
	planned := len(b.Orders) - len(b.unplanned)
	for i, order := range b.Orders {
		switch {
		case !back[order.Id]:
			if order.Kind != pb.OrderKind_ORDER_KIND_SURVEY {
				at.answered.add(order, now.Add(m.timing.EffectWait))
			}
			if i >= planned {
				b.unplanned[i-planned].lot.endOne()
			}
		case i >= planned:
			at.unplanned.add(b.unplanned[i-planned])
		case isRunning(order, ans.GetAnswers()):
			at.unplanned.add(unplannedOrder{order: order, lot: &lot{left: 1}, generation: b.Generation, wasRunning: true})
		}
	}
	return 0
}

// handedBack returns the ids of the operations that the node returned unstarted, or omitted from its response.
func handedBack(sent []*pb.Order, answers []*pb.OrderAnswer) map[uint64]bool {
	back := map[uint64]bool{}
	for _, o := range sent {
		back[o.Id] = true
	}
	for _, a := range answers {
		if a.Outcome != pb.Outcome_OUTCOME_HANDED_BACK {
			delete(back, a.Id)
		}
	}
	return back
}

func isRunning(o *pb.Order, answers []*pb.OrderAnswer) bool {
	return slices.ContainsFunc(answers, func(a *pb.OrderAnswer) bool { return a.GetId() == o.Id && a.GetRunning() })
}

// isNodeInTrouble reports whether a block operation failed for a reason that affects the whole node.
func isNodeInTrouble(sent []*pb.Order, answers []*pb.OrderAnswer) bool {
	for _, a := range answers {
		// An id is the order's position in the batch, from 1.
		if at := a.Id - 1; a.Outcome == pb.Outcome_OUTCOME_FAILED && at < uint64(len(sent)) &&
			schedule.IsNodeFailure(sent[at].Kind, protocol.Kind(a.Kind)) {
			return true
		}
	}
	return false
}
