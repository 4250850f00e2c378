package state

import (
	"bytes"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The restore of a deleted bucket (bucket_restore.go) first moves the versions and delete markers that each name had at
// the restore point back into the bucket, with their ids and dates. It falls back to an ordinary restore only if the
// name's current object then differs from that of the restore point.

// rowsOfReturn is the most rows that restoring one version touches: it leaves the trash, gets a history entry, its own
// row with an index row, tags and an event, and may make another version with its tags noncurrent.
const rowsOfReturn = 16 + 2*protocol.MaxObjectTags

// maxPassedVersions bounds how many versions of one object a batch of the restore job examines.
const maxPassedVersions = protocol.MaxPrefixStep

// returning is an object version to restore: an object in the trash, or a delete marker in the point-in-time history.
type returning struct {
	*record.Object
	trashed *record.Trashed
	span    *record.Span
}

// returnVersions restores the versions of one object name, and reports whether it finished. If not, the job's current
// batch ends. Only the first name of a batch may be split across batches, because an older version may be current in
// between.
func (s *copyStep) returnVersions(n named, isFirst bool) (done bool) {
	out, bucket := s.job.Copy.BucketReturn, s.job.Bucket
	if out == nil {
		return true
	}
	switch split := s.job.VersionCursor; {
	case s.level() < 9:
	case len(split) == 0:
		s.nameBegun = s.version()
	case bytes.Compare(keyAfterName(split[0], bucket, n.name), split) < 0:
		// A client has created this name since the last step. The cursor must stay, because it shows that the job has
		// begun a later name.
		return true
	}
	found, cursor := s.readReturning(n)
	if cursor != nil && !isFirst {
		return false
	}
	isVersioned := s.versioningOf(bucket) != pb.Versioning_VERSIONING_OFF
	out.LacksVersions = out.LacksVersions || isVersioned && !s.keepsVersionsAt(bucket, VersionFromPB(s.job.Copy.At))
	slices.SortStableFunc(found, func(x, y returning) int { return FirstVersion(y.Object).Compare(FirstVersion(x.Object)) })
	for _, r := range found {
		s.returnVersion(n, r, isVersioned)
	}
	if s.job.VersionCursor = cursor; cursor != nil {
		s.budget--
		return false
	}
	if isVersioned && n.object != nil && s.findVersion(bucket, n.name, protocol.PositionOf(FirstVersion(n.object))) == nil {
		out.LacksVersions = true // The copy that follows has its content, but neither its id nor its date.
	}
	// The delete marker is lost, but an object that was deleted as of the restore point must not be current.
	if current := s.findObject(keyObject(bucket, n.name)); n.object == nil && s.isReturned(current) {
		out.LacksVersions = true
		s.moved = append(s.moved, s.removeObject(bucket, n.name, current, pb.TrashCause_TRASH_CAUSE_PREFIX))
	}
	return true
}

// readReturning returns the next rows of a name that were in the bucket at the restore point. cursor is nil if no more
// follow.
func (s *copyStep) readReturning(n named) (found []returning, cursor []byte) {
	at, passed, size := VersionFromPB(s.job.Copy.At), 0, 0
	newest := at
	if n.object != nil { // A newer version was out of the bucket then, and has been back since.
		newest = FirstVersion(n.object)
	}
	// Another bucket of this name may have had a version before the restore point, and again after it.
	row := s.bucketRow(s.job.Bucket)
	own := ownVersions{VersionFromPB(row.Created), row.Returned.GetTenures()}
	var last []byte
	for _, table := range []byte{tableSpans, tableTrash} {
		lower, upper := append(keyOfName(table, s.job.Bucket, n.name), 0), keyAfterName(table, s.job.Bucket, n.name)
		if old := s.job.VersionCursor; len(old) > 0 && bytes.HasPrefix(old[1:], lower[1:]) && old[0] >= table {
			if old[0] > table {
				continue
			}
			lower = append(bytes.Clone(old), 0)
		}
		s.noteError(s.Scan(lower, upper, func(key, value []byte) bool {
			if last != nil && (passed >= maxPassedVersions || size >= maxPrefixStepBytes || !s.hasRoom(rowsOfCopy+rowsOfReturn*(len(found)+1))) {
				cursor = last
				return false
			}
			passed, size, last = passed+1, size+len(value), bytes.Clone(key)
			r, ended := s.decodeReturning(key, value)
			if r.Object != nil && !newest.Less(FirstVersion(r.Object)) && at.Less(VersionFromPB(ended)) && own.contains(ended) {
				found = append(found, r)
			}
			return s.err == nil
		}))
		if cursor != nil {
			break
		}
	}
	s.bytes += size
	return found, cursor
}

// decodeReturning decodes a trash or history row, and returns the log version at which its object was removed from the
// bucket. r.Object is nil for a history entry that is not a delete marker.
func (s *copyStep) decodeReturning(key, value []byte) (r returning, ended *pb.Version) {
	if key[0] == tableTrash {
		r.trashed = &record.Trashed{}
		s.noteError(decode(key, value, r.trashed))
		r.Object = r.trashed.Object
		return r, r.trashed.Ended
	}
	r.span = &record.Span{}
	if s.noteError(decode(key, value, r.span)); r.span.Object.GetDeleteMarker() {
		r.Object = r.span.Object
	}
	return r, r.span.Ended
}

func (s *copyStep) returnVersion(n named, r returning, isVersioned bool) {
	out, v := s.job.Copy.BucketReturn, &Stored{Bucket: s.job.Bucket, Name: n.name, Object: r.Object}
	wasCurrent := n.object != nil && FirstVersion(n.object) == FirstVersion(r.Object)
	switch namesake := s.findVersion(v.Bucket, v.Name, VersionID(r.Object)); {
	case !isVersioned && (!wasCurrent || r.Versioned):
		// The version is from a bucket that an earlier release has deleted.
	case namesake != nil:
		// A null version was written after the restore point. If r was current at the restore point, the job copies r
		// later.
		out.LacksVersions = out.LacksVersions || !wasCurrent && FirstVersion(namesake.Object) != FirstVersion(r.Object)
	case r.span != nil:
		s.takeSpan(v.Bucket, v.Name, r.span)
		v.Area = AreaHistory
		s.putBack(v)
		out.DeleteMarkers++
	default:
		s.takeFromTrash(v.Bucket, v.Name, r.trashed)
		if r.Replaced == nil {
			s.keepShadow(v.Bucket, v.Name, spanOfTrashed(r.trashed))
		}
		past := rewindAttributes(r.Object, VersionFromPB(s.job.Copy.At))
		r.Attributes, r.AttributesChanged, r.Retagged = past.Attributes, past.AttributesChanged, past.Retagged
		had := ownAttributes(r.Object)
		s.restoreAttributes(v.Bucket, r.Object, r.trashed.Ended)
		r.Attributes = s.withoutBlockedGrants(v.Bucket, r.Attributes)
		s.job.Copy.LeftOut = s.countLeftOut(s.job.Copy.LeftOut, had, nil, r.Object)
		s.convertReturned(v.Bucket, r.Object)
		if s.peekBucketRow(v.Bucket).ObjectLock {
			r.Lock = r.trashed.Lock
			s.noteLockDue(r.Lock)
		}
		if s.putBack(v); !wasCurrent {
			out.NoncurrentVersions++
		}
	}
}

// guardRestoringName refuses to delete or undelete a version by its id until the restore of its deleted bucket has finished
// that name. Either can make an old version current, which the versions that the job puts back would displace.
func (a *applier) guardRestoringName(bucket, name string) error {
	if a.level() < 10 || a.peekBucketRow(bucket).Returned == nil {
		return nil
	}
	jobs, err := PrefixJobs(a, false)
	a.noteError(err)
	for _, j := range jobs {
		if j.Bucket != bucket || j.Copy.GetBucketReturn() == nil || !strings.HasPrefix(name, j.Prefix) {
			continue
		}
		id := VersionFromPB(j.Upto)
		if j.Cursor < name || a.load(keyPendingCopy(id, name), &record.PendingCopy{}) {
			return protocol.Errorf(protocol.Busy,
				"the versions of %s cannot be deleted or undeleted by id while the job %s restores bucket %s; try again when it has ended",
				protocol.Quote(name), protocol.PrefixJobID(protocol.JobRestore, id), bucket)
		}
	}
	return nil
}

// isReturned reports whether the job has made o, which may be nil, the current object again. Below feature level 10, which
// has guardRestoringName, a client's old version counts as the job's if its name takes several steps.
func (s *copyStep) isReturned(o *record.Object) bool {
	if o == nil || s.job.Copy.BucketReturn == nil {
		return false
	}
	since := VersionFromPB(s.job.Upto).Max(s.nameBegun)
	return since.Less(VersionFromPB(o.Version)) && !VersionFromPB(s.job.Copy.At).Less(FirstVersion(o))
}

// isLaterWrite reports whether someone else has made o, which may be nil, the current object since the job began.
func (s *copyStep) isLaterWrite(o *record.Object) bool {
	return s.mustKeep(s.job, o) && !s.isReturned(o)
}

// hasReturned reports whether the job has already made the restore point's version current again, so that no copy is
// needed.
func (s *copyStep) hasReturned(n named) bool {
	if s.job.Copy.BucketReturn == nil {
		return false
	}
	current := s.findObject(keyObject(s.job.Bucket, n.name))
	return s.isReturned(current) && FirstVersion(current) == FirstVersion(n.object)
}
