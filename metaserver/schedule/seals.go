package schedule

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxStripeAttempts is the number of failed attempts after which a stripe under construction is dissolved, or the
// blocks of a stripe awaiting replacement fall back to replication.
const maxStripeAttempts = 6

// planSeals completes and finalizes (seals) the stripes under construction, and orders parity checks for unverified
// client-written stripes.
func (p *planner) planSeals() error {
	return p.scanLanes(state.ClassSeal, p.whyPaused(state.ClassSeal), func(w state.DueWork) (verdict, error) {
		s := p.readStripe(state.StripeOfWork(w.Hash))
		if s == nil {
			return acted, p.failed
		}
		v, why := p.formStripe(s, w)
		if why.text != "" {
			p.addReason(w.Class, w.Lane, 1, why)
		}
		return v, p.failed
	})
}

// formStripe advances a stripe that is under construction or awaits its parity check, or says what it waits for.
func (p *planner) formStripe(s *stripe, w state.DueWork) (v verdict, why reason) {
	switch {
	case s.isUnverified():
		v, why.text = p.orderParityCheck(s, w)
		return v, why
	case p.isHopeless(s, w) && p.mayDissolve(s):
		return addStripe(&p.dissolves, s.id), reason{}
	case w.Lane == state.SealLacking:
		// Wait until all of the stripe's nodes can take shards. Otherwise only a parity shard might be left for the
		// node that computed the parity, and a different node must recompute each parity shard to verify it
		// (ParityTwice).
		if why := p.whyNodesTakeNoPiece(p.placing.FreeNodes(s.Stripe), p.mayFreeSpace(s)); why.text != "" {
			return blocked, why
		}
		if !p.hasCopySlot() {
			return full, reason{}
		}
		return p.orderMissingPieces(s, w), reason{}
	case !p.placing.IsWhole(p.cluster, s.Stripe):
		return blocked, reason{text: "shards that have to move, or that are on nodes whose inventory is outstanding"}
	case !p.placing.IsSpread(p.cluster, s.Stripe):
		return blocked, reason{text: "the stripe would not survive the loss of a zone; it is dissolved when its blocks have their copies"}
	case !p.isBackedUp(s):
		if p.hasTooManyForming() || slices.ContainsFunc(p.obs.Nodes, respondsWithoutSpace) {
			p.needBackup(BackupNow)
		} else {
			p.needBackup(BackupSoon)
		}
		return blocked, reason{text: p.withBackupFailure("the next backup of the metadata, because the newest one does not know where the shards are")}
	}
	return addStripe(&p.seals, s.id), reason{}
}

// isBackedUp reports whether the newest metadata backup records all shards of a new stripe. Until then, the backup
// refers only to the blocks' replicas, which are dropped once the stripe is finalized (sealed).
func (p *planner) isBackedUp(s *stripe) bool {
	pin := p.cluster.GetBackupPin()
	return !p.obs.MakesBackups || pin.GetComplete() && !state.VersionFromPB(pin.After).Less(state.VersionFromPB(s.Placed))
}

// isHopeless reports whether a stripe under construction cannot be completed, or would need replacing as soon as it was
// complete.
func (p *planner) isHopeless(s *stripe, w state.DueWork) bool {
	spent := 0
	for _, piece := range s.Pieces {
		switch piece.Use {
		case pb.PieceUse_PIECE_USE_OTHER:
			return true
		case pb.PieceUse_PIECE_USE_UNUSED:
			spent++
		}
	}
	wanted, free := p.placing.WantedForStripe(s.code, s.Partition), p.placing.FreeNodes(s.Stripe)
	if w.Attempts >= maxStripeAttempts || 4*spent >= s.code.Data() || !p.canHoldStripe(s.code, wanted) {
		return true
	}
	freesSpace := p.mayFreeSpace(s)
	onlyParityLacks := !slices.ContainsFunc(s.Pieces[:s.code.Data()], func(piece *record.Piece) bool { return !slices.Contains(wanted, piece.Node) })
	return slices.ContainsFunc(free, func(node uint32) bool {
		n := p.obs.node(node)
		isFull := n != nil && n.Reachable && n.lacksSpaceFor(freesSpace)
		lacksItsParity := node == s.Surveyor && onlyParityLacks && w.Lane == state.SealLacking
		return isFull || lacksItsParity
	})
}

// canHoldStripe reports whether a stripe with a shard on each of these nodes could be sealed.
func (p *planningState) canHoldStripe(code protocol.Code, nodes []uint32) bool {
	s := &record.Stripe{Code: uint32(code)}
	for _, node := range nodes {
		s.Pieces = append(s.Pieces, &record.Piece{Node: node})
	}
	return len(nodes) == code.Pieces() && p.placing.IsSpread(p.cluster, s)
}
