package state

import (
	"bytes"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket is in one of the states of pb.BucketState. Only a created bucket has an owner, rows of
// settings and the fields of bucket_fields.go. Any bucket name can have a trash and a replication factor.

// BucketRow returns the row of a bucket, which is empty if there is none. Its version changes with
// every change of the row or of a setting. Settings have rows of their own, because every commit reads this one.
func BucketRow(r Reader, bucket string) (*record.Bucket, error) {
	row := &record.Bucket{}
	_, err := load(r, keyBucket(bucket), row)
	return row, err
}

func (a *applier) bucketRow(bucket string) *record.Bucket {
	row := &record.Bucket{}
	a.load(keyBucket(bucket), row)
	return row
}

// decodedBucket is the row of a bucket, and the bytes that it was decoded from.
type decodedBucket struct {
	value []byte
	row   *record.Bucket
}

// peekBucketRow is bucketRow for callers that neither modify nor retain the row. It caches the last decoded row,
// because consecutive commits usually read the same one.
func (a *applier) peekBucketRow(bucket string) *record.Bucket {
	value, _, _ := a.Get(keyBucket(bucket)) // a.err has the failure
	last := &a.m.lastBucket
	if last.row == nil || !bytes.Equal(last.value, value) {
		*last = decodedBucket{value, a.bucketRow(bucket)}
	}
	return last.row
}

// IsCreated reports whether the bucket was explicitly created, or its legacy settings were migrated (adopted). Its rows
// are then authoritative.
func IsCreated(row *record.Bucket) bool { return row.GetAdopted() != nil }

// needsRow reports whether a bucket has any non-default state, and so needs a stored row.
func needsRow(row *record.Bucket) bool {
	return IsCreated(row) || row.Frozen || row.FormerOwner != "" || row.FormerTrashed > 0 || row.TrashKeepMs > 0 || askedByBucket(row) > 0 || hasQuota(row)
}

// storeBucket writes or deletes the row of a bucket, and allocates a new log version for the change.
//
// A bucket with default settings has no row, so unused bucket names leave nothing behind.
// All buckets without a row share one version of their settings: the version at which any
// bucket's row was last deleted. So no version of a bucket's settings occurs twice.
func (a *applier) storeBucket(bucket string, row *record.Bucket) {
	row.Version = VersionToPB(a.takeVersion())
	a.watchCharge(bucket)
	a.noteBucketChange(bucket, row)
	a.countLockBucket(bucket, row)
	a.followFeedSetting(bucket, row)
	a.followSnapshotSettings(bucket, row)
	a.followVersioning(bucket, row)
	a.countUnfinishedFork(bucket, row)
	if !needsRow(row) {
		a.cluster.BucketsCleared = row.Version
		a.delete(keyBucket(bucket))
		return
	}
	a.cluster.VersioningUsed = a.cluster.VersioningUsed || HasVersioning(row)
	a.cluster.BlockSizesUsed = a.cluster.BlockSizesUsed || row.BlockSize > 0 || row.CutByContent
	a.cluster.QuotasUsed = a.cluster.QuotasUsed || hasQuota(row)
	a.store(keyBucket(bucket), row)
}

// nextVersion returns the log version that takeVersion will allocate next.
func (a *applier) nextVersion() *pb.Version {
	return &pb.Version{Generation: a.cluster.Generation, Counter: a.cluster.Counter + 1}
}

// bucketVersion returns the version of a bucket's settings.
func bucketVersion(c *record.Cluster, row *record.Bucket) protocol.Version {
	if row.Version == nil {
		return VersionFromPB(c.BucketsCleared)
	}
	return VersionFromPB(row.Version)
}

func (a *applier) checkBucketVersion(row *record.Bucket, expected *pb.Version) error {
	if present := bucketVersion(a.cluster, row); VersionFromPB(expected) != present {
		return protocol.Errorf(protocol.Changed, "the bucket's settings are at version %s, not %s; read them again", present, VersionFromPB(expected))
	}
	return nil
}

// holdsObjects reports whether a bucket has current objects or object versions, which prevent its deletion. Trashed
// objects do not prevent it, because the trash also serves to undo the deletion of a whole bucket. Nor do unfinished
// multipart uploads, as in S3.
func holdsObjects(r Reader, bucket string) (bool, error) {
	if some, err := hasRows(r, keyObject(bucket, "")); some || err != nil {
		return some, err
	}
	return hasRows(r, keyOfName(tableHistory, bucket, ""))
}

// hasRows reports whether any key begins with prefix.
func hasRows(r Reader, prefix []byte) (found bool, err error) {
	err = r.Scan(prefix, prefixEnd(prefix), func(_, _ []byte) bool { found = true; return false })
	return found, err
}

// describeBucket converts a bucket's row to a BucketInfo. If the bucket was not explicitly created, it also checks
// whether the bucket exists through a legacy gateway's marker object, or through its own objects.
func describeBucket(r Reader, c *record.Cluster, bucket string, row *record.Bucket) (*pb.BucketInfo, error) {
	info := &pb.BucketInfo{
		Bucket: bucket, TrashKeepMs: row.TrashKeepMs, Redundancy: row.Redundancy, Code: row.Code, Version: VersionToPB(bucketVersion(c, row)),
		State: pb.BucketState_BUCKET_STATE_CREATED, Created: row.Created, CreatedUnixMs: row.CreatedUnixMs,
		AdoptionCursor: row.AdoptionCursor, CodeWrites: row.CodeWrites,
		UnfinishedFork: row.UnfinishedFork, DefaultBlockSize: c.Settings.GetDefaultBlockSize(),
	}
	for _, f := range bucketFields {
		if f.show != nil {
			f.show(row, info)
		}
	}
	if IsCreated(row) {
		return info, nil
	}
	marker := &record.Object{}
	marked, err := load(r, keyMarker(bucket), marker)
	info.Owner, info.Created, info.CreatedUnixMs = oldOwner(marker), marker.Version, marker.ModifiedUnixMs
	switch {
	case err != nil:
	case row.Frozen:
		info.State = pb.BucketState_BUCKET_STATE_ADOPTING
	case marked:
		info.State = pb.BucketState_BUCKET_STATE_MARKED
	default:
		var some bool
		info.State = pb.BucketState_BUCKET_STATE_ABSENT
		if some, err = holdsObjects(r, bucket); some {
			info.State = pb.BucketState_BUCKET_STATE_IMPLICIT
		}
	}
	return info, err
}

func (a *applier) describeBucket(bucket string, row *record.Bucket) *pb.BucketInfo {
	info, err := describeBucket(a, a.cluster, bucket, row)
	a.noteError(err)
	return info
}

// checkBucketExists returns NoSuchBucket if the bucket is absent. If created is set, the bucket must
// also be the one that was created at that version.
func (a *applier) checkBucketExists(bucket string, row *record.Bucket, created *pb.Version) error {
	present := row.Created
	if !IsCreated(row) {
		// Fast path, because every S3 put runs this check: the usage counters are cached, whereas finding the legacy
		// bucket marker and the first object takes two table lookups.
		if created == nil && a.cluster.UsageCounted && a.usageOf(bucket)[usageCurrent].objects > 0 {
			return nil
		}
		info := a.describeBucket(bucket, row)
		if present = info.Created; info.State == pb.BucketState_BUCKET_STATE_ABSENT {
			return protocol.Errorf(protocol.NoSuchBucket, "there is no bucket %s", bucket)
		}
	}
	if created != nil && VersionFromPB(created) != VersionFromPB(present) {
		return protocol.Errorf(protocol.NoSuchBucket, "the bucket %s that was created at version %s has been deleted", bucket, VersionFromPB(created))
	}
	return nil
}

// createdBucket returns a bucket's row for a command that requires an explicitly created bucket. An implicit bucket
// without legacy gateway settings is converted to a created one (adopted), but only in memory. The command must call
// keepAdoption once it can no longer be refused, and before it allocates a log version.
func (a *applier) createdBucket(bucket string) (*record.Bucket, error) {
	row := a.bucketRow(bucket)
	if IsCreated(row) {
		return row, nil
	}
	if err := validateCreatable(bucket); err != nil {
		return nil, err
	}
	if err := a.checkBucketExists(bucket, row, nil); err != nil {
		return nil, err
	}
	if row.Frozen || a.findObject(keyMarker(bucket)) != nil || a.hasRows(keyOldSettings(bucket)) {
		return nil, notAdoptedError(bucket)
	}
	if err := a.guardFormerOwner(bucket, row); err != nil {
		return nil, err
	}
	a.markCreated(row)
	return row, nil
}

func notAdoptedError(bucket string) error {
	return protocol.Errorf(protocol.NotAdopted,
		"bucket %s is not adopted yet: the cluster is moving its S3 settings into the metadata; try again, and if this lasts, see `ashlar doctor`", bucket)
}

// notCreatedError is for a feature that needs a created bucket. Only an implicit one is sure to have the default owner.
func notCreatedError(what, bucket string, found pb.BucketState) error {
	if found == pb.BucketState_BUCKET_STATE_MARKED || found == pb.BucketState_BUCKET_STATE_ADOPTING {
		return notAdoptedError(bucket)
	}
	return protocol.Errorf(protocol.NotAdopted, "%s needs a permanent bucket; run `ashlar bucket set %s --owner ashlar` first", what, bucket)
}

// guardFormerOwner refuses a settings migration that would give the trash of a deleted bucket to another owner.
func (a *applier) guardFormerOwner(bucket string, row *record.Bucket) error {
	if row.FormerOwner == "" || a.describeBucket(bucket, row).Owner == row.FormerOwner || !a.hasRows(keyTrashName(bucket, "")) {
		return nil
	}
	return protocol.Errorf(protocol.PreconditionFailed,
		"the trash of a deleted bucket %s still has objects of another owner; run `ashlar trash empty %s` first", bucket, a.argumentsToEmpty(bucket))
}

// markCreated records in row that the bucket is explicitly created, as of the next log version.
func (a *applier) markCreated(row *record.Bucket) {
	row.Adopted, row.Created, row.CreatedUnixMs, row.FormerOwner = a.nextVersion(), a.nextVersion(), a.nowUnixMs, ""
	row.SettingsLeftBy = ""
}

// keepAdoption stores the bucket's row if createdBucket has just converted an implicit bucket to a created one.
func (a *applier) keepAdoption(bucket string, row *record.Bucket) {
	if a.version().Less(VersionFromPB(row.GetAdopted())) {
		a.storeBucket(bucket, row)
		a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_BUCKET_ADOPTED, Bucket: bucket})
	}
}

// validateCreatable accepts the name of a bucket that can be created.
func validateCreatable(bucket string) error {
	if bucket == protocol.GatewayBucket || bucket == protocol.BackupBucket {
		return protocol.Errorf(protocol.InvalidArgument, "bucket %s is reserved for the cluster; choose another", bucket)
	}
	return protocol.CheckBucket(bucket)
}
