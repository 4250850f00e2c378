package schedule

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// safeLane is the first repair queue (lane) for "safe" blocks, which have at least the usual three copies but should
// have more. Queues are numbered by copy count.
const safeLane = 3

// planTransfers gives the nodes' capacity first to repairs, and to moves of blocks with even less redundancy. Three
// kinds of work then alternate in priority: repairs of blocks that already have three copies (safeLane), other moves,
// and erasure coding. Each small put into an erasure-coded bucket creates such a repair, so these could starve a drain,
// and both could starve the parity checks of client-written stripes. The alternation continues while nodes are
// unreachable, because moves replace the copies on down nodes, least redundant blocks first.
func (p *planner) planTransfers() error {
	blocks, err := state.ListLanes(p.r, state.ClassRedundancy)
	var stripes []uint32
	if err == nil && len(p.cluster.GetCodes()) > 0 {
		stripes, err = state.ListLanes(p.r, state.ClassRebuild)
	}
	m := &mover{planner: p}
	if err == nil {
		m.lanes, err = state.ListLanes(p.r, state.ClassMove)
	}
	if err != nil {
		return err
	}
	// copySlots already uses the lowest bit of the random number Chance.
	safeWaits, codingLeads := p.obs.Chance&2 == 0, p.obs.Chance&8 != 0 && len(p.cluster.GetCodes()) > 0
	var safe []uint32
	if safeWaits || codingLeads {
		at, _ := slices.BinarySearch(blocks, safeLane)
		blocks, safe = blocks[:at], blocks[at:]
	}
	if err := m.planRepairs(blocks, stripes); err != nil {
		return err
	}
	repairSafe := func() error { return m.planRepairs(safe, nil) }
	var steps []func() error
	switch movesLastCopy := len(m.lanes) > 0 && m.lanes[0] <= 1; {
	case !codingLeads:
		steps = append(steps, m.planMoves, repairSafe, p.planCoding)
	case movesLastCopy:
		steps = append(steps, m.planMoves, p.planCoding, repairSafe)
	case safeWaits:
		steps = append(steps, p.planCoding, m.planMoves, repairSafe)
	default:
		steps = append(steps, p.planCoding, repairSafe, m.planMoves)
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// planRepairs orders copies of under-replicated live blocks, and the missing shards of stripes. blocks and stripes list
// their work queues (lanes). A queue's number is how many node failures would lose data, and the lowest are served
// first.
func (m *mover) planRepairs(blocks, stripes []uint32) (err error) {
	for err == nil && len(blocks)+len(stripes) > 0 {
		class, lanes, repair := state.ClassRedundancy, &blocks, m.repairBlock
		if len(blocks) == 0 || len(stripes) > 0 && stripes[0] <= blocks[0] {
			class, lanes, repair = state.ClassRebuild, &stripes, m.rebuildStripe
		}
		lane := (*lanes)[0]
		*lanes = (*lanes)[1:]
		movesFirst := lane
		if class == state.ClassRedundancy {
			movesFirst = min(lane, safeLane-1) // the other moves take turns with safe blocks
		}
		if err = m.moveBelow(movesFirst); err == nil {
			err = m.scanLaneUnless(m.whyPaused(class)(lane), class, lane, repair)
		}
	}
	return err
}

// repairBlock orders the copies that one block lacks.
func (p *planner) repairBlock(w state.DueWork) (verdict, error) {
	b, ok, err := state.BlockRow(p.r, w.Hash)
	if err != nil || !ok || b.Phase != record.Block_LIVE {
		return acted, err
	}
	if !p.hasCopySlot() {
		return full, nil
	}
	if p.isBeingWritten(b, w) {
		return blocked, nil
	}
	missing := p.redundancy(b) - p.countPlacedCopies(b)
	candidates := p.candidates(b, w)
	// Prefer nodes that are already copying the block: a spare node may have been chosen while a preferred node was
	// busy.
	slices.SortStableFunc(candidates, func(x, y uint32) int {
		return compareFalseFirst(!p.obs.isInFlight(w.Hash, x), !p.obs.isInFlight(w.Hash, y))
	})
	someBusy, isUrgent := false, p.isOnLastCopy(&p.obs, b)
	note := func(v verdict) {
		switch v {
		case acted:
			missing--
			isUrgent = false // One more copy is enough to end that.
		case full, busy:
			someBusy = true
		}
	}
	for _, node := range candidates {
		if missing > 0 && (!p.lacksSpace(node) || p.obs.isInFlight(w.Hash, node)) {
			note(p.orderCopy(b, w, node, isUrgent))
		}
	}
	if missing > 0 && !someBusy {
		note(p.orderIntoReserve(b, w, isUrgent))
	}
	switch {
	case missing <= 0:
		return acted, nil
	case someBusy:
		return busy, nil
	}
	p.addReason(state.ClassRedundancy, w.Lane, 1, p.whyNoCopy(b, w))
	return blocked, nil
}

// isBeingWritten reports whether a client may be about to finish the block. A client
// continues once a quorum of nodes has acknowledged the block, and reports the other copies
// a moment later.
func (p *planner) isBeingWritten(b *record.Block, w state.DueWork) bool {
	if p.obs.YoungFrom.IsZero() || w.Attempts > 0 || w.Lane < p.quorum(b) {
		return false
	}
	return slices.ContainsFunc(b.Copies, func(h *record.Held) bool { return !state.HeldVersion(h).Less(p.obs.YoungFrom) })
}

// hasCopySlot reports whether any node can take another copy order.
func (p *planner) hasCopySlot() bool {
	for i := range p.batches {
		if b := &p.batches[i]; len(b.orders) < b.copySlots(p.obs.Chance) {
			return true
		}
	}
	return false
}

// candidates returns the nodes that may get a copy of the block, best first. The list is rotated by the number of
// failed attempts, so that a retry uses another node. Nodes that lack space come last.
func (p *planner) candidates(b *record.Block, w state.DueWork) []uint32 {
	var roomy, scarce []uint32
	for _, node := range p.listRepairNodes(&p.obs, w.Hash, b) {
		if p.lacksSpace(node) {
			scarce = append(scarce, node)
		} else {
			roomy = append(roomy, node)
		}
	}
	return append(rotate(roomy, uint64(w.Attempts)), rotate(scarce, uint64(w.Attempts))...)
}

// orderCopy orders a node to copy the block. It returns acted if the copy is or was
// ordered, full if the node has no free slot now, and blocked if the node cannot copy the
// block. With usesReserve, the copy may take the space that is kept from other background work.
func (p *planner) orderCopy(b *record.Block, w state.DueWork, node uint32, usesReserve bool) verdict {
	at := p.batchFor(node)
	if p.isOrdered(w.Hash, node) {
		return acted
	}
	if at == nil || !at.node.Reachable {
		return blocked
	}
	sources := p.sourcesOf(&p.obs, b, node, seedOf(w.Hash)+uint64(w.Attempts))
	if len(sources) == 0 {
		if s, found := p.findComputable(&p.obs, b); found {
			return p.orderMake(s, b, node, w)
		}
		return blocked
	}
	if len(at.orders) >= at.copySlots(p.obs.Chance) || at.hasDeleteOrder(w.Hash) {
		return full
	}
	at.orders = append(at.orders, p.newCopyOrder(w.Hash, b, sources, usesReserve))
	p.actions++
	return acted
}

// isOrdered reports whether the node has an order for the block in flight or in this plan.
func (p *planner) isOrdered(h protocol.Hash, node uint32) bool {
	at := p.batchFor(node)
	return p.obs.isInFlight(h, node) || at != nil && at.hasCopyOrder(h)
}

// hasDeleteOrder reports whether the batch has a delete order for the block. There may be
// only one order for the same block and node at a time.
func (b *batch) hasDeleteOrder(h protocol.Hash) bool {
	return slices.ContainsFunc(b.deletes, func(o *pb.Order) bool { return protocol.Hash(o.Hash) == h })
}

// newCopyOrder returns an order for a node to copy a block. The order carries the version of the metadata from which it
// was planned (`o` in reclamation.md, Where versions come from).
func (p *planningState) newCopyOrder(h protocol.Hash, b *record.Block, sources []string, usesReserve bool) *pb.Order {
	return &pb.Order{
		Kind: pb.OrderKind_ORDER_KIND_COPY, Hash: h[:], Version: state.VersionToPB(p.version), Sources: sources,
		Size: b.GetStoredSize(), PlainSize: b.GetPlainSize(), CanWait: !usesReserve,
	}
}

// whyNoCopy says why a block cannot be copied now.
func (p *planner) whyNoCopy(b *record.Block, w state.DueWork) reason {
	if why := p.whyNoSource(b); why != "" {
		return reason{text: why}
	}
	var silent, filled []string
	for _, node := range p.candidates(b, w) {
		switch n := p.obs.node(node); {
		case n == nil || !n.Reachable:
			silent = append(silent, fmt.Sprint(node))
		case n.lacksSpace():
			filled = append(filled, fmt.Sprint(node))
		}
	}
	if len(filled) > 0 {
		return describeFullNodes(strings.Join(filled, ", "))
	}
	if len(silent) > 0 {
		return reason{text: "these nodes do not respond: " + strings.Join(silent, ", ")}
	}
	return reason{text: fmt.Sprintf("fewer than %d nodes can hold it", p.redundancy(b))}
}

// whyNoSource says why the block cannot be copied from any node, or returns "" if it can.
func (p *planner) whyNoSource(b *record.Block) string {
	if len(p.sourcesOf(&p.obs, b, 0, 0)) > 0 {
		return ""
	}
	switch _, computable := p.findComputable(&p.obs, b); {
	case computable:
		return ""
	case len(b.Copies) == 0:
		return "no copy is counted anywhere"
	}
	return "no node that holds it responds: " + formatHolders(b.Copies)
}

func formatHolders(held []*record.Held) string {
	var names []string
	for _, h := range held {
		names = append(names, fmt.Sprint(h.Node))
	}
	return strings.Join(names, ", ")
}
