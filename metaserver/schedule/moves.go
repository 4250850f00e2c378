package schedule

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// mover collects one plan's commands for the blocks that are marked for rebalancing.
type mover struct {
	*planner
	// lanes are the rebalancing work queues that this plan has not read yet.
	lanes []uint32
	// drops and substituted are the copies to drop. Those in substituted were replaced by a copy on a fallback node
	// instead of the intended target (substitutes.go).
	drops, substituted []*record.NodeBlock
	settled            []byte
	// some is true if at least one block that is marked for rebalancing can move now, or could if nodes were less busy.
	some bool
}

// planMoves moves the blocks that are marked for rebalancing to their target nodes, those with the fewest copies first.
// It also plans the next batch of the running rebalancing scan (sweep).
func (m *mover) planMoves() error {
	if err := m.moveBelow(math.MaxUint32); err != nil {
		return err
	}
	m.flush()
	return m.planSweep(m.some)
}

// moveBelow plans moves from the unread rebalancing work queues (lanes) whose number is below end.
func (m *mover) moveBelow(end uint32) (err error) {
	for ; err == nil && len(m.lanes) > 0 && m.lanes[0] < end; m.lanes = m.lanes[1:] {
		err = m.scanLaneUnless(m.whyPaused(state.ClassMove)(m.lanes[0]), state.ClassMove, m.lanes[0], m.tryMove)
	}
	return err
}

// tryMove calls moveBlock, and records in m.some whether rebalancing can make progress.
func (m *mover) tryMove(w state.DueWork) (verdict, error) {
	v, err := m.moveBlock(w)
	m.some = m.some || v != blocked
	return v, err
}

// moveBlock advances the rebalancing of one block. First, each target node without a copy is ordered to copy the block.
// When all targets have confirmed copies and enough of them are reachable, the copies elsewhere are dropped. Finally, a
// command clears the block's rebalancing mark.
func (m *mover) moveBlock(w state.DueWork) (verdict, error) {
	b, ok, err := state.BlockRow(m.r, w.Hash)
	if err != nil || !ok || b.Phase != record.Block_LIVE {
		return acted, err
	}
	most := maxCommands * m.obs.Limits.Batch
	if len(m.drops)+len(m.substituted) >= most || len(m.settled) >= most*protocol.HashSize {
		return full, nil
	}
	s := m.standingOf(w.Hash, b)
	if s.IsInPlace() {
		m.settled = append(m.settled, w.Hash[:]...)
		m.actions++
		return acted, nil
	}
	if m.isBeingWritten(b, w) {
		return blocked, nil
	}
	if nodes := m.listSubstituted(w.Hash, b, &s); len(nodes) > 0 {
		return m.addDrops(&m.substituted, w.Hash, nodes), m.failed
	}
	if len(s.Misplaced) > 0 {
		if v := m.movePieces(b, w, s.Misplaced); len(s.Lacking) == 0 {
			return v, m.failed
		}
	}
	if len(s.Lacking) > 0 {
		return m.orderLackingCopies(b, w, &s)
	}
	if node, found := m.findSuspectTarget(b, &s); found {
		m.addWaiting(state.ClassMove, w.Lane, 1, fmt.Sprintf("the inventory of node %d is outstanding", node))
		return blocked, nil
	}
	if why := m.whySurplusStays(w.Hash, b, &s); why != "" {
		m.addWaiting(state.ClassMove, w.Lane, 1, why)
		return blocked, nil
	}
	if m.keepsCopiesUntilCoded(b, &s) {
		return m.keepCopies(w, b), nil
	}
	return m.addDrops(&m.drops, w.Hash, m.listDroppable(w.Hash, b, s.Elsewhere)), nil
}

// whySurplusStays says why no surplus copy of a block can be dropped now, or returns "" if one can.
func (p *planner) whySurplusStays(h protocol.Hash, b *record.Block, s *state.Standing) string {
	if len(s.Elsewhere) > 0 && len(p.listDroppable(h, b, s.Elsewhere)) == 0 {
		return whyZoneIsKept
	}
	if p.awaitsConversion(b) {
		return whyConversionKeepsCopies
	}
	return p.whyDropWaits(&p.obs, b, s.Targets)
}

func (m *mover) addDrops(list *[]*record.NodeBlock, h protocol.Hash, nodes []uint32) verdict {
	for _, node := range nodes {
		*list = append(*list, &record.NodeBlock{Hash: h[:], Node: node})
		m.actions++
	}
	return acted
}

// orderLackingCopies orders copies on the targets that lack one.
func (m *mover) orderLackingCopies(b *record.Block, w state.DueWork, s *state.Standing) (verdict, error) {
	if !m.hasCopySlot() {
		return full, nil
	}
	result, targets, isUrgent := blocked, s.Lacking, m.isOnLastCopy(&m.obs, b)
	if node := m.findSubstitute(w.Hash, b, s); node != 0 {
		targets = []uint32{node}
	}
	for _, node := range targets {
		if !m.lacksSpace(node) {
			isFirst := result != acted
			result = addOutcome(result, m.orderCopy(b, w, node, isFirst && isUrgent), busy)
		}
	}
	if result == blocked {
		result = m.orderIntoReserve(b, w, isUrgent)
	}
	if result != blocked {
		return result, nil
	}
	m.addReason(state.ClassMove, w.Lane, 1, m.whyTargetsLackCopies(b, s))
	return blocked, nil
}

