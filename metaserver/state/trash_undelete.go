package state

import (
	"bytes"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func validateUndelete(q *pb.UndeleteRequest) error {
	if err := validateCall(q.Call); err != nil {
		return err
	}
	if err := validateObjectName(q.Bucket, q.Name); err != nil {
		return err
	}
	return validatePrecondition(q.Precondition)
}

// undeleteObject makes a trashed object the live object of its name again, at a new
// version. The object keeps its references. A live object that it replaces is treated like
// any other object that is overwritten.
func (a *applier) undeleteObject(q *pb.UndeleteRequest) *record.Result {
	if err := a.guardOldWrite(q.Bucket, q.Name); err != nil {
		return a.refuseWith(err)
	}
	trashed, err := a.findTrashed(q)
	if err != nil {
		return a.refuseWith(err)
	}
	if trashed == nil {
		return a.refuse(protocol.NotFound, "the trash of bucket %s has no %s; `ashlar ls --deleted %[1]s/` lists what it has", q.Bucket, protocol.Quote(q.Name))
	}
	deleted, err := a.findReturning(q.Bucket, trashed)
	if err != nil {
		return a.refuseWith(err)
	}
	live := a.findObject(keyObject(q.Bucket, q.Name))
	replaced := live != nil
	precondition := q.Precondition
	if precondition == nil && !q.KeepId {
		precondition = &pb.Precondition{Kind: pb.Precondition_IF_ABSENT}
	}
	if err := checkPrecondition(precondition, replaced, VersionFromPB(live.GetVersion())); err != nil {
		return a.refuseWith(err)
	}
	object := trashedObject(trashed)
	if !object.DeleteMarker && a.deniesEncryptionOf(a.asked.access, object) {
		return a.refuse(protocol.Unauthorized,
			"a policy denies storing %s in bucket %s with the encryption that it has; change the condition on s3:x-amz-server-side-encryption or on SSE-C",
			protocol.Quote(q.Name), q.Bucket)
	}
	answer := &pb.UndeleteAnswer{Undeleted: object.Version}
	if err := a.guardKeptID(q, object, deleted); err != nil {
		return a.refuseWith(err)
	}
	w := write{bucket: q.Bucket, name: q.Name, size: object.Size, restores: removedContent{trashed: trashed}, markerOwner: oldOwner(object)}
	if w.returnsTo = a.findFormerOwner(q.Bucket, trashed); deleted != nil {
		w.returnsTo = BucketOwner(deleted.Row)
	}
	if err := a.guardQuota(w); err != nil {
		return a.refuseWith(err)
	}
	table := a.findPartTable(object, &pb.ObjectVersion{Bucket: q.Bucket, Name: q.Name}, q.Bucket, q.Name)
	release, hasRoom := a.promiseRows(table)
	defer release()
	if !hasRoom {
		return a.refuseFullEntry()
	}
	a.placePartTable(table)
	if deleted != nil {
		a.bringBucketBack(q.Bucket, deleted)
	}
	a.recreateForOwner(q.Bucket, trashed)
	deletedAt := trashed.Ended
	if q.Former && deleted == nil {
		deletedAt = nil // its ACL and its owner are of another bucket
	}
	// An object that has become current again was noncurrent at some restore points.
	wasNoncurrent := object.Replaced != nil || a.level() >= 6 && object.First != nil
	if (!q.KeepId || q.Former) && (object.Versioned || wasNoncurrent) {
		a.noteVersionGone(q.Bucket, trashed.Ended)
	}
	a.takeFromTrash(q.Bucket, q.Name, trashed)
	if a.cluster.Past != nil && object.Replaced == nil { // a noncurrent version has had its shadow
		a.keepShadow(q.Bucket, q.Name, spanOfTrashed(trashed))
	}
	a.forgetFormerOwner(q.Bucket)
	had := ownAttributes(object)
	a.restoreAttributes(q.Bucket, object, deletedAt)
	object.Attributes = a.withoutBlockedGrants(q.Bucket, object.Attributes)
	a.convertReturned(q.Bucket, object)
	if q.KeepId {
		answer.VersionId = VersionID(object)
		replaced = a.putBack(&Stored{Bucket: q.Bucket, Name: q.Name, Object: object}) && replaced
	} else {
		object.Imported = nil
		if a.cluster.Past != nil {
			object.Born = VersionToPB(bornVersion(object))
		}
		answer.VersionId = a.placeObject(q.Bucket, q.Name, object, live, nil)
	}
	answer.Version, answer.LeftOut = object.Version, a.countLeftOut(nil, had, trashed.Lock, object)
	if replaced {
		answer.Replaced, answer.ReplacedVersion = true, live.Version
		a.auditOverwrite(q.Bucket, q.Name, live.Version, object.Version)
	}
	return &record.Result{Version: answer.Version, Body: &record.Result_Undelete{Undelete: answer}}
}

// guardKeptID refuses an undelete under the old version id if the bucket has no versioning, or the id is taken. deleted
// is the bucket that the undelete recreates, or nil.
func (a *applier) guardKeptID(q *pb.UndeleteRequest, object *record.Object, deleted *record.DeletedBucket) error {
	switch {
	case !q.KeepId:
	case a.versioningOf(q.Bucket) == pb.Versioning_VERSIONING_OFF && !HasVersioning(deleted.GetRow()):
		return protocol.Errorf(protocol.PreconditionFailed, "bucket %s has no versioning; bring the object back without its version id", q.Bucket)
	case a.findVersion(q.Bucket, q.Name, VersionID(object)) != nil:
		return protocol.Errorf(protocol.PreconditionFailed, "%s has another version with the id %s; bring the object back as a new version",
			protocol.Quote(q.Name), VersionID(object))
	default:
		return a.guardRestoringName(q.Bucket, q.Name)
	}
	return nil
}

// putBack restores an object version to its old position in the version history, and reports whether that makes it
// current. Its age is reset, so the lifecycle rule that expired it does not immediately expire it again.
func (a *applier) putBack(v *Stored) (isCurrent bool) {
	newest, err := FindNewest(a, v.Bucket, v.Name)
	a.noteError(err)
	a.noteGap(v.Bucket, record.VersionGap_REORDERED, dateOf(v.Object), a.dateChange(v.Bucket))
	first := FirstVersion(v.Object)
	v.First, v.Version, v.Replaced, v.StoredElapsedMs = VersionToPB(first), VersionToPB(a.takeVersion()), nil, a.cluster.ElapsedMs
	if v.Imported != nil {
		v.Imported.AgeMs = 0
	}
	v.EndedBy, v.EndedAsOf = 0, nil
	if newest == nil || FirstVersion(newest.Object).Less(first) {
		a.noteUndelete(v, newest)
	}
	switch {
	case newest == nil:
	case FirstVersion(newest.Object).Less(first):
		a.makeNoncurrent(newest, v.Object)
	default:
		v.Area, v.Replaced = AreaHistory, a.replacedNow(v.Bucket)
	}
	a.enter(v)
	kind := pb.FeedKind_FEED_KIND_RESTORE
	if v.DeleteMarker {
		kind = pb.FeedKind_FEED_KIND_DELETE
	}
	a.publish(kind, v, nil)
	return v.Area == AreaCurrent
}

// DescribeTrashed returns the version of the object that an undelete would bring back, and the tags and the ACL that it
// may get back. The version is zero if the undelete would find none.
func DescribeTrashed(r Reader, cluster *record.Cluster, q *pb.UndeleteRequest) (protocol.Version, *pb.Attributes, error) {
	a := readingApplier(r, cluster)
	version, at := a.describeTrashed(q)
	return version, at, a.err
}

func (a *applier) describeTrashed(q *pb.UndeleteRequest) (protocol.Version, *pb.Attributes) {
	trashed, _ := a.findTrashed(q) // undeleteObject reports the error, once the request is authorized.
	if trashed == nil {
		return protocol.Version{}, nil
	}
	object := trashedObject(trashed)
	return VersionFromPB(object.Version), a.withoutBlockedGrants(q.Bucket, ownAttributes(object))
}

// findTrashed returns the requested version of a trashed object, or the newest one of that
// name. It returns nil if there is none, and LimitExceeded if more than maxFormerScan newer ones
// belong to other buckets of the same name.
func (a *applier) findTrashed(q *pb.UndeleteRequest) (t *record.Trashed, err error) {
	lower := append(keyTrashName(q.Bucket, q.Name), 0)
	upper, own := prefixEnd(lower), a.readOwnVersions(q.Bucket)
	if v := VersionFromPB(q.Version); !v.IsZero() {
		lower = keyTrash(q.Bucket, q.Name, v)
		upper = append(bytes.Clone(lower), 0)
	} else if q.Former { // All newer objects are of the current bucket.
		lower = keyTrash(q.Bucket, q.Name, own.since)
	}
	others := 0
	a.noteError(scanRowsBetween(a, lower, upper, func(_ []byte, row *record.Trashed) bool {
		if own.contains(row.Ended) != q.Former {
			t = row
		}
		if t != nil || !q.Former && own.beginAfter(row.Object.GetVersion()) {
			return false
		}
		others++
		return others <= maxFormerScan
	}))
	if others > maxFormerScan {
		return nil, protocol.Errorf(protocol.LimitExceeded,
			"the search for %s in the trash stopped after %d versions of other buckets named %s; find the version with `ashlar ls --deleted` (with --former for a deleted bucket), and name it with --version",
			protocol.Quote(q.Name), maxFormerScan, q.Bucket)
	}
	return t, nil
}
