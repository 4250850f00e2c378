package state

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Each reference from an object to a block specifies either a replication factor or an erasure code. Rows store both in
// the same field, because every code's number is above every replication factor.

// Default delays for erasure coding and re-encoding, in milliseconds.
const (
	DefaultCodeAfterMs    = 24 * 3600 * 1000
	DefaultRecodeWithinMs = 30 * 24 * 3600 * 1000
)

// CodeAfterMs returns how long a block waits before it joins a stripe.
func CodeAfterMs(c *record.Cluster) uint64 {
	return cmp.Or(c.GetSettings().GetCodeAfterMs(), DefaultCodeAfterMs)
}

// RecodeWithinMs returns how long a stripe waits to be re-encoded if only a few of its blocks no longer need it.
func RecodeWithinMs(c *record.Cluster) uint64 {
	return cmp.Or(c.GetSettings().GetRecodeWithinMs(), DefaultRecodeWithinMs)
}

// SplitRedundancy decodes a row's redundancy field into a replication factor and an erasure code. At least one of the
// two is 0.
func SplitRedundancy(redundancy uint32) (copies uint32, code protocol.Code) {
	if redundancy > protocol.MaxRedundancy {
		return 0, protocol.Code(redundancy)
	}
	return redundancy, 0
}

// askedByBucket returns the redundancy for a bucket's new block references: its erasure code, or else its replication
// factor.
func askedByBucket(row *record.Bucket) uint32 { return cmp.Or(row.Code, row.Redundancy) }

// CopiesLike returns the number of copies that tolerates as many failures as an erasure code.
func CopiesLike(code protocol.Code) uint32 { return uint32(code.Parity()) + 1 }

// WorthOf returns the number of copies that tolerates as many failures as a replication factor or an erasure code.
func WorthOf(redundancy uint32) uint32 {
	copies, code := SplitRedundancy(redundancy)
	return max(copies, CopiesLike(code))
}

// CopiesUntilCoded returns the number of copies that is worth as much as the erasure code that a block waits for, or 0.
func CopiesUntilCoded(b *record.Block) uint32 {
	if code, _ := askedCode(b); code != 0 && !isSealedIn(b) {
		return CopiesLike(code)
	}
	return 0
}

// askedCode returns the strongest erasure code that references to a block request, and how many references request any
// code. The code with the most parity shards wins, then the one with the fewest data shards.
func askedCode(b *record.Block) (best protocol.Code, refs uint64) {
	for _, l := range b.GetLevels() {
		if _, code := SplitRedundancy(l.Redundancy); code != 0 {
			if refs += l.Refs; code.Parity() > best.Parity() {
				best = code // the levels are sorted by k
			}
		}
	}
	return best, refs
}

// BlockCode returns the erasure code that a block should have. It is 0 unless the block is referenced and all
// references request erasure coding.
func BlockCode(b *record.Block) protocol.Code {
	if code, refs := askedCode(b); refs == b.GetRefs() {
		return code
	}
	return 0
}

// copiesForCode returns how many copies a block needs for its references that ask for an erasure code. clusters is the
// cluster's replication factor. A block that cannot be coded must tolerate as many failures as the object's other
// blocks.
func copiesForCode(b *record.Block, clusters uint32) uint32 {
	switch code, _ := askedCode(b); {
	case isSealedIn(b):
		return 0
	case b.LeftOver || !hasCodableSize(b):
		return max(clusters, CopiesLike(code))
	}
	return clusters
}

func hasCodableSize(b *record.Block) bool {
	return b.StoredSize >= protocol.MinCodedSize && b.StoredSize <= protocol.MaxCodedSize
}

// CodeLane returns the work queue (lane) of ClassCode for a block whose size can be coded. Each doubling of the size
// has eight lanes, so the sizes in one differ by at most an eighth.
func CodeLane(code protocol.Code, storedSize uint32) uint32 {
	size := max(storedSize, protocol.MinCodedSize)
	length := bits.Len32(size)
	return uint32(code)<<8 | uint32(length-bits.Len32(protocol.MinCodedSize))<<3 | size>>(length-4)&7
}

// SplitCodeLane decodes the number of an erasure coding work queue (lane) into its code and block size class. Larger
// blocks have higher classes.
func SplitCodeLane(lane uint32) (code protocol.Code, sizeClass uint32) {
	return protocol.Code(lane >> 8), lane & 0xff
}

