package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// damagedScan bounds the metadata rows that one request examines. damagedPage bounds the rows read from one
	// database snapshot.
	damagedScan = 20_000
	damagedPage = 1_000
	// maxDamagedAfter bounds the size of the request's pagination cursor (After), which is a metadata table key.
	maxDamagedAfter = 8 << 10
	// maxDamagedWithout bounds the number of nodes in the request's Without field.
	maxDamagedWithout = 4096
)

// damaged lists the objects or blocks that cannot be read. There is no index for them, so each request examines a
// limited number of rows. In a cluster without such blocks the response is empty at once.
func (a *API) damaged(ctx context.Context, q *pb.DamagedRequest) (*pb.DamagedAnswer, error) {
	if len(q.GetAfter()) > maxDamagedAfter {
		return nil, invalidArgument("\"after\" must be the \"next\" of the previous page; these %d bytes are not", len(q.GetAfter()))
	}
	if len(q.GetWithout()) > maxDamagedWithout {
		return nil, invalidArgument("\"without\" lists %d nodes, and the limit is %d", len(q.GetWithout()), maxDamagedWithout)
	}
	level := pb.Level_LEVEL_STALE
	if q.GetBlocks() || q.GetUnreachable() || len(q.GetWithout()) > 0 {
		level = pb.Level_LEVEL_LINEARIZABLE
	}
	var outage state.Outage
	if q.GetUnreachable() {
		a.awaitFirstPings(ctx)
		nodes, err := read(ctx, a, level, nil, struct{}{}, readStatus)
		if err != nil {
			return nil, err
		}
		for _, n := range nodes.GetNodes() {
			seen := a.cfg.Observed(protocol.NodeID(n.GetNode()))
			outage.Note(n.GetNode(), seen.Reachable, seen.BadDisks > 0)
		}
	}
	answer := &pb.DamagedAnswer{Next: q.GetAfter()}
	for answer.RowsScanned < damagedScan && len(answer.Objects)+len(answer.Blocks) < maxHolders {
		page, err := read(ctx, a, level, nil, answer.Next, func(r state.Reader, after []byte) (*pb.DamagedAnswer, error) {
			return state.FindDamage(r, &pb.DamagedRequest{After: after, Blocks: q.GetBlocks(), Without: q.GetWithout()}, outage, damagedPage)
		})
		if err != nil {
			return nil, err
		}
		answer.Objects, answer.Blocks = append(answer.Objects, page.Objects...), append(answer.Blocks, page.Blocks...)
		answer.RowsScanned += page.RowsScanned
		if answer.Next = page.Next; page.Next == nil {
			break
		}
	}
	if len(answer.Blocks) == 0 {
		return answer, nil
	}
	return read(ctx, a, level, nil, answer, a.omitBackups)
}
