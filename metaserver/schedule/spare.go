package schedule

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Much time can pass between dropping a copy from the record and deleting its file, and the copies that justified the
// drop can be lost meanwhile. So each delete rechecks whether the block can do without the file (reclamation.md,
// Spare).

// needsDroppedFile reports whether a block may need, for its redundancy, a file whose delete is pending on the node. A
// file that could be dropped again now is never needed; otherwise it would be reinstated and dropped in a loop.
func (p *planningState) needsDroppedFile(obs *Observation, h protocol.Hash, b *record.Block, node uint32) bool {
	return p.owesUntrustedFile(b, node) && p.isWeak(obs, b) && !p.canDrop(obs, h, b, node)
}

// owesUntrustedFile reports whether the node has a pending delete for a dropped copy that could remove its file. Such a
// delete does not affect a confirmed (trusted) copy, which is newer than the drop.
func (p *planningState) owesUntrustedFile(b *record.Block, node uint32) bool {
	_, due := owedDelete(b, node)
	c := copyOn(b, node)
	return due && b.Phase != record.Block_CONDEMNED && (c == nil || !p.isTrusted(c))
}

// isWeak reports whether a block has too few confirmed, currently readable copies or shards. An unreferenced block
// needs one copy, because a metadata backup may refer to it.
func (p *planningState) isWeak(obs *Observation, b *record.Block) bool {
	answers := func(node uint32) bool {
		n := obs.node(node)
		return n != nil && n.Reachable && !p.node(node).GetAway()
	}
	copies, wanted := 0, 1
	for _, c := range b.Copies {
		if p.isTrusted(c) && answers(c.Node) {
			copies++
		}
	}
	if b.Phase == record.Block_LIVE {
		wanted = max(p.redundancy(b), 1)
	}
	// Check the shards separately: the block's other copies may be encoded differently, and then cannot replace a
	// shard.
	isGood := func(piece *record.Piece) bool { return state.IsTrustedPiece(p.cluster, piece) && answers(piece.Node) }
	return copies < wanted || slices.ContainsFunc(p.seatsOf(b.Stripes), func(s seat) bool {
		return !s.isForming() && (!isGood(s.piece()) || s.strengthBy(isGood) < state.CopiesUpAfterDrop(p.cluster.Settings, state.CopiesLike(s.code)))
	})
}

// newSpareOrder returns the order that replaces a pending delete at version t when the block needs the file again. A
// copy order without sources makes the node verify its own file, which is then recorded as a copy. That fails if there
// is no good file, so every second attempt is a verify order, which can prove that nothing is left to delete.
func (p *planningState) newSpareOrder(w state.DueWork, t protocol.Version) *pb.Order {
	if w.Attempts%2 == 0 {
		return p.newCopyOrder(w.Hash, nil, nil, false)
	}
	return &pb.Order{Kind: pb.OrderKind_ORDER_KIND_VERIFY, Hash: w.Hash[:], Version: state.VersionToPB(t)}
}

// isSpareOrder reports whether an order came from newSpareOrder, and the delete that it replaced is still pending.
func (s *interpreter) isSpareOrder(b *record.Block, o *pb.Order) bool {
	t, _ := owedDelete(b, s.node)
	touches := o.Kind == pb.OrderKind_ORDER_KIND_COPY && len(o.Sources) == 0
	verifies := o.Kind == pb.OrderKind_ORDER_KIND_VERIFY && !o.Trusted && len(o.Form) == 0 && state.VersionFromPB(o.Version) == t
	return (touches || verifies) && s.owesUntrustedFile(b, s.node)
}

// recordSpare handles a node's response to an order to reinstate a file whose delete was pending (newSpareOrder).
func (s *interpreter) recordSpare(h protocol.Hash, b *record.Block, o *pb.Order, a *pb.OrderAnswer) error {
	verifies := o.Kind == pb.OrderKind_ORDER_KIND_VERIFY
	switch {
	case a.Outcome == pb.Outcome_OUTCOME_LOST && verifies:
		s.recordLoss(b, o)
		s.recordDelete(b, o, &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_NONE_BELOW})
	case a.Outcome == pb.Outcome_OUTCOME_HELD:
		if s.countClaim(h, b, a.Ack); verifies {
			return s.postponeRow(h, state.ClassDelete, s.node, &pb.OrderAnswer{Kind: uint32(protocol.Changed), Detail: "the node has a good file after all"})
		}
	case a.Outcome == pb.Outcome_OUTCOME_FAILED && !IsNodeFailure(o.Kind, protocol.Kind(a.Kind)):
		return s.postponeRow(h, state.ClassDelete, s.node, a)
	}
	return nil
}
