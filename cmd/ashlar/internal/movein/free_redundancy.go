package movein

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// lastCopiesTimeout bounds the wait for copies that are being written.
	lastCopiesTimeout, lastCopiesPause = 20 * time.Second, 100 * time.Millisecond
	// maxAwaitedBlocks is the number of under-replicated blocks beyond which Free refuses without waiting.
	maxAwaitedBlocks = 1000
	// classRedundancy is the class of work that has one row for each under-replicated block.
	classRedundancy = 1
)

// checkRedundancy refuses while blocks lack copies. While clients write, some new blocks always have only their write
// quorum. So in a healthy cluster it waits for the blocks that lack copies at first, and ignores later ones.
func (f Free) checkRedundancy(ctx context.Context) error {
	var awaited []*pb.WorkRow
	for begun, isFirst := time.Now(), true; ; isFirst = false {
		status, err := f.Client.Status(ctx)
		lacking := max(status.GetAtRiskBlocks(), status.GetUnreadableBlocks(), status.GetCounters().GetUnderReplicatedBlocks())
		if err != nil || lacking == 0 {
			return err
		}
		work, err := admin.New(f.Client).Work(ctx, &pb.WorkListRequest{Class: classRedundancy, Limit: maxAwaitedBlocks})
		if err != nil {
			return err
		}
		if isFirst {
			awaited = work.GetRows()
		} else {
			awaited = keepListed(awaited, work.GetRows())
		}
		isHealthy := status.GetAtRiskIsListed() && !work.GetMore()
		switch {
		case isHealthy && len(awaited) == 0:
			return nil
		case !isHealthy || time.Since(begun) > lastCopiesTimeout:
			return refuseFree("Ashlar has too few copies of %s; wait for the repair, which `ashlar doctor` shows", text.Count(lacking, "block"))
		case !sleep.For(ctx, lastCopiesPause):
			return context.Cause(ctx)
		}
	}
}

// keepListed returns the rows whose blocks are still in list.
func keepListed(rows, list []*pb.WorkRow) []*pb.WorkRow {
	return slices.DeleteFunc(rows, func(row *pb.WorkRow) bool {
		return !slices.ContainsFunc(list, func(other *pb.WorkRow) bool { return bytes.Equal(row.GetHash(), other.GetHash()) })
	})
}