// CheckCode returns an error if the nodes are not enough for a code, or if its stripes would not survive the loss
// of one of several zones.
func (p *Placing) CheckCode(code protocol.Code, acceptZoneLoss bool) error {
	switch fit := p.fitOf(code); {
	case fit.Nodes < code.Pieces():
		return protocol.Errorf(protocol.PreconditionFailed, "the erasure code %s needs %d nodes, and the layout has %d; add nodes, or choose a smaller code",
			code, code.Pieces(), fit.Nodes)
	case !acceptZoneLoss && fit.LosesZone():
		return protocol.Errorf(protocol.PreconditionFailed,
			"the erasure code %s would not survive the loss of a zone, because some zone would hold more than %d of its %d shards; choose another code, or add --accept-zone-loss",
			code, code.Parity(), code.Pieces())
	}
	return nil
}

func (p *Placing) fitOf(code protocol.Code) placement.Fit {
	return placement.FitOf(code, placeableZones(sitesOf(p.Nodes)))
}

func countEqual(zones []string, zone string) (count int) {
	for _, other := range zones {
		if other == zone {
			count++
		}
	}
	return count
}

func findCode(c *record.Cluster, code uint32) (at int, found bool) {
	return slices.BinarySearchFunc(c.GetCodes(), code, func(u *pb.CodeUse, code uint32) int { return cmp.Compare(u.Code, code) })
}

func validateBucketCode(q *record.PutBucket) error {
	switch {
	case q.Code == 0 && q.CodeWrites:
		return protocol.Errorf(protocol.InvalidArgument, "writes can be coded only in a bucket with an erasure code; give it one, such as 4+2 or auto")
	case q.Code == 0:
		return nil
	case q.Redundancy != 0:
		return protocol.Errorf(protocol.InvalidArgument, "a bucket has a replication factor or an erasure code, not both")
	case q.Bucket == protocol.BackupBucket:
		return protocol.Errorf(protocol.InvalidArgument,
			"backups of the metadata cannot have an erasure code, because they must be readable without the metadata")
	}
	return protocol.Code(q.Code).Check()
}

// guardCode refuses a change of a bucket's erasure code if the cluster cannot support the new code. An unchanged code
// is always accepted.
func (a *applier) guardCode(row *record.Bucket, q *record.PutBucket) error {
	if q.Code == 0 || q.Code == row.Code {
		return nil
	}
	if _, known := findCode(a.cluster, q.Code); !known && len(a.cluster.Codes) >= protocol.MaxCodes && a.findIdleCode() < 0 {
		return protocol.Errorf(protocol.LimitExceeded,
			"buckets, stripes and waiting blocks have %d different erasure codes, which is the limit; choose one of them, such as %s, or change the buckets of one and wait until its stripes are gone",
			protocol.MaxCodes, protocol.Code(a.cluster.Codes[0].Code))
	}
	return a.placing().CheckCode(protocol.Code(q.Code), q.AcceptZoneLoss)
}

// findIdleCode returns the index in Cluster.Codes of an erasure code that no bucket, stripe or queued block uses, or
// -1. A staged upload or a shared block may still request that code. Once the code is removed, such blocks have no
// stripe placement and stay replicated.
func (a *applier) findIdleCode() int {
	present, err := currentCodes(a, a.cluster)
	a.noteError(err)
	lanes, err := ListLanes(a, ClassCode)
	a.noteError(err)
	return slices.IndexFunc(a.cluster.Codes, func(use *pb.CodeUse) bool {
		return !slices.Contains(present, use) && !slices.ContainsFunc(lanes, func(lane uint32) bool {
			code, _ := SplitCodeLane(lane)
			return uint32(code) == use.Code
		})
	})
}

// retireIdleCode removes an unused erasure code and its partition table. The caller stores the layout.
func (a *applier) retireIdleCode() {
	if at := a.findIdleCode(); at >= 0 {
		code := a.cluster.Codes[at].Code
		a.cluster.Codes = slices.Delete(a.cluster.Codes, at, at+1)
		a.m.layout.Own = slices.DeleteFunc(a.m.layout.Own, func(own *record.OwnTable) bool { return own.Redundancy == code })
	}
}

// addCode registers a bucket's erasure code, with partition tables for its stripes and for its blocks that stay
// replicated. It clears an operator's acceptance of zone loss if the code no longer needs it.
func (a *applier) addCode(q *record.PutBucket) {
	if q.Code == 0 {
		return
	}
	at, known := findCode(a.cluster, q.Code)
	if !known {
		a.addOwnTable(CopiesLike(protocol.Code(q.Code)))
		if len(a.cluster.Codes) >= protocol.MaxCodes {
			a.retireIdleCode()
			at, _ = findCode(a.cluster, q.Code)
		}
		a.cluster.Codes = slices.Insert(a.cluster.Codes, at, &pb.CodeUse{Code: q.Code})
		a.insertOwnTable(q.Code)
	}
	use := a.cluster.Codes[at]
	use.AcceptsZoneLoss = q.AcceptZoneLoss || use.AcceptsZoneLoss && !a.placing().fitOf(protocol.Code(q.Code)).SurvivesZone
}
