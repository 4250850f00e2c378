package schedule

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// orderParityCheck orders a node to recompute the parity of an unverified stripe, or says why that must wait. The check
// needs a file of each data block, so a lost shard is rebuilt first. If that is impossible, the stripe's blocks fall
// back to replication.
func (p *planner) orderParityCheck(s *stripe, w state.DueWork) (v verdict, why string) {
	first := s.hashAt(0)
	switch {
	case p.obs.hasComputedParity(first):
		return acted, ""
	case w.Attempts >= maxStripeAttempts:
		return addStripe(&p.ends, s.id), ""
	case !p.hasCopySlot():
		return full, ""
	}
	descriptor, holders := &pb.Recipe{Stripe: s.id, Code: s.Code}, []uint32(nil)
	for at, b := range p.blocksOf(s)[:s.code.Data()] {
		piece := s.Pieces[at]
		sources := p.sourcesFrom(&p.obs, b, piece.Node, 0)
		switch isGone := piece.Node == 0 || p.isAway(piece.Node); {
		case len(sources) > 0:
		case isGone && len(p.placing.FreeNodes(s.Stripe)) == 0:
			return addStripe(&p.ends, s.id), ""
		default:
			return blocked, "shards that have to be rebuilt, or that are on nodes that do not respond"
		}
		descriptor.Pieces = append(descriptor.Pieces, &pb.RecipePiece{Hash: piece.Hash, Form: piece.Form, Size: piece.Size, Sources: sources})
		holders = append(holders, piece.Node)
	}
	// Prefer a node that holds a data shard, because it has one block fewer to fetch.
	if holders = slices.DeleteFunc(holders, func(node uint32) bool { return !p.responds(node) }); len(holders) == 0 {
		holders = p.placing.WantedForStripe(s.code, s.Partition)
	}
	parityNode := p.chooseParityNode(holders, first)
	if parityNode == nil {
		return blocked, ""
	}
	parityNode.addOrder(&pb.Order{Kind: pb.OrderKind_ORDER_KIND_SURVEY, Hash: first[:], Version: state.VersionToPB(p.version), Recipe: descriptor, CanWait: true})
	return acted, ""
}

// isParityCheck reports whether a parity order verifies an existing stripe instead of creating one: only such orders
// carry checksums of the shards' encodings (Form). Looking the stripe up would not work, because a response may arrive
// after the stripe is gone, and must not recreate it.
func isParityCheck(o *pb.Order) bool {
	pieces := o.GetRecipe().GetPieces()
	return len(pieces) > 0 && len(pieces[0].Form) > 0
}

func (p *planner) responds(node uint32) bool {
	n := p.obs.node(node)
	return n != nil && n.Reachable && p.isMember(node)
}
