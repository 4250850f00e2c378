package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// rowsOfBucket is the most rows that a bucket command touches: the bucket's row, settings, cursors and deliveries, and
// its legacy marker and settings, which are deleted like any object. It decides which commands of a full entry are
// refused, so it is part of feature level 3. The row of a deleted bucket fits too, because no bucket has both rows of
// settings and legacy settings.
const rowsOfBucket = 3*fewRows + maxSettingKinds + protocol.MaxCursors + rowsOfDeliveries + rowsOfEnd*(1+maxOldBucketSettings)

func validateCreateBucket(q *pb.BucketCreateRequest) error {
	return cmp.Or(validateCall(q.Call), validateBucketChange(q.Bucket, q.Change))
}

func validateUpdateBucket(q *pb.BucketUpdateRequest) error {
	return cmp.Or(validateCall(q.Call), validateBucketChange(q.Bucket, q.Change))
}

func validateDeleteBucket(q *pb.BucketDeleteRequest) error {
	return cmp.Or(validateCall(q.Call), validateCreatable(q.Bucket))
}

func (f *request) addCreateBucket(q *pb.BucketCreateRequest) {
	f.addNumber(140).addText(q.Bucket).addBucketChange(q.Change)
	f.addStorage(q.Storage)
}

func (f *request) addUpdateBucket(q *pb.BucketUpdateRequest) {
	f.addNumber(141).addText(q.Bucket).addFlag(q.IfVersion != nil).addVersion(q.IfVersion).addBucketChange(q.Change)
	f.addStorage(q.Storage)
}

func (f *request) addDeleteBucket(q *pb.BucketDeleteRequest) {
	f.addNumber(142).addText(q.Bucket).addVersion(q.Created)
}

// createBucket makes a bucket with its first settings, so nobody sees it without them.
func (a *applier) createBucket(q *pb.BucketCreateRequest) *record.Result {
	row, changed, err := a.draftBucket(q.Bucket, q.Change)
	if err != nil {
		return a.refuseWith(err)
	}
	changed = append(changed, a.giveDefaultCode(q.Bucket, row)...)
	storage, err := a.draftStorage(q.Bucket, row, q.Storage)
	if err != nil {
		return a.refuseWith(err)
	}
	if storage == nil && row.CodeByDefault { // Otherwise storeStorage registers the code that remains.
		a.addCode(&record.PutBucket{Code: row.Code})
	}
	a.storeNewBucket(q.Bucket, row, q.Change, changed)
	a.followSlashRule(q.Bucket, q.Change)
	if storage != nil {
		return a.storeStorage(row, storage)
	}
	return a.resultWithBucket(q.Bucket, false)
}

// draftBucket builds, but does not store, the row of a bucket that will be created at the next log version.
func (a *applier) draftBucket(bucket string, c *pb.BucketChange) (row *record.Bucket, changed []string, err error) {
	row = a.bucketRow(bucket)
	if a.checkBucketExists(bucket, row, nil) == nil {
		return nil, nil, protocol.Errorf(protocol.BucketExists, "bucket %s exists already", bucket)
	}
	if err := a.guardLeftUploads(bucket); err != nil {
		return nil, nil, err
	}
	former := row.FormerOwner
	a.dropSettingsOfOtherOwner(bucket, row, c)
	a.markCreated(row)
	if changed, err = a.changeFields(bucket, row, c); err != nil {
		return nil, nil, err
	}
	// The name stays reserved for the former owner, who may want to restore the trashed objects, and whose quota they
	// use.
	if row.Owner != former && a.hasRows(keyTrashName(bucket, "")) {
		return nil, nil, protocol.Errorf(protocol.BucketExists,
			"the trash of a deleted bucket %s still has objects of another owner; choose another name, or run `ashlar trash empty %s`",
			bucket, a.argumentsToEmpty(bucket))
	}
	return row, changed, a.guardNewOwner(bucket, row.Owner, amount{})
}

func (a *applier) storeNewBucket(bucket string, row *record.Bucket, c *pb.BucketChange, changed []string) {
	if row.TrashKeepMs == 0 && a.bucketRow(bucket).TrashKeepMs > 0 {
		a.switchHorizon(bucket, false)
	}
	if row.Owner != "" && row.FormerTrashed > 0 {
		a.keepDeleted(bucket, row, implicitBucket())
	}
	a.storeChange(bucket, row, c)
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_BUCKET_CREATED, Bucket: bucket, Changed: changed})
}

