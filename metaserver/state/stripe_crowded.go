package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The search for crowded stripes reads crowdedSample stripes at every crowdedStep-th partition, and those of
// crowdedMoves blocks that wait to move.
const crowdedSample, crowdedStep, crowdedMoves = 16, 32, 128

// FindCrowdedStripe returns a stripe that would not survive the loss of a zone, although its place in the layout would;
// nil if a sample has none. Repair leaves such stripes, and so did the moves of earlier releases.
func FindCrowdedStripe(r Reader) (found *record.Stripe, err error) {
	c, err := ClusterRow(r)
	if err != nil || len(c.GetCodes()) == 0 {
		return nil, err
	}
	_, sweep, err := RunningSweep(r)
	if err != nil || sweep == nil && len(c.Away) == 0 && c.GetCounters().GetMovingBlocks() == 0 {
		return nil, err
	}
	p, err := ReadPlacing(r)
	var last uint64
	visit := func(id uint64, s *record.Stripe) bool {
		last = id
		if p.isWorseThanLayout(c, s) {
			found = s
		}
		return found == nil
	}
	for partition := uint32(0); partition < protocol.Partitions && found == nil && err == nil; partition += crowdedStep {
		err = ScanStripes(r, max(last, protocol.StripeID(partition, 0)-1), crowdedSample, visit)
	}
	if found != nil || err != nil {
		return found, err
	}
	// The last few crowded stripes are too rare for the sample, but they wait to move.
	ids, err := findWeakStripes(r, crowdedMoves)
	for _, id := range ids {
		if s, _, err := StripeRow(r, id); err != nil || p.isWorseThanLayout(c, s) {
			return s, err
		}
	}
	return nil, err
}

func (p *Placing) isWorseThanLayout(c *record.Cluster, s *record.Stripe) bool {
	isUsed := func(piece *record.Piece) bool { return piece.Use != pb.PieceUse_PIECE_USE_UNUSED }
	code := protocol.Code(s.GetCode())
	if !ReplacesCopies(s.GetState()) || p.IsSpread(c, s) || !slices.ContainsFunc(s.Pieces[:code.Data()], isUsed) {
		return false
	}
	planned := p.StripeNodes(code, s.Partition)
	return !p.isCrowded(code, planned[:min(len(planned), code.Pieces())])
}
