package movein

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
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

// checkRedundancy refuses unless each block that exists now has all its copies. While clients write, some new blocks
// always have only their write quorum. So it waits for the blocks that lack copies at first, and ignores later ones.
func (f Free) checkRedundancy(ctx context.Context) error {
	var awaited []protocol.Hash
	for begun, isFirst := time.Now(), true; ; isFirst = false {
		now, err := f.readShortfall(ctx)
		if err != nil || now.blocks == 0 {
			return err
		}
		if isFirst {
			awaited = slices.Clone(now.hashes)
		}
		awaited = slices.DeleteFunc(awaited, func(h protocol.Hash) bool { return !slices.Contains(now.hashes, h) })
		switch {
		case !now.needsRepair && !now.lacksShards && len(awaited) == 0:
			return nil
		case now.needsRepair || time.Since(begun) > lastCopiesTimeout:
			return refuseFree("Ashlar has too few copies of %s; wait for the repair, which `ashlar doctor` shows", text.Count(now.blocks, "block"))
		case !sleep.For(ctx, lastCopiesPause):
			return context.Cause(ctx)
		}
	}
}

// shortfall describes the blocks that lack redundancy at one moment.
type shortfall struct {
	blocks uint64
	// hashes lists those with too few recorded copies. These are all, unless needsRepair or lacksShards is set.
	hashes []protocol.Hash
	// needsRepair means that running writes cannot explain the shortfall.
	needsRepair, lacksShards bool
}

func (f Free) readShortfall(ctx context.Context) (s shortfall, err error) {
	status, err := f.Client.Status(ctx)
	s.blocks = max(status.GetAtRiskBlocks(), status.GetUnreadableBlocks(), status.GetCounters().GetUnderReplicatedBlocks())
	if err != nil || s.blocks == 0 {
		return s, err
	}
	c := admin.New(f.Client)
	nodes, err := c.Nodes(ctx, false, true)
	if err != nil {
		return s, err
	}
	work, err := c.Work(ctx, &pb.WorkListRequest{Class: classRedundancy, Limit: maxAwaitedBlocks})
	if err != nil {
		return s, err
	}
	for _, row := range work.GetRows() {
		h, err := protocol.HashFromBytes(row.GetHash())
		if err != nil {
			return s, err
		}
		s.hashes = append(s.hashes, h)
	}
	s.needsRepair = work.GetMore() || status.GetUnreadableBlocks() > 0 || slices.ContainsFunc(nodes, mayLackRecordedCopies)
	for lack, stripes := range status.GetCounters().GetStripesByLack() {
		s.lacksShards = s.lacksShards || lack > 0 && stripes > 0
	}
	return s, nil
}

// mayLackRecordedCopies reports whether the metadata may count copies or shards on a node that cannot be read there.
func mayLackRecordedCopies(info *pb.NodeInfo) bool {
	n := info.GetNode()
	if n.GetState() == pb.NodeState_NODE_STATE_REMOVED {
		return info.GetCopies() > 0
	}
	return !n.GetReachable() || n.GetBadDisks() > 0
}