// updateBucket atomically changes fields and settings of an explicitly created bucket.
func (a *applier) updateBucket(q *pb.BucketUpdateRequest) *record.Result {
	row, err := a.createdBucket(q.Bucket)
	if err == nil && q.IfVersion != nil {
		err = a.checkBucketVersion(row, q.IfVersion)
	}
	if err != nil {
		return a.refuseWith(err)
	}
	changed, err := a.changeFields(q.Bucket, row, q.Change)
	if err == nil {
		err = a.guardNewOwner(q.Bucket, row.Owner, amount{})
	}
	if err != nil {
		return a.refuseWith(err)
	}
	storage, err := a.draftStorage(q.Bucket, row, q.Storage)
	if err != nil {
		return a.refuseWith(err)
	}
	a.keepAdoption(q.Bucket, row)
	if len(changed) > 0 {
		a.storeChange(q.Bucket, row, q.Change)
		a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_BUCKET_CHANGED, Bucket: q.Bucket, Changed: changed})
		a.followSlashRule(q.Bucket, q.Change)
	}
	if storage != nil {
		return a.storeStorage(row, storage)
	}
	return a.resultWithBucket(q.Bucket, false)
}

func (a *applier) storeChange(bucket string, row *record.Bucket, c *pb.BucketChange) {
	for _, s := range c.GetSettings() {
		a.storeSetting(bucket, row, s)
	}
	a.handOverACL(bucket, row, c)
	a.storeBucket(bucket, row)
}

// deleteBucket deletes an empty bucket in any state. What an operator has set for its name stays for the same owner, so a
// client cannot turn the trash off by deleting the bucket and making it again.
func (a *applier) deleteBucket(q *pb.BucketDeleteRequest) *record.Result {
	row := a.bucketRow(q.Bucket)
	if err := a.guardDeleteBucket(q, row); err != nil {
		return a.refuseWith(err)
	}
	// Multipart uploads that outlived their bucket would no longer count for its owner, so the proposer aborts them first.
	if a.cluster.OwnersCounted && a.usageOf(q.Bucket)[usageUploads].objects > 0 {
		return a.refuse(protocol.Busy, uploadsRemain)
	}
	if a.level() >= 10 && !a.hasRoom(rowsOfBucket+protocol.MaxWebhooks) { // The estimate leaves out bindWebhooks.
		return a.refuse(protocol.Busy, "the log entry is full; send the request again")
	}
	if a.hasRows(keyTrashName(q.Bucket, "")) {
		row.FormerOwner = cmp.Or(a.describeBucket(q.Bucket, row).Owner, row.FormerOwner)
	} else {
		dropDefaultCode(row)
	}
	a.dropWeakRedundancy(q.Bucket, row)
	if a.level() >= OwnersLevel {
		row.SettingsLeftBy = cmp.Or(a.describeBucket(q.Bucket, row).Owner, protocol.DefaultOwner)
	}
	deleted := a.describeDeletedBucket(q.Bucket)
	a.removeOld(q.Bucket, keyOldBucketSettings(q.Bucket), maxOldBucketSettings)
	dropped := a.describeDropped(q.Bucket, nil)
	a.deleteSettings(q.Bucket, row)
	a.deleteCursors(q.Bucket)
	a.bindWebhooks(q.Bucket, row)
	row.SourceClock = nil
	for _, f := range bucketFields {
		if f.reset != nil {
			f.reset(row)
		}
	}
	a.thaw(row)
	row.Adopted, row.Created, row.CreatedUnixMs, row.Returned, row.UnfinishedFork = nil, nil, 0, nil, nil
	a.keepDeleted(q.Bucket, row, deleted)
	a.storeBucket(q.Bucket, row)
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_BUCKET_DELETED, Bucket: q.Bucket, Changed: dropped})
	return a.resultWithBucket(q.Bucket, false)
}

