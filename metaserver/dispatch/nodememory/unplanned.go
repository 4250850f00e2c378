package nodememory

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// unplannedOrder is a block operation that results from a file scan or a report of a bad copy, not from the scheduler.
// It is valid only in the recovery generation in which it was created, so it must not be sent after a restore.
type unplannedOrder struct {
	order      *pb.Order
	lot        *lot
	generation uint32
	// wasRunning marks a planned transfer that has outlasted its batch.
	wasRunning bool
}

// lot tracks the block operations that one call of GiveErrands has queued. ended is called when all have finished or
// been dropped.
type lot struct {
	left  int
	ended func()
}

func (l *lot) endOne() {
	if l.left--; l.left == 0 && l.ended != nil {
		l.ended()
	}
}

// unplannedQueue holds a node's pending block operations that do not come from the scheduler, at most one per block.
type unplannedQueue struct {
	list []unplannedOrder
	of   map[protocol.Hash]bool
}

func (e *unplannedQueue) add(one unplannedOrder) {
	if e.of == nil {
		e.of = map[protocol.Hash]bool{}
	}
	e.of[protocol.Hash(one.order.Hash)] = true
	e.list = append(e.list, one)
}

// maxDescriptorBytes bounds the total size of the stripe descriptors that queued operations add to one batch, to stay
// within the node's request size limit.
const maxDescriptorBytes = 256 << 10

// countFitting returns how many operations from the front of the queue fit into a batch with this many free slots.
func (e *unplannedQueue) countFitting(slots int) (n int) {
	for size := 0; n < min(len(e.list), slots) && size < maxDescriptorBytes; n++ {
		size += e.list[n].order.Recipe.SizeVT()
	}
	return n
}

// takeFirst removes the first n operations from the queue and returns them.
func (e *unplannedQueue) takeFirst(n int) []unplannedOrder {
	out := e.list[:n:n]
	e.list = e.list[n:]
	for _, one := range out {
		delete(e.of, protocol.Hash(one.order.Hash))
	}
	return out
}

// endIf drops the queued operations that match, and marks them as finished.
func (e *unplannedQueue) endIf(matches func(unplannedOrder) bool) {
	e.list = slices.DeleteFunc(e.list, func(one unplannedOrder) bool {
		if !matches(one) {
			return false
		}
		delete(e.of, protocol.Hash(one.order.Hash))
		one.lot.endOne()
		return true
	})
}

// GiveErrands queues block operations for a node, bypassing the scheduler. generation is the recovery generation
// (epoch) of the metadata that they were derived from. ended, if not nil, is called when all have finished or been
// dropped. An operation is skipped if another on the same block copy is in progress.
func (m *Memory) GiveErrands(n protocol.NodeID, orders []*pb.Order, generation uint32, ended func()) {
	lot := &lot{left: 1, ended: ended}
	at := m.link(n)
	for _, o := range orders {
		if !at.hasOrderAbout(schedule.Ref{Hash: protocol.Hash(o.Hash), Node: n}) {
			lot.left++
			at.unplanned.add(unplannedOrder{order: o, lot: lot, generation: generation})
		}
	}
	lot.endOne()
}

// EndErrands drops a node's queued, unsent block operations, and marks them as finished.
func (m *Memory) EndErrands(n protocol.NodeID) {
	at := m.link(n)
	for _, e := range at.unplanned.takeFirst(len(at.unplanned.list)) {
		e.lot.endOne()
	}
	at.unplanned = unplannedQueue{}
}

// isStalled reports whether the verification of the node's suspect copies must wait.
func (at *link) isStalled() bool {
	return at != nil && (at.wasUnreachable || len(at.unplanned.list) >= maxSuspectCopies)
}

// AddDoubts records copies that may be bad or missing, so that their nodes verify them.
func (m *Memory) AddDoubts(refs ...schedule.Ref) {
	for _, r := range refs {
		switch {
		case slices.Contains(m.doubts, r):
			continue
		case len(m.doubts) < maxSuspectCopies:
		case m.links[r.Node].isStalled():
			continue
		case !m.forgetSuspectCopy():
			return
		}
		m.doubts = append(m.doubts, r)
	}
}

// forgetSuspectCopy drops the oldest suspect copy on a stalled node. It returns false if there is none.
func (m *Memory) forgetSuspectCopy() bool {
	at := slices.IndexFunc(m.doubts, func(r schedule.Ref) bool { return m.links[r.Node].isStalled() })
	if at < 0 {
		return false
	}
	m.doubts = slices.Delete(m.doubts, at, at+1)
	return true
}

// VerifyDoubts queues verifications of the block copies that were reported as possibly bad or missing.
func (m *Memory) VerifyDoubts(r state.Reader, obs schedule.Observation) error {
	for _, n := range obs.Nodes {
		m.link(n.ID).wasUnreachable = !n.Reachable
	}
	refs := m.takeSuspectCopies()
	if len(refs) == 0 {
		return nil
	}
	batches, err := schedule.PlanVerification(r, obs, refs)
	for _, b := range batches {
		m.GiveErrands(b.Node, b.Orders, obs.Generation, nil)
	}
	return err
}

// takeSuspectCopies removes and returns, sorted, the suspect copies on nodes that can take more orders. A copy
// with a running or just completed order waits, because its verification would be dropped as a duplicate.
func (m *Memory) takeSuspectCopies() []schedule.Ref {
	var refs, wait []schedule.Ref
	given := map[protocol.NodeID]int{}
	for _, r := range m.doubts {
		has, isBusy := given[r.Node], false
		if at := m.links[r.Node]; at != nil {
			has += len(at.unplanned.list)
			isBusy = at.hasOrderAbout(r) && !at.unplanned.of[r.Hash]
		}
		if isBusy || m.links[r.Node].isStalled() || has >= maxSuspectCopies {
			wait = append(wait, r)
			continue
		}
		given[r.Node]++
		refs = append(refs, r)
	}
	m.doubts = wait
	schedule.SortRefs(refs)
	return refs
}
