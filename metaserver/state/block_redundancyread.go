package state

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// FollowsCluster reports whether some reference to a block asks for the cluster's replication factor.
func FollowsCluster(b *record.Block) bool { return ownReferences(b) < b.Refs }

// maxConversionsRead is how many running conversions HighestConversionTarget looks at.
const maxConversionsRead = 64

// HighestConversionTarget returns at least the number of copies that any running conversion will ask for, or 0 if none runs.
func HighestConversionTarget(r Reader, c *record.Cluster) (copies uint32, err error) {
	running, err := Conversions(r, maxConversionsRead)
	for _, conversion := range running {
		if conversion.Bucket == allBuckets || len(running) == maxConversionsRead {
			return uint32(bits.Len32(c.AskedRedundancies >> 1)), err
		}
		copies = max(copies, WorthOf(cmp.Or(uint32(conversion.Code), conversion.Copies)))
	}
	return copies, err
}

// PlanRedundancy returns the cluster's settings after a request, or the reason why these nodes cannot have them.
func (p *Placing) PlanRedundancy(c *record.Cluster, q *pb.ClusterSetRequest) (*record.Settings, error) {
	set := &record.SetRedundancy{Asked: q}
	if err := validateSetRedundancy(set); err != nil {
		return nil, err
	}
	return askedSettings(c.Settings, sitesOf(p.Nodes), set)
}

// RedundancyWith returns the cluster's replication factor after these nodes have been added to the layout.
func (p *Placing) RedundancyWith(c *record.Cluster, joining []uint32) uint32 {
	sites := sitesOf(p.Nodes)
	for _, node := range joining {
		sites[node-1].state = pb.NodeState_NODE_STATE_UP
	}
	return settingsFor(c.Settings, sites).Redundancy
}

// ListPlaced returns the nodes that may hold blocks, including those that have long been down.
func (p *Placing) ListPlaced() (nodes []uint32) {
	for i, n := range p.Nodes {
		if isPlaceable(n) {
			nodes = append(nodes, uint32(i+1))
		}
	}
	return nodes
}

// EstimateBytesFollowingCluster returns the size of one copy of the blocks that have the cluster's replication factor.
func EstimateBytesFollowingCluster(c *record.Cluster) uint64 { return estimateLoads(c, nil)[0].bytes }

// strongestSample is how many objects SampleStrongest reads in each table.
const strongestSample = 256

// SampleStrongest returns the redundancy that survives most among the first objects and noncurrent versions of a bucket,
// or 0 if none has blocks. clusters is the cluster's replication factor.
func SampleStrongest(r Reader, bucket string, clusters uint32) (strongest uint32, err error) {
	for _, table := range []byte{tableObjects, tableHistory} {
		left := strongestSample
		err = cmp.Or(err, scanRows(r, keyOfName(table, bucket, ""), func(_ []byte, o *record.Object) bool {
			if asked := cmp.Or(o.Redundancy, clusters); o.BlockCount > 0 && WorthOf(asked) > WorthOf(strongest) {
				strongest = asked
			}
			left--
			return left > 0
		}))
	}
	return strongest, err
}

// LackingCopies describes the copies that blocks lack, from a sample.
type LackingCopies struct {
	// Bytes is the space that all of them need.
	Bytes uint64
	// Wanted is the replication factor of the block with the fewest copies, and Present their number.
	Wanted, Present uint32
	// Buckets have that factor as their own, the one that was changed last first. Without any, it is the cluster's.
	Buckets []string
}

// lackingSample is how many blocks ReadLackingCopies reads for each number of copies.
const lackingSample = 64

// ReadLackingCopies returns nil if no block that has a copy lacks others. It may read the settings of all buckets.
func ReadLackingCopies(r Reader) (*LackingCopies, error) {
	cluster, errCluster := ClusterRow(r)
	blocks, errBlocks := sampleLackingBlocks(r)
	if err := cmp.Or(errCluster, errBlocks); err != nil || len(blocks) == 0 {
		return nil, err
	}
	clusters, weakest, sum := cluster.Settings.GetRedundancy(), blocks[0], uint64(0)
	for _, b := range blocks {
		sum += uint64(max(int(redundancyOf(b, clusters))-len(b.Copies), 0)) * uint64(b.StoredSize)
	}
	lacking := &LackingCopies{
		Bytes:  scale(sum, cluster.Counters.GetUnderReplicatedBlocks(), uint64(len(blocks))),
		Wanted: redundancyOf(weakest, clusters), Present: uint32(len(weakest.Copies)),
	}
	_, isOwn := findLevel(weakest, lacking.Wanted)
	switch {
	case isOwn:
		var err error
		if lacking.Buckets, err = listBucketsWithFactor(r, lacking.Wanted); len(lacking.Buckets) == 0 {
			return nil, err
		}
	case lacking.Wanted != clusters:
		return nil, nil // These are the copies in place of an erasure code.
	}
	return lacking, nil
}

// sampleLackingBlocks returns those with the fewest copies first.
func sampleLackingBlocks(r Reader) (blocks []*record.Block, err error) {
	lanes, err := ListLanes(r, ClassRedundancy)
	if err != nil {
		return nil, err
	}
	for _, copies := range slices.DeleteFunc(lanes, func(copies uint32) bool { return copies == 0 }) {
		rows, err := ListDueWork(r, ClassRedundancy, copies, math.MaxInt64, Place{}, lackingSample)
		if err != nil {
			return nil, err
		}
		for _, w := range rows {
			b, found, err := BlockRow(r, w.Hash)
			if err != nil {
				return nil, err
			}
			if found {
				blocks = append(blocks, b)
			}
		}
	}
	return blocks, nil
}

func listBucketsWithFactor(r Reader, copies uint32) (buckets []string, err error) {
	var newest *pb.Version
	err = scanRows(r, []byte{tableBuckets}, func(key []byte, row *record.Bucket) bool {
		if row.Redundancy != copies {
			return true
		}
		buckets = append(buckets, string(key[1:]))
		if last := len(buckets) - 1; VersionFromPB(newest).Less(VersionFromPB(row.Version)) {
			newest, buckets[0], buckets[last] = row.Version, buckets[last], buckets[0]
		}
		return true
	})
	return buckets, err
}
