package state

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func callOfPutBucket(q *record.PutBucket) *pb.Call { return q.Asked.GetCall() }

func (f *request) addPutBucket(q *record.PutBucket) {
	f.addStorage(q.Asked)
	if q.Asked.AcceptLessRedundancy {
		f.addNumber(1440)
	}
}

// addStorage leaves out the consent, because the leader may add it, and may decide differently in a retry.
func (f *request) addStorage(q *pb.BucketSetRequest) {
	if q == nil {
		return
	}
	f.addNumber(9).addText(q.Bucket).addFlag(q.IfVersion != nil).addVersion(q.IfVersion).
		addFlag(q.TrashKeepMs != nil).addNumber(q.GetTrashKeepMs()).
		addFlag(q.Redundancy != nil).addNumber(uint64(q.GetRedundancy())).
		addFlag(q.Code != nil).addNumber(uint64(q.GetCode())).addFlag(q.AutoCode).addFlag(q.AcceptZoneLoss)
	if q.CodeWrites != nil {
		f.addNumber(340).addFlag(*q.CodeWrites)
	}
}

func validatePutBucket(q *record.PutBucket) error {
	if err := protocol.CheckBucket(q.Bucket); err != nil {
		return err
	}
	if q.TrashKeepMs > protocol.MaxTrashKeepMs {
		return protocol.Errorf(protocol.InvalidArgument, "the trash retention of a bucket must be at most %d ms, not %d",
			uint64(protocol.MaxTrashKeepMs), q.TrashKeepMs)
	}
	return cmp.Or(validateRedundancy(q.Redundancy), validateBucketCode(q), validateCall(callOfPutBucket(q)))
}

// putBucket sets a bucket's trash, redundancy and code, if its settings are still those that the change was based on.
// So a delayed duplicate of a change is refused as Changed. New settings apply to objects that are written or deleted
// from now on. Objects in the trash keep their due time, and a conversion gives existing objects the new
// redundancy.
func (a *applier) putBucket(q *record.PutBucket) *record.Result {
	row := a.bucketRow(q.Bucket)
	if err := cmp.Or(a.checkBucketVersion(row, q.IfVersion), a.guardCode(row, q)); err != nil {
		return a.refuseWith(err)
	}
	return a.storeStorage(row, q)
}

// storeStorage applies a command that can no longer be refused.
func (a *applier) storeStorage(row *record.Bucket, q *record.PutBucket) *record.Result {
	changes := []*pb.AuditSetting{
		{Name: "trash_keep_ms", Before: row.TrashKeepMs, After: q.TrashKeepMs},
		{Name: "redundancy", Before: uint64(row.Redundancy), After: uint64(q.Redundancy)},
		{Name: "code", Before: uint64(row.Code), After: uint64(q.Code)},
		{Name: "accept_zone_loss", After: numberOf(q.AcceptZoneLoss && q.Code != 0)},
		{Name: "accept_less_redundancy", After: numberOf(q.MayWeaken)},
		{Name: "code_writes", Before: numberOf(row.CodeWrites), After: numberOf(q.CodeWrites)},
	}
	switchesTrash := (row.TrashKeepMs > 0) != (q.TrashKeepMs > 0)
	a.addCode(q)
	a.convertChanged(row, q)
	row.CodeByDefault = row.CodeByDefault && q.Code == row.Code && q.CodeWrites && !q.Convert
	row.RedundancyInherited = row.RedundancyInherited && q.Redundancy == row.Redundancy && q.Code == row.Code && q.CodeWrites == row.CodeWrites && !q.Convert
	row.TrashKeepMs, row.Redundancy, row.Code, row.CodeWrites = q.TrashKeepMs, q.Redundancy, q.Code, q.CodeWrites
	row.SettingsLeftBy = "" // An operator prepares the name for whoever comes next.
	if row.Version == nil && !needsRow(row) {
		return a.success()
	}
	if q.TrashKeepMs > 0 || q.Redundancy > 0 {
		a.addOwnTable(q.Redundancy)
	}
	a.storeBucket(q.Bucket, row)
	if switchesTrash && a.level() >= 3 {
		a.switchHorizon(q.Bucket, q.TrashKeepMs > 0)
	}
	a.auditChanges(pb.AuditKind_AUDIT_KIND_BUCKET_SETTINGS, q.Bucket, changes)
	if a.level() >= 3 {
		return a.resultWithBucket(q.Bucket, false)
	}
	return a.success()
}
