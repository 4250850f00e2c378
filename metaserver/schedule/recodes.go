package schedule

import (
	"math"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxRecodeScan bounds, per work queue, the stripes due for replacement whose block records one plan reads.
const maxRecodeScan = 256

// planRecodes handles stripes that contain unreferenced blocks. It dissolves those that no block needs, and regroups
// the live blocks of the others into new stripes.
func (c *coder) planRecodes() error {
	if c.isPaused(state.ClassRecode) {
		return c.scanLanes(state.ClassRecode, c.whyPaused(state.ClassRecode), nil)
	}
	if err := c.scanLane(state.ClassRecode, state.RecodeDissolve, c.dissolveStripe); err != nil {
		return err
	}
	for _, lane := range []uint32{state.RecodeSoon, state.RecodeLater} {
		ripe := c.ripeUpto(state.ClassRecode, lane)
		upto := ripe
		if slices.ContainsFunc(c.obs.Nodes, isFullAndReachable) {
			upto = math.MaxInt64
		}
		if _, err := c.scanUpto(state.ClassRecode, lane, upto, maxRecodeScan, c.replaceStripe); err != nil {
			return err
		}
		younger, err := c.listYounger(state.ClassRecode, lane, ripe, 1)
		if err != nil {
			return err
		}
		c.addWaiting(state.ClassRecode, lane, len(younger), recodeWaitText(lane))
	}
	return nil
}

func recodeWaitText(lane uint32) string {
	if lane == state.RecodeSoon {
		return "the grace period to end"
	}
	return "more of their blocks to be deleted, or the time of --recode-within to pass"
}

func (c *coder) dissolveStripe(w state.DueWork) (verdict, error) {
	switch s := c.readStripe(state.StripeOfWork(w.Hash)); {
	case s == nil:
		return acted, c.failed
	case c.mayDissolve(s):
		if stays := c.leaveOverBeforeDissolving(s); !stays {
			return addStripe(&c.dissolves, s.id), nil
		}
	}
	c.addWaiting(w.Class, w.Lane, 1, "their blocks to have enough copies, or a new stripe that is whole")
	return blocked, c.failed
}

// replaceStripe regroups the blocks that still depend on a stripe into new stripes. If no block can expect a new
// stripe, they fall back to replication. That costs m+1 copies of each, so they first wait for a new stripe to fill,
// for as long as newly written blocks do.
func (c *coder) replaceStripe(w state.DueWork) verdict {
	s := c.readStripe(state.StripeOfWork(w.Hash))
	if s == nil {
		return blocked
	}
	// If a shard is on a full node, skip the initial delay before replacing the stripe, but never the backoff after a
	// failure.
	left := c.timeUntilDue(w)
	if left > 0 && (w.Attempts > 0 || !slices.ContainsFunc(s.Pieces, func(piece *record.Piece) bool { return c.refusesClients(piece.Node) })) {
		return blocked
	}
	members, underWay := c.sortBlocks(s)
	switch {
	case left == 0 && !underWay && (len(members) == 0 || w.Attempts >= maxStripeAttempts):
		return addStripe(&c.ends, s.id)
	case len(members) > 0 && c.whyNoParityOrder != "":
		c.addWaiting(w.Class, w.Lane, 1, c.whyNoParityOrder)
		return blocked
	}
	var pools []*pool
	for _, m := range members {
		lane := state.CodeLane(s.code, m.row.StoredSize)
		if c.offer(lane, m) == full {
			c.overdue = nil // later rows may fill their new stripes
			return full
		}
		pools = append(pools, c.poolOf(lane))
	}
	timeout := state.AddWait(w.DueUnixMs, state.CodeAfterMs(c.cluster))
	if !underWay && (w.DueUnixMs == 0 || timeout <= c.ripeUpto(w.Class, w.Lane)) {
		c.overdue = append(c.overdue, overdueStripe{s.id, pools})
	} else {
		c.addWaiting(w.Class, w.Lane, 1, "their blocks to find partners, and the new stripes to be sealed")
	}
	return blocked
}

// sortBlocks returns the blocks that need a stripe and can join another one now. underWay says that some other block
// is about to get a new stripe, or may once its node responds.
func (c *coder) sortBlocks(s *stripe) (members []member, underWay bool) {
	for at, b := range c.blocksOf(s)[:s.code.Data()] {
		h, use := s.hashAt(at), s.Pieces[at].Use
		switch {
		case use == pb.PieceUse_PIECE_USE_UNUSED || use == pb.PieceUse_PIECE_USE_REPLACED:
		case c.obs.hasComputedParity(h) || slices.ContainsFunc(b.Stripes, isFormingLink):
			underWay = true
		case !state.CanJoinStripe(b, state.BlockCode(b)):
		case use == pb.PieceUse_PIECE_USE_OTHER:
			underWay = underWay || !b.LeftOver && !c.needsCopyToLeave(s, b) // the block is queued for erasure coding
		case len(c.sourcesOf(&c.obs, b, 0, 0)) == 0:
			underWay = true
		default:
			members = append(members, member{hash: h, row: b, replaces: true})
		}
	}
	return members, underWay
}

// needsCopyToLeave reports whether a block must return to replication before it can join a stripe of its new code. The
// parity computation needs a file of the block, and no node is left on which to rebuild its shard.
func (c *coder) needsCopyToLeave(s *stripe, b *record.Block) bool {
	return c.countPlacedCopies(b) == 0 && len(c.sourcesOf(&c.obs, b, 0, 0)) == 0 &&
		len(c.placing.FreeNodes(s.Stripe)) == 0 && c.layoutFits(state.BlockCode(b))
}

func isFormingLink(l *record.StripeLink) bool { return l.State == pb.StripeState_STRIPE_STATE_FORMING }
