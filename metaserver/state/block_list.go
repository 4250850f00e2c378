package state

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ListBlocks answers with a page of block records in hash order. Each has the same fields
// as the answer of BlockInfo, except the nodes where the block belongs. A limit of zero or
// above protocol.MaxInventoryPage means protocol.MaxInventoryPage.
func ListBlocks(r Reader, q *pb.BlockListRequest) (*pb.BlockListAnswer, error) {
	lower := []byte{tableBlocks}
	if len(q.After) > 0 {
		if _, err := protocol.HashFromBytes(q.After); err != nil {
			return nil, err
		}
		lower = append(keyBlock(q.After), 0)
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	limit := int(min(cmp.Or(q.Limit, protocol.MaxInventoryPage), protocol.MaxInventoryPage))
	ans := &pb.BlockListAnswer{Version: VersionToPB(PresentVersion(cluster)), Floor: VersionToPB(floorOf(cluster, &record.Block{}))}
	var failed error
	err = scanRowsBetween(r, lower, prefixEnd([]byte{tableBlocks}), func(key []byte, b *record.Block) bool {
		if len(ans.Blocks) == limit {
			ans.Next = ans.Blocks[limit-1].Hash
			return false
		}
		info := recordInfo(cluster, append([]byte(nil), key[1:]...), b)
		ans.Blocks, failed = append(ans.Blocks, info), fillStripes(info, r, cluster, nil, b)
		return failed == nil
	})
	return ans, cmp.Or(err, failed)
}

// recordInfo converts a block's record to the form of the protocol.
func recordInfo(cluster *record.Cluster, hash []byte, b *record.Block) *pb.BlockInfoAnswer {
	ans := &pb.BlockInfoAnswer{
		Hash: hash, Phase: phaseName(b.Phase), References: b.Refs, Floor: VersionToPB(floorOf(cluster, b)),
		PlainSize: b.PlainSize, StoredSize: b.StoredSize, Copies: blockCopies(cluster, b.Copies),
		Drops: blockCopies(cluster, b.Drops), Pending: b.Pending,
		Redundancy: redundancyOf(b, cluster.Settings.GetRedundancy()), Version: VersionToPB(PresentVersion(cluster)),
	}
	fillAskedRedundancies(ans, b)
	return ans
}
