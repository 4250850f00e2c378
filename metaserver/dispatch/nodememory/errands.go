package nodememory

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// errand is an order that comes from no plan (see the package comment). It was made from
// rows of one generation and must not be sent in another.
type errand struct {
	order      *pb.Order
	lot        *lot
	generation uint32
}

// lot is a group of errands that one call of GiveErrands has added. ended is called when
// all of them have ended.
type lot struct {
	left  int
	ended func()
}

func (l *lot) endOne() {
	if l.left--; l.left == 0 && l.ended != nil {
		l.ended()
	}
}

// errands is a node's queue of errands, with at most one for each block.
type errands struct {
	list []errand
	of   map[protocol.Hash]bool
}

func (e *errands) add(one errand) {
	if e.of == nil {
		e.of = map[protocol.Hash]bool{}
	}
	e.of[protocol.Hash(one.order.Hash)] = true
	e.list = append(e.list, one)
}

// maxRecipeBytes bounds the recipes in the errands of one batch, so that its node accepts the request.
const maxRecipeBytes = 256 << 10

// countFitting returns how many of the first errands fit into a batch with this many free slots.
func (e *errands) countFitting(slots int) (n int) {
	for size := 0; n < min(len(e.list), slots) && size < maxRecipeBytes; n++ {
		size += e.list[n].order.Recipe.SizeVT()
	}
	return n
}

// takeFirst removes the first n errands from the queue and returns them.
func (e *errands) takeFirst(n int) []errand {
	out := e.list[:n:n]
	e.list = e.list[n:]
	for _, one := range out {
		delete(e.of, protocol.Hash(one.order.Hash))
	}
	return out
}

// endForbidden removes the errands that t does not allow to be sent, and counts them as
// ended.
func (e *errands) endForbidden(t terms) {
	e.list = slices.DeleteFunc(e.list, func(one errand) bool {
		if t.canSend(one) {
			return false
		}
		delete(e.of, protocol.Hash(one.order.Hash))
		one.lot.endOne()
		return true
	})
}

// GiveErrands adds errands to a node's queue. generation is that of the rows that they were
// made from. When all of them have ended, ended is called, unless it is nil. An errand is
// left out if another order for the same copy is in progress.
func (m *Memory) GiveErrands(n protocol.NodeID, orders []*pb.Order, generation uint32, ended func()) {
	lot := &lot{left: 1, ended: ended}
	at := m.link(n)
	for _, o := range orders {
		if !at.hasOrderAbout(schedule.Ref{Hash: protocol.Hash(o.Hash), Node: n}) {
			lot.left++
			at.errands.add(errand{o, lot, generation})
		}
	}
	lot.endOne()
}

// EndErrands removes a node's errands that were not sent yet, and counts them as ended.
func (m *Memory) EndErrands(n protocol.NodeID) {
	at := m.link(n)
	for _, e := range at.errands.takeFirst(len(at.errands.list)) {
		e.lot.endOne()
	}
	at.errands = errands{}
}

// hasMaxErrands reports whether the node has so many errands that doubts about its copies
// must wait.
func (at *link) hasMaxErrands() bool { return at != nil && len(at.errands.list) >= maxDoubts }

// AddDoubts records copies that may be bad or missing, so that their nodes verify them.
func (m *Memory) AddDoubts(refs ...schedule.Ref) {
	for _, r := range refs {
		switch {
		case len(m.doubts) < maxDoubts:
		case m.links[r.Node].hasMaxErrands():
			continue
		case !m.forgetDoubt():
			return
		}
		m.doubts = append(m.doubts, r)
	}
}

// forgetDoubt drops the oldest doubt about a node that can take no more errands now. It
// returns false if there is none.
func (m *Memory) forgetDoubt() bool {
	at := slices.IndexFunc(m.doubts, func(r schedule.Ref) bool { return m.links[r.Node].hasMaxErrands() })
	if at < 0 {
		return false
	}
	m.doubts = slices.Delete(m.doubts, at, at+1)
	return true
}

// VerifyDoubts gives nodes errands to verify their doubted copies.
func (m *Memory) VerifyDoubts(r state.Reader, obs schedule.Observation) error {
	refs := m.takeDoubts()
	if len(refs) == 0 {
		return nil
	}
	batches, err := schedule.PlanVerification(r, obs, refs)
	for _, b := range batches {
		m.GiveErrands(b.Node, b.Orders, obs.Generation, nil)
	}
	return err
}

// takeDoubts removes and returns, sorted, the doubts about nodes that can take more
// errands. The other doubts stay.
func (m *Memory) takeDoubts() []schedule.Ref {
	var refs, wait []schedule.Ref
	given := map[protocol.NodeID]int{}
	for _, r := range m.doubts {
		has := given[r.Node]
		if at := m.links[r.Node]; at != nil {
			has += len(at.errands.list)
		}
		if has >= maxDoubts {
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
