package state

import (
	"cmp"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A deleted bucket (bucket_deleted.go) is recreated when a restore or an undelete asks for its objects, and no other
// bucket has its name. Settings have no history, so the bucket gets those that it had when it was deleted.

// maxTenures bounds how many of its deletions a bucket records. Older data is attributed to a former bucket of the same
// name.
const maxTenures = 32

// findReturning returns the deleted bucket that undeleting a trashed object would recreate, or nil.
func (a *applier) findReturning(bucket string, t *record.Trashed) (*record.DeletedBucket, error) {
	if a.findDeletedAt(bucket, t.Ended) == nil || !a.isAbsent(bucket) {
		return nil, nil
	}
	d, err := a.findLastDeletion(bucket, t.Ended)
	return d, cmp.Or(err, a.guardReturn(bucket))
}

// findRestored returns the deleted bucket that a restore to a version would recreate, or nil.
func (a *applier) findRestored(bucket string, at *pb.Version) (*record.DeletedBucket, error) {
	if a.level() < 4 || pointintime.Is(VersionFromPB(at)) { // Object versions always belong to the current bucket.
		return nil, nil
	}
	d, err := a.findLastDeletion(bucket, at)
	switch row, isAbsent := a.bucketRow(bucket), a.isAbsent(bucket); {
	case isAbsent && err != nil:
		return nil, err
	case isAbsent && d != nil:
		return d, cmp.Or(a.guardNewOwner(bucket, d.Row.GetOwner(), amount{}), a.guardReturn(bucket))
	case !a.readOwnVersions(bucket).contains(at):
		return nil, FormerPastError(bucket)
	case isAbsent && a.findShownDeleted(bucket) != nil:
		return nil, protocol.Errorf(protocol.NoSuchBucket,
			"bucket %s was deleted before that moment; choose one before its objects were deleted, which `ashlar ls --deleted %[1]s/` shows", bucket)
	case isAbsent && row.FormerOwner != "" && row.FormerTrashed == 0:
		return nil, protocol.Errorf(protocol.NoSuchBucket,
			"bucket %s was deleted by an earlier release, which kept neither its settings nor its versioning; run `ashlar bucket create %[1]s --owner %s`, and restore again",
			bucket, row.FormerOwner)
	}
	return nil, nil
}

func (a *applier) guardReturn(bucket string) error {
	if !a.hasRoom(2 * rowsOfBucket) {
		return protocol.Errorf(protocol.Busy, "the log entry is full; send the request again")
	}
	return a.guardLeftUploads(bucket)
}

// bringBucketBack recreates the deleted bucket d. Settings that outlive a deletion, such as trash retention and
// redundancy, keep their current values. The bucket gets a new creation version, because the deletion has removed its
// multipart uploads, feed readers and cursors.
func (a *applier) bringBucketBack(bucket string, d *record.DeletedBucket) {
	name, row := a.bucketRow(bucket), d.Row
	row.TrashKeepMs, row.FormerTrashed = name.TrashKeepMs, name.FormerTrashed
	row.QuotaBytes, row.QuotaObjects = name.QuotaBytes, name.QuotaObjects
	if wasDropped := askedByBucket(name) == 0 && a.hasWeakRedundancy(row); !wasDropped {
		copyRedundancy(row, name)
	} else if a.isConverting(bucket) {
		a.beginConversion(bucket, false)
	}
	row.Adopted, row.Created, row.CreatedUnixMs = cmp.Or(row.Adopted, a.nextVersion()), a.nextVersion(), cmp.Or(row.CreatedUnixMs, a.nowUnixMs)
	row.SettingKinds, row.Shows, row.WebsiteHistory = 0, nil, nil
	tenures := tenuresOf(d)
	row.Returned = &record.Returned{Tenures: tenures[max(len(tenures)-maxTenures, 0):], LacksOldSettings: d.HadOldSettings}
	a.markAccessChanged(row)
	a.keepDeleted(bucket, row, implicitBucket())
	changed := []string{"as before its deletion", "owner " + BucketOwner(row)}
	for _, s := range d.Settings {
		if _, err := changeNotifications(a, bucket, row, &pb.BucketChange{Settings: []*pb.BucketSetting{s}}); err != nil {
			row.Returned.LacksNotifications, changed = true, append(changed, "no notifications")
			continue
		}
		a.storeSetting(bucket, row, s)
	}
	a.storeBucket(bucket, row)
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_BUCKET_CREATED, Bucket: bucket, Changed: changed})
}

// beginReturn recreates the deleted bucket d, if not nil, for a restore. Every restore to a point before the recreation
// also restores the object versions, so a second job completes one that was canceled or covered only a folder.
func (a *applier) beginReturn(job *record.PrefixJob, d *record.DeletedBucket) {
	if d != nil {
		a.bringBucketBack(job.Bucket, d)
	}
	at := VersionFromPB(job.Copy.At)
	if row := a.bucketRow(job.Bucket); row.Returned != nil && at.Less(VersionFromPB(row.Created)) && !pointintime.Is(at) {
		job.Copy.BucketReturn = &pb.BucketReturn{
			LacksNotifications: row.Returned.LacksNotifications && !HasSetting(row, kindNotifications),
			LacksOldSettings:   row.Returned.LacksOldSettings && row.SettingKinds == 0,
		}
	}
}
