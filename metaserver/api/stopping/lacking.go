package stopping

import (
	"math"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxLacking bounds the blocks and stripes that one question examines. Running writes cannot explain more.
const maxLacking = 10_000

// Lacking has the blocks and stripes that cannot be read without some nodes, but wait for another copy or shard.
type Lacking struct {
	// Work has their rows in the schedule. If More is set, there are too many to tell.
	Work *pb.WorkListAnswer
	// Holders has the nodes of each row.
	Holders [][]uint32
	// Shards counts the shards on those nodes whose stripes can spare none.
	Shards uint64
	// SingleCopies counts the blocks of the whole cluster that have one copy, and wait for a second.
	SingleCopies uint64
}

// ListLacking reads only the schedule of repairs, so its cost does not grow with the cluster's size.
func ListLacking(r state.Reader, nodes []uint32) (Lacking, error) {
	l := Lacking{Work: &pb.WorkListAnswer{}}
	cluster, err := state.ClusterRow(r)
	if err != nil || len(nodes) == 0 {
		return l, err
	}
	var weak []state.DueWork
	lastLane := min(uint32(len(nodes)), cluster.GetSettings().GetQuorum())
	for _, class := range []uint32{state.ClassRedundancy, state.ClassRebuild} {
		// The lane is the number of copies that the block or the stripe is worth. No wait repairs those of lane 0.
		for lane := uint32(1); lane <= lastLane; lane++ {
			rows, err := state.ListDueWork(r, class, lane, math.MaxInt64, state.Place{}, maxLacking+1-len(weak))
			if err != nil {
				return l, err
			}
			weak = append(weak, rows...)
		}
	}
	if len(weak) > maxLacking {
		l.Work.More = true
		return l, nil
	}
	for _, w := range weak {
		holders, err := listHolders(r, w)
		if err != nil {
			return l, err
		}
		own := slices.DeleteFunc(slices.Clone(holders), func(id uint32) bool { return !slices.Contains(nodes, id) })
		if isNeeded(w, own) {
			l.Work.Rows = append(l.Work.Rows, &pb.WorkRow{Class: w.Class, Lane: w.Lane, Hash: w.Hash[:]})
			l.Holders = append(l.Holders, holders)
		}
		switch {
		case w.Lane > 1:
		case w.Class == state.ClassRebuild:
			l.Shards += uint64(len(own))
		default:
			l.SingleCopies += uint64(len(holders))
		}
	}
	return l, nil
}

// isNeeded reports whether the block or stripe of w cannot be read without the copies or shards on these nodes.
func isNeeded(w state.DueWork, nodes []uint32) bool { return len(nodes) >= int(w.Lane) }

// listHolders returns none for a block that can be read from its stripe.
func listHolders(r state.Reader, w state.DueWork) (nodes []uint32, err error) {
	if w.Class == state.ClassRebuild {
		stripe, _, err := state.StripeRow(r, state.StripeOfWork(w.Hash))
		for _, piece := range stripe.GetPieces() {
			nodes = append(nodes, piece.GetNode())
		}
		return nodes, err
	}
	block, found, err := state.BlockRow(r, w.Hash)
	if !found || state.IsCoded(block) {
		return nil, err
	}
	for _, held := range block.GetCopies() {
		nodes = append(nodes, held.GetNode())
	}
	return nodes, err
}
