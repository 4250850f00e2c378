package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Prepare returns the blocks that a client need not upload, because they already have a write quorum of non-suspect
// copies. It never returns a block of a stripe with unverified parity (BornIsPrivate). If the bucket is erasure coded
// at write time, it also omits blocks whose copies tolerate fewer failures than the code. It takes at most
// protocol.MaxTouchBatch hashes.
func Prepare(r Reader, q *pb.PrepareRequest) (*pb.PrepareAnswer, error) {
	if len(q.Hashes)%protocol.HashSize != 0 || len(q.Hashes) > protocol.MaxTouchBatch*protocol.HashSize {
		return nil, protocol.Errorf(protocol.InvalidArgument, "a request must contain at most %d whole hashes of %d bytes each, not %d bytes",
			protocol.MaxTouchBatch, protocol.HashSize, len(q.Hashes))
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	bucket := &record.Bucket{}
	if _, err := load(r, keyBucket(q.Bucket), bucket); err != nil {
		return nil, err
	}
	asked := settingsOf(cluster).forReference(askedByBucket(bucket))
	ans := &pb.PrepareAnswer{
		Live: make([]bool, len(q.Hashes)/protocol.HashSize), Version: VersionToPB(PresentVersion(cluster)), LayoutVersion: cluster.LayoutVersion,
		Redundancy: asked.redundancy, Quorum: asked.quorum, HasQuota: hasQuota(bucket), BlockSize: bucket.BlockSize, CutByContent: bucket.CutByContent,
		DefaultBlockSize: cluster.Settings.GetDefaultBlockSize(), Compression: bucket.Compression,
	}
	if q.Bucket == protocol.GatewayBucket { // A part counts for the bucket of its multipart upload.
		ans.HasQuota = cluster.QuotasUsed || cluster.Limits > 0
	} else if !ans.HasQuota {
		if ans.HasQuota, err = ownerHasQuota(r, cluster, q.Bucket); err != nil {
			return nil, err
		}
	}
	if bucket.CodeWrites {
		offerStripes(ans, cluster, protocol.Code(bucket.Code))
	}
	zones := &zoneReader{r: r}
	for i := range ans.Live {
		b := &record.Block{}
		if _, err := load(r, keyBlock(hashAt(q.Hashes, i)), b); err != nil {
			return nil, err
		}
		if ans.Live[i], err = canReference(cluster, zones, b, askedByBucket(bucket)); err != nil {
			return nil, err
		}
		if bucket.CodeWrites && !isSealedIn(b) && len(trustedNodes(cluster, b)) < int(CopiesLike(protocol.Code(bucket.Code))) {
			ans.Live[i] = false
		}
		if ans.Known != nil {
			ans.Known[i] = b.Phase != record.Block_NONE
		}
	}
	return ans, nil
}

// offerStripes allows write-time stripes for a bucket, unless too many stripes wait for their parity check.
func offerStripes(ans *pb.PrepareAnswer, cluster *record.Cluster, code protocol.Code) {
	ans.WriteCode, ans.Redundancy = uint32(code), max(ans.Redundancy, CopiesLike(code))
	if cluster.GetCounters().GetBornStripes() >= MaxBornStripes {
		ans.StripeObstacle = pb.StripeObstacle_STRIPE_OBSTACLE_BACKLOG
		return
	}
	ans.Known = make([]bool, len(ans.Live))
}

func canReference(cluster *record.Cluster, zones *zoneReader, b *record.Block, redundancy uint32) (bool, error) {
	if b.Phase != record.Block_LIVE && b.Phase != record.Block_UNREFERENCED || IsBornIn(b) {
		return false, nil
	}
	quorum := quorumWith(settingsOf(cluster), b, redundancy)
	if strength, err := strengthByStripes(zones.r, cluster, b, 0, hasBytes); err != nil || strength >= max(int(quorum), 1) {
		return err == nil, err
	}
	trusted := trustedNodes(cluster, b)
	if len(trusted) < int(quorum) {
		return false, nil
	}
	// Garbage is not repaired, so it may be from a time without the second machine.
	if b.Phase == record.Block_UNREFERENCED && AwaitedMember(cluster) != "" && isOnOneMachine(cluster.Mirror, trusted) {
		return false, nil
	}
	return zones.spans(trusted, int(min(cluster.Settings.GetQuorumZones(), quorum)))
}

// zoneReader reads the zones of nodes, each at most once.
type zoneReader struct {
	r     Reader
	known map[uint32]string
}

// spans reports whether the nodes lie in at least this many zones.
func (z *zoneReader) spans(nodes []uint32, needed int) (bool, error) {
	if needed < 2 {
		return true, nil
	}
	if z.known == nil {
		z.known = map[uint32]string{}
	}
	var zones []string
	for _, id := range nodes {
		if _, known := z.known[id]; !known {
			n := &record.Node{}
			if _, err := load(z.r, keyNode(id), n); err != nil {
				return false, err
			}
			z.known[id] = n.Zone
		}
		zones = append(zones, z.known[id])
	}
	return countDistinct(zones) >= needed, nil
}
