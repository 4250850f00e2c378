package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// damagedScan bounds the rows that one request examines, damagedPage those read from
	// one view.
	damagedScan = 20_000
	damagedPage = 1_000
	// maxDamagedAfter bounds the size of a request's field after, which is a key of the
	// state.
	maxDamagedAfter = 8 << 10
)

// damaged lists the objects with blocks that have no copy left. There is no index for them,
// so each request examines a limited number of objects. In a cluster without such blocks
// the answer is empty at once.
func (a *API) damaged(ctx context.Context, q *pb.DamagedRequest) (*pb.DamagedAnswer, error) {
	if len(q.GetAfter()) > maxDamagedAfter {
		return nil, invalidArgument("after is what the page before gave as next, not %d bytes", len(q.GetAfter()))
	}
	answer, after := &pb.DamagedAnswer{}, q.GetAfter()
	for answer.RowsScanned < damagedScan && len(answer.Objects) < maxHolders {
		page, err := read(ctx, a, pb.Level_LEVEL_STALE, nil, after, damagedObjects)
		if err != nil {
			return nil, err
		}
		answer.Objects = append(answer.Objects, page.Holders...)
		answer.RowsScanned += uint64(page.Scanned)
		if answer.Next, after = page.Next, page.Next; after == nil {
			break
		}
	}
	return answer, nil
}

func damagedObjects(r state.Reader, after []byte) (state.HolderPage, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return state.HolderPage{}, err
	}
	noneAtZero := func(counts []uint64) bool { return len(counts) == 0 || counts[0] == 0 }
	if c := cluster.GetCounters(); noneAtZero(c.GetReferencedByCopies()) && noneAtZero(c.GetStripesByStrength()) {
		return state.HolderPage{}, nil
	}
	return state.FindDamagedObjects(r, after, damagedPage)
}