// findSuspectTarget returns a target node whose copy of the block is unconfirmed (suspect). That node's file list must
// be checked before copies elsewhere can be dropped.
func (p *planningState) findSuspectTarget(b *record.Block, s *state.Standing) (node uint32, found bool) {
	for _, target := range s.Targets {
		if h := copyOn(b, target); h != nil && !p.isTrusted(h) {
			return target, true
		}
	}
	return 0, false
}

// whyTargetsLackCopies says why the targets do not get their copies now.
func (p *planner) whyTargetsLackCopies(b *record.Block, s *state.Standing) reason {
	if why := p.whyNoSource(b); why != "" {
		return reason{text: why}
	}
	var silent, full []string
	for _, node := range s.Lacking {
		switch n := p.obs.node(node); {
		case n == nil || !n.Reachable:
			silent = append(silent, fmt.Sprint(node))
		case n.lacksSpace():
			full = append(full, fmt.Sprint(node))
		}
	}
	if len(silent) > 0 {
		return reason{text: "these nodes do not respond: " + strings.Join(silent, ", ")}
	}
	if len(full) > 0 {
		return describeFullNodes(strings.Join(full, ", "))
	}
	return reason{text: "these nodes have no slot free: " + strings.Join(formatNodes(s.Lacking), ", "), lacksSlots: true}
}

// describeFullNodes names the nodes that have no space for background work. It includes a remedy for the operator,
// because this wait does not end by itself.
func describeFullNodes(list string) reason {
	return reason{text: "these nodes are full: " + list + " (free space there, or change the layout: docs/operate/scale.md)", lacksSpace: true}
}

func formatNodes(nodes []uint32) (out []string) {
	for _, node := range nodes {
		out = append(out, fmt.Sprint(node))
	}
	return out
}

func formatTargets(s *state.Standing) string {
	if len(s.Targets) == 0 {
		return "one node of its stripe"
	}
	return strings.Join(formatNodes(s.Targets), ", ")
}

func (m *mover) flush() {
	for items := range slices.Chunk(m.drops, m.obs.Limits.Batch) {
		m.addCommand(&record.Command{Body: &record.Command_Drop{Drop: &record.Drop{Items: items}}})
	}
	for items := range slices.Chunk(m.substituted, m.obs.Limits.Batch) {
		m.addCommand(&record.Command{Body: &record.Command_Drop{Drop: &record.Drop{Items: items, CountsSubstitutes: true}}})
	}
	for _, hashes := range m.splitHashes(m.settled) {
		m.addCommand(&record.Command{Body: &record.Command_MoveSettled{MoveSettled: &record.MoveSettled{Hashes: hashes}}})
	}
}

// hasCopyOrder reports whether the batch has a copy order for the block.
func (b *batch) hasCopyOrder(h protocol.Hash) bool {
	return slices.ContainsFunc(b.orders, func(o *pb.Order) bool { return protocol.Hash(o.Hash) == h })
}

// explainMove says what a block that is marked for rebalancing is waiting for.
func (p *planner) explainMove(h protocol.Hash, b *record.Block) (string, error) {
	s := p.standingOf(h, b)
	text := fmt.Sprintf("it is on nodes %s and belongs on %s", formatHolders(b.Copies), formatTargets(&s))
	switch node, suspect := p.findSuspectTarget(b, &s); {
	case s.IsInPlace():
		text = "it is where it belongs; its mark is to be removed"
	case len(s.Misplaced) > 0:
		text = fmt.Sprintf("its shard is to leave node %d", s.Misplaced[0].Node)
		if why := p.whyPiecesStay(b, s.Misplaced); why != "" {
			return text + "; " + why, nil
		}
	case len(s.Lacking) > 0:
		for _, node := range s.Lacking {
			if p.obs.isInFlight(h, node) {
				return fmt.Sprintf("%s; node %d was ordered to copy it", text, node), nil
			}
		}
		if p.whyNoSource(b) != "" || !p.anyTakesBlocks(s.Lacking) && p.findSubstitute(h, b, &s) == 0 {
			return text + "; " + p.whyTargetsLackCopies(b, &s).text, nil
		}
	case suspect:
		return fmt.Sprintf("%s; the inventory of node %d is outstanding", text, node), nil
	default:
		if why := p.whySurplusStays(h, b, &s); why != "" {
			return text + "; " + why, nil
		}
		text += "; the copies elsewhere are to be dropped"
	}
	return p.explainRow(h, state.ClassMove, b.Moving-1, text)
}

// anyTakesBlocks reports whether any of the nodes responds and is not full.
func (p *planner) anyTakesBlocks(nodes []uint32) bool {
	return slices.ContainsFunc(nodes, func(node uint32) bool { return p.anyReachable([]uint32{node}) && !p.lacksSpace(node) })
}

// explainUnmarked says why a misplaced block is not marked for rebalancing.
func (p *planner) explainUnmarked(b *record.Block, s *state.Standing) (string, error) {
	number, sweep, err := state.RunningSweep(p.r)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("it is on nodes %s, and the layout has it on %s", formatHolders(b.Copies), formatTargets(s))
	if sweep != nil && !sweep.Walked {
		return fmt.Sprintf("%s; sweep %d has not come to it yet", text, number), nil
	}
	return "nothing: " + text + ", which the next sweep corrects", nil
}