// guardDeleteBucket refuses to delete a bucket that is absent, not empty, or used by a job.
func (a *applier) guardDeleteBucket(q *pb.BucketDeleteRequest, row *record.Bucket) error {
	if err := a.checkBucketExists(q.Bucket, row, q.Created); err != nil {
		return err
	}
	some, err := holdsObjects(a, q.Bucket)
	if a.noteError(err); some && HasVersioning(row) {
		return protocol.Errorf(protocol.BucketNotEmpty,
			"bucket %s still has objects, noncurrent versions or delete markers; delete them first, by their version ids", q.Bucket)
	} else if some {
		return protocol.Errorf(protocol.BucketNotEmpty, "bucket %s still has objects; delete them first", q.Bucket)
	}
	if n := a.countSnapshots(q.Bucket); n > 0 {
		return protocol.Errorf(protocol.BucketNotEmpty,
			"bucket %s still has snapshots (%d); `ashlar snapshot list %s` shows them, and `ashlar snapshot rm` deletes one", q.Bucket, n, q.Bucket)
	}
	// A job that copies into the bucket would recreate it, without the owner and the policy that authorized the job.
	jobs, err := PrefixJobs(a, false)
	if a.noteError(err); slices.ContainsFunc(jobs, func(job *record.PrefixJob) bool { return job.Copy.GetToBucket() == q.Bucket }) {
		return protocol.Errorf(protocol.BucketNotEmpty,
			"a job still copies or moves objects into bucket %s; `ashlar job list` shows it, and `ashlar job cancel` ends it", q.Bucket)
	}
	// Unlike a move, a copy job includes objects written after it began, so it would read from a new bucket that reuses
	// this name.
	if a.level() >= 4 && slices.ContainsFunc(jobs, func(job *record.PrefixJob) bool {
		return job.Bucket == q.Bucket && job.Copy != nil && !job.Copy.Moves && job.Copy.At == nil
	}) {
		return protocol.Errorf(protocol.BucketNotEmpty,
			"a job still copies objects out of bucket %s; `ashlar job list` shows it, and `ashlar job cancel` ends it", q.Bucket)
	}
	return a.guardUndelivered(q.Bucket)
}

// recreateForOwner brings back a bucket that was deleted below feature level 4, before the object t returns from its
// trash. Otherwise the object would make a bucket of the default owner.
func (a *applier) recreateForOwner(bucket string, t *record.Trashed) {
	owner := a.findFormerOwner(bucket, t)
	if owner == "" {
		return
	}
	row := a.bucketRow(bucket)
	a.markCreated(row)
	changed, err := a.changeFields(bucket, row, &pb.BucketChange{Owner: &owner})
	a.noteError(err)
	a.storeBucket(bucket, row)
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_BUCKET_CREATED, Bucket: bucket, Changed: changed})
}

// findFormerOwner returns the owner for which recreateForOwner recreates the bucket, or "".
func (a *applier) findFormerOwner(bucket string, t *record.Trashed) string {
	row := a.bucketRow(bucket)
	owner := row.FormerOwner
	if owner == "" || a.checkBucketExists(bucket, row, nil) == nil {
		return ""
	}
	if a.level() >= 4 && (row.FormerTrashed > 0 || VersionFromPB(row.Version).Less(VersionFromPB(t.Ended))) {
		return "" // Somebody else has put and deleted it since.
	}
	return owner
}

// forgetFormerOwner frees the name of a deleted bucket when the last object has left its trash. Otherwise an
// undelete, years later, would give somebody else's objects to that owner.
func (a *applier) forgetFormerOwner(bucket string) {
	// Check the usage counter first, because a scan would have to skip the tombstones of all the rows that were just
	// deleted.
	if row := a.bucketRow(bucket); row.FormerOwner != "" && a.usageOf(bucket)[usageTrash].objects == 0 && !a.hasRows(keyTrashName(bucket, "")) {
		row.FormerOwner = ""
		a.storeBucket(bucket, row)
	}
}

func (a *applier) resultWithBucket(bucket string, more bool) *record.Result {
	answer := &pb.BucketChangeAnswer{Version: VersionToPB(a.version()), More: more}
	if bucket != "" {
		answer.Bucket = a.describeBucket(bucket, a.bucketRow(bucket))
	}
	return &record.Result{Version: answer.Version, Body: &record.Result_Bucket{Bucket: answer}}
}
