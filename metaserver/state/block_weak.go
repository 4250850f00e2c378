package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// ListWeakBlocks returns the used blocks of the stripes that are likely to survive less than the others: the weakest
// that lack pieces, and those with blocks to move. It reads up to limit rows of the schedule index for each kind.
func ListWeakBlocks(r Reader, limit int) (weak []*record.Block, err error) {
	ids, err := findWeakStripes(r, limit)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		s, _, err := StripeRow(r, id)
		if err != nil {
			return nil, err
		}
		for _, piece := range s.GetPieces() {
			b, _, err := BlockRow(r, protocol.Hash(piece.Hash))
			if err != nil {
				return nil, err
			}
			if b.GetRefs() > 0 {
				weak = append(weak, b)
			}
		}
	}
	return weak, nil
}

func findWeakStripes(r Reader, limit int) (ids []uint64, err error) {
	err = ScanWork(r, ClassRebuild, func(w DueWork) bool {
		ids = append(ids, StripeOfWork(w.Hash))
		return len(ids) < limit
	})
	if err != nil {
		return nil, err
	}
	var failed error
	err = ScanWork(r, ClassMove, func(w DueWork) bool {
		var b *record.Block
		b, _, failed = BlockRow(r, w.Hash)
		for _, l := range b.GetStripes() {
			ids = append(ids, l.Stripe)
		}
		limit--
		return failed == nil && limit > 0
	})
	slices.Sort(ids)
	return slices.Compact(ids), cmp.Or(err, failed)
}
