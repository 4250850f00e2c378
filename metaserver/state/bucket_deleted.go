package state

import (
	"slices"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Rows are keyed by bucket name, and a name can be reused after a deletion. The trash and the object history outlive
// their bucket, so log versions attribute them: a trashed object belongs to the bucket that had the name when the
// object was deleted. A bucket is identified by its tenures, the version ranges in which it had the name.
//
// From feature level 4 on, deleting a bucket with a non-empty trash leaves a row with the bucket's tenure and
// everything needed to restore the bucket (bucket_restore.go). The row is deleted with the last of those trashed
// objects. Versions after the newest such row belong to the current bucket. So does everything under a name without
// such rows, including data from lower feature levels.
//
// While no bucket has a name, listing that name's trash shows the trash of the most recently deleted bucket, unless an
// implicitly created bucket has added objects to the trash since.

func keyDeletedBuckets(bucket string) []byte { return keyOfName(tableDeletedBuckets, bucket, "") }

// keyDeletedBucket returns the row key of a deleted bucket. Among buckets of the same name, the newest sorts first.
func keyDeletedBucket(bucket string, begun protocol.Version) []byte {
	key := begun.AppendBinary(keyDeletedBuckets(bucket))
	complement(key[len(key)-protocol.VersionSize:])
	return key
}

// findDeletedBefore returns the newest deleted bucket of this name whose lifetime began at or before log version v, or
// nil.
func (a *applier) findDeletedBefore(bucket string, v protocol.Version) (found *record.DeletedBucket) {
	if a.level() < 4 || a.bucketRow(bucket).FormerTrashed == 0 {
		return nil
	}
	a.noteError(scanRowsBetween(a, keyDeletedBucket(bucket, v), prefixEnd(keyDeletedBuckets(bucket)), func(_ []byte, d *record.DeletedBucket) bool {
		found = d
		return false
	}))
	return found
}

// findDeletedAt returns the deleted-bucket row whose Tenure, a range of log versions in which the bucket had this name,
// contains v. It returns nil if there is none.
func (a *applier) findDeletedAt(bucket string, v *pb.Version) *record.DeletedBucket {
	if d := a.findDeletedBefore(bucket, VersionFromPB(v)); isWithin(v, d.GetTenure()) {
		return d
	}
	return nil
}

func (a *applier) isAbsent(bucket string) bool {
	return a.checkBucketExists(bucket, a.bucketRow(bucket), nil) != nil
}

// findShownDeleted returns the deleted bucket whose trash is visible under this name, or nil.
func (a *applier) findShownDeleted(bucket string) *record.DeletedBucket {
	last := a.findDeletedBefore(bucket, a.version())
	if last == nil || !a.isAbsent(bucket) || a.countTrashed(bucket) > a.bucketRow(bucket).FormerTrashed {
		return nil
	}
	return last
}

// countTrashed returns how many objects are in the trash under a bucket name. It normally reads the usage counter, and
// scans the trash only during the initial usage scan after an upgrade. The trash is then small: at most
// maxUncountedTrash objects, plus those written during that short scan.
func (a *applier) countTrashed(bucket string) (count uint64) {
	prefix := keyTrashName(bucket, "")
	if isInUsage(a.cluster, prefixEnd(prefix)) {
		return a.usageOf(bucket)[usageTrash].objects
	}
	a.noteError(a.Scan(prefix, prefixEnd(prefix), func(_, _ []byte) bool { count++; return true }))
	return count
}

func isWithin(v *pb.Version, tenures ...*record.Tenure) bool {
	return slices.ContainsFunc(tenures, func(t *record.Tenure) bool {
		return !VersionFromPB(v).Less(VersionFromPB(t.GetBegun())) && VersionFromPB(v).Less(VersionFromPB(t.GetEnded()))
	})
}

// tenuresOf returns all version ranges in which a deleted bucket had its name.
func tenuresOf(d *record.DeletedBucket) []*record.Tenure {
	return append(slices.Clone(d.Row.GetReturned().GetTenures()), d.Tenure)
}

// maxFormerScan bounds the rows that one command skips because they belong to another bucket of the same name. Such
// rows exist only from feature level 4 on.
const maxFormerScan = 1000

// findLastDeletion returns the newest row of the deleted bucket that had the name at a version, or nil. It
// returns LimitExceeded if more than maxFormerScan rows are newer.
func (a *applier) findLastDeletion(bucket string, v *pb.Version) (last *record.DeletedBucket, err error) {
	newer := 0
	a.noteError(scanRows(a, keyDeletedBuckets(bucket), func(_ []byte, d *record.DeletedBucket) bool {
		if isWithin(v, tenuresOf(d)...) {
			last = d
		}
		if last != nil || !VersionFromPB(v).Less(VersionFromPB(d.Tenure.GetBegun())) {
			return false
		}
		newer++
		return newer <= maxFormerScan
	}))
	if newer > maxFormerScan {
		return nil, protocol.Errorf(protocol.LimitExceeded,
			"more than %d buckets named %s were deleted since then, so that one cannot be restored automatically; create the bucket, and as an operator use `ashlar undelete --former` or `ashlar cp -r --at`",
			maxFormerScan, bucket)
	}
	return last, nil
}

// ownVersions are the log versions at which a name belonged to the bucket that is now visible under it.
type ownVersions struct {
	// since is the log version at which a bucket of this name was last deleted.
	since   protocol.Version
	earlier []*record.Tenure
}

func (o ownVersions) contains(v *pb.Version) bool {
	return !VersionFromPB(v).Less(o.since) || isWithin(v, o.earlier...)
}

// beginAfter reports whether the bucket first had its name after a version. An object of that version, or an older one, was never in it.
func (o ownVersions) beginAfter(v *pb.Version) bool {
	if len(o.earlier) > 0 {
		return VersionFromPB(v).Less(VersionFromPB(o.earlier[0].GetBegun()))
	}
	return VersionFromPB(v).Less(o.since)
}

func (a *applier) readOwnVersions(bucket string) ownVersions {
	if row := a.bucketRow(bucket); row.FormerTrashed == 0 { // The usual case needs only this row.
		return ownVersions{earlier: row.Returned.GetTenures()}
	}
	since := VersionFromPB(a.findDeletedBefore(bucket, a.version()).GetTenure().GetEnded())
	if shown := a.findShownDeleted(bucket); shown != nil {
		return ownVersions{since, tenuresOf(shown)}
	}
	return ownVersions{since, a.bucketRow(bucket).Returned.GetTenures()}
}

// describeDeletedBucket returns what keepDeleted needs of a bucket that is about to be deleted.
func (a *applier) describeDeletedBucket(bucket string) *record.DeletedBucket {
	row := a.bucketRow(bucket)
	if !IsCreated(row) {
		return &record.DeletedBucket{Row: &record.Bucket{Owner: a.describeBucket(bucket, row).Owner}, HadOldSettings: a.hasRows(keyOldSettings(bucket))}
	}
	d := &record.DeletedBucket{Row: row}
	for _, k := range settingKinds {
		if HasSetting(row, k.kind) {
			s, err := BucketSetting(a, bucket, k.kind)
			a.noteError(err)
			d.Settings = append(d.Settings, &pb.BucketSetting{Kind: k.kind, Value: s.GetValue()})
		}
	}
	return d
}

// implicitBucket describes a bucket that was never explicitly created, and disappeared with its last object.
func implicitBucket() *record.DeletedBucket { return &record.DeletedBucket{Row: &record.Bucket{}} }

// keepDeleted assigns to the deleted bucket d the trashed objects that belong to no deleted bucket yet, and stores d if
// there are any. The lifetime of d ends at the next log version, at which the caller stores row.
func (a *applier) keepDeleted(bucket string, row *record.Bucket, d *record.DeletedBucket) {
	if a.level() < 4 {
		return
	}
	if d.Trashed = a.countTrashed(bucket) - row.FormerTrashed; d.Trashed == 0 {
		a.handSettingsBack(bucket, d)
		a.renewFormerOwner(bucket, row)
		return
	}
	d.Tenure = &record.Tenure{Begun: a.findDeletedBefore(bucket, a.version()).GetTenure().GetEnded(), Ended: a.nextVersion()}
	row.FormerTrashed += d.Trashed
	a.store(keyDeletedBucket(bucket, VersionFromPB(d.Tenure.GetBegun())), d)
}

// uncountFormerTrashed runs when an object leaves the trash. It removes a deleted bucket's row with that bucket's last
// trashed object.
func (a *applier) uncountFormerTrashed(bucket string, t *record.Trashed) {
	d := a.findDeletedAt(bucket, t.Ended)
	if d == nil {
		return
	}
	row, key := a.bucketRow(bucket), keyDeletedBucket(bucket, VersionFromPB(d.Tenure.GetBegun()))
	row.FormerTrashed--
	if d.Trashed--; d.Trashed > 0 {
		a.store(key, d)
		a.store(keyBucket(bucket), row) // No setting changes, so the row keeps its version.
		return
	}
	a.delete(key)
	a.handSettingsBack(bucket, d)
	a.renewFormerOwner(bucket, row)
	a.storeBucket(bucket, row)
}

// handSettingsBack runs when the row d of a deleted bucket is removed, or not stored at all. If the bucket still has
// rows of earlier deletions, the newest takes the settings of d. Otherwise the bucket would be restored with an
// outdated policy.
func (a *applier) handSettingsBack(bucket string, d *record.DeletedBucket) {
	for _, t := range slices.Backward(d.Row.GetReturned().GetTenures()) {
		earlier := a.findDeletedAt(bucket, t.Begun)
		if earlier == nil || VersionFromPB(earlier.Tenure.GetEnded()) != VersionFromPB(t.Ended) {
			continue
		}
		d.Row.Returned = earlier.Row.GetReturned()
		earlier.Row, earlier.Settings = d.Row, d.Settings
		a.store(keyDeletedBucket(bucket, VersionFromPB(t.Begun)), earlier)
		return
	}
}

// renewFormerOwner reserves a name that has no created bucket for the owner of the last deleted bucket with trashed
// objects.
func (a *applier) renewFormerOwner(bucket string, row *record.Bucket) {
	if !IsCreated(row) {
		row.FormerOwner = a.findDeletedBefore(bucket, a.version()).GetRow().GetOwner()
	}
}

// argumentsToEmpty returns what `ashlar trash empty` needs to delete the trash of a deleted bucket.
func (a *applier) argumentsToEmpty(bucket string) string {
	if a.bucketRow(bucket).FormerTrashed > 0 && a.findShownDeleted(bucket) == nil {
		return bucket + " --former"
	}
	return bucket
}

// FormerPastError is the error for a point in time at which the bucket's name belonged to another bucket.
func FormerPastError(bucket string) error {
	return protocol.Errorf(protocol.BeyondHorizon,
		"at that moment, %s was another bucket, which has been deleted since. To bring that back, delete the current one with `ashlar bucket rm %[1]s`, and then restore. An operator can also copy from it with `ashlar cp -r --at`", bucket)
}

// FormerAccess says who may use the trash or the history of a deleted bucket.
type FormerAccess struct {
	// Rules are the bucket's access rules at the time of its deletion. They are nil if another bucket now has the name,
	// or if more than maxFormerScan buckets of that name were deleted since.
	Rules *access.Bucket
	// IsShown is set if this bucket's trash is the one visible under the name.
	IsShown bool
}

// FindFormerAccess returns nil unless a request is about a deleted bucket. at is the version that the request reads, or
// nil for the bucket that is now visible under the name.
func FindFormerAccess(r Reader, c *record.Cluster, bucket string, at *pb.Version) (*FormerAccess, error) {
	a, former := readingApplier(r, c), &FormerAccess{}
	var d *record.DeletedBucket
	if at == nil || pointintime.Is(VersionFromPB(at)) || a.readOwnVersions(bucket).contains(at) {
		if d, former.IsShown = a.findShownDeleted(bucket), true; d == nil {
			return nil, a.err
		}
	} else if d, _ = a.findLastDeletion(bucket, at); d == nil || !a.isAbsent(bucket) { // too far back: no rules either
		return former, a.err
	}
	former.Rules = &access.Bucket{Owner: BucketOwner(d.Row), PreviousOwners: d.Row.GetPreviousOwners(), IsVersioned: HasVersioning(d.Row)}
	setAccessRules(former.Rules, bucket, d.Settings)
	return former, a.err
}
