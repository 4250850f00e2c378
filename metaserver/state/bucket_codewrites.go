package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket with CodeWrites asks gateways for write-time stripes (stripe_writetime.go). The cluster can give each bucket this
// setting and an erasure code at its creation. An implicit bucket, which exists only through its objects, gets neither.

func isPart(bucket, name string) bool {
	id, ofRecord := SplitMultipart(name)
	return bucket == protocol.GatewayBucket && id != "" && ofRecord == ""
}

// objectRedundancy returns the replication factor or erasure code of a new object's references. Normally the object's
// bucket decides. But a multipart part uses the code of its upload's bucket if that bucket codes writes. Otherwise the
// part's blocks would be replicated in addition to their stripes.
func (a *applier) objectRedundancy(bucket, name string) uint32 {
	if a.level() >= BornLevel && len(a.cluster.Codes) > 0 && isPart(bucket, name) {
		id, _ := SplitMultipart(name)
		if target := a.bucketRow(a.bucketOfParts(id)); target.CodeWrites {
			return target.Code
		}
	}
	return a.bucketRedundancy(bucket)
}

// writtenTo describes what a client has stored for an object of this bucket, whose references ask for redundancy.
func (a *applier) writtenTo(bucket string, redundancy uint32, claims []*pb.Claim, stripes []*pb.BornStripe) written {
	w := written{claims: claims, stripes: stripes}
	if _, code := SplitRedundancy(redundancy); code != 0 && a.level() >= BornLevel {
		row := a.peekBucketRow(bucket)
		w.atOnce = row.CodeWrites || bucket == protocol.GatewayBucket && row.Code != redundancy
	}
	return w
}

func validateNewBuckets(q *pb.NewBuckets) error {
	switch {
	case q.Code == 0:
		return nil
	case q.AutoCode:
		return protocol.Errorf(protocol.InvalidArgument, "the erasure code of new buckets must be either automatic or explicit, not both")
	}
	return protocol.Code(q.Code).Check()
}

// setNewBuckets sets the defaults for new buckets. It accepts an erasure code that does not fit the nodes yet, because
// a cluster is configured before all nodes have joined.
func (a *applier) setNewBuckets(q *pb.NewBuckets) *record.Result {
	before := a.cluster.NewBuckets
	if before.GetCode() == q.Code && before.GetAutoCode() == q.AutoCode {
		return a.success()
	}
	if a.cluster.NewBuckets = nil; q.Code != 0 || q.AutoCode {
		a.cluster.NewBuckets = &pb.NewBuckets{Code: q.Code, AutoCode: q.AutoCode}
	}
	a.takeVersion()
	a.auditChanges(pb.AuditKind_AUDIT_KIND_SETTINGS, "", []*pb.AuditSetting{
		{Name: "new_buckets_code", Before: uint64(before.GetCode()), After: uint64(q.Code)},
		{Name: "new_buckets_auto_code", Before: numberOf(before.GetAutoCode()), After: numberOf(q.AutoCode)},
	})
	return a.success()
}

// giveDefaultCode gives a new bucket the cluster's default erasure code, and describes the change for the audit log. An
// operator's setting for the bucket's name takes precedence. If the code does not fit the nodes, the bucket is
// replicated. It changes only row, so the caller must register the code.
func (a *applier) giveDefaultCode(bucket string, row *record.Bucket) (changed []string) {
	dropDefaultCode(row)
	asked := a.cluster.NewBuckets
	if asked == nil || askedByBucket(row) != 0 || row.Shows != nil {
		return nil
	}
	code := protocol.Code(asked.Code)
	if asked.AutoCode {
		code, _ = a.placing().CheapestWriteCode(a.cluster.Settings.GetRedundancy())
	}
	q := &record.PutBucket{Bucket: bucket, Code: uint32(code)}
	if code == 0 || a.guardCode(row, q) != nil {
		return nil
	}
	row.Code, row.CodeWrites, row.CodeByDefault = q.Code, true, true
	return []string{"erasure code " + code.String() + " at write time"}
}

// dropDefaultCode undoes giveDefaultCode or inheritStorage, so that the name of a deleted bucket needs no row.
func dropDefaultCode(row *record.Bucket) {
	if row.CodeByDefault || row.RedundancyInherited {
		copyRedundancy(row, &record.Bucket{})
	}
}

func copyRedundancy(to, from *record.Bucket) {
	to.Redundancy, to.Code, to.CodeWrites = from.Redundancy, from.Code, from.CodeWrites
	to.CodeByDefault, to.RedundancyInherited = from.CodeByDefault, from.RedundancyInherited
}

// dropWeakRedundancy keeps the next bucket of a name, which anybody may create, from getting less protection than the
// cluster's default.
func (a *applier) dropWeakRedundancy(bucket string, row *record.Bucket) {
	if !a.hasWeakRedundancy(row) {
		return
	}
	copyRedundancy(row, &record.Bucket{})
	if a.isConverting(bucket) {
		a.beginConversion(bucket, false)
	}
}

// hasWeakRedundancy is false below feature level 10. The cluster's own replication factor counts as weak, because the
// cluster's may rise.
func (a *applier) hasWeakRedundancy(row *record.Bucket) bool {
	switch usual := a.cluster.Settings.GetRedundancy(); {
	case a.level() < 10:
		return false
	case row.Code != 0:
		return CopiesLike(protocol.Code(row.Code)) < usual
	default:
		return row.Redundancy != 0 && row.Redundancy <= usual
	}
}
