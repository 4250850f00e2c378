package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// rowsOfEnd is the most rows that deleting one object touches: the object's row, and either
// a job, its inline content or two trash rows.
const rowsOfEnd = 3

// removeObject deletes the current object o at a new log version, and returns its line for the audit. Every kind of
// delete by name uses it. In a bucket with versioning, it stores a delete marker.
func (a *applier) removeObject(bucket, name string, o *record.Object, cause pb.TrashCause) *pb.AuditObject {
	marker := a.markDeleted(bucket, name, o, a.versioningOf(bucket), cause)
	return &pb.AuditObject{Name: name, Version: o.Version, Ended: marker.Version}
}

// markDeleted deletes an object by name, leaving no current version. current may be nil. It returns the delete marker,
// which is not stored if versioning is off.
func (a *applier) markDeleted(bucket, name string, current *record.Object, versioning pb.Versioning, cause pb.TrashCause) *record.Object {
	return a.placeMarker(bucket, name, &record.Object{DeleteMarker: true, ModifiedUnixMs: a.nowUnixMs}, current, versioning, cause)
}

// placeMarker is markDeleted for a marker that the caller has made.
func (a *applier) placeMarker(bucket, name string, marker, current *record.Object, versioning pb.Versioning, cause pb.TrashCause) *record.Object {
	versioning = versioningFor(marker, versioning)
	a.avoidImportedID(bucket, name, marker, versioning)
	a.beginVersion(marker, versioning)
	a.dateVersion(bucket, name, marker)
	a.makeWay(bucket, name, marker, current, versioning, cause)
	marked := &Stored{Bucket: bucket, Name: name, Area: AreaHistory, Object: marker}
	if versioning != pb.Versioning_VERSIONING_OFF {
		a.enter(marked)
	}
	a.publish(pb.FeedKind_FEED_KIND_DELETE, marked, &eventDetails{cause: cause})
	return marker
}

// release says why an object version leaves its bucket.
type release struct {
	cause pb.TrashCause
	// bypass overrides a governance retention.
	bypass bool
}

// releaseVersion is the only function that removes an object version or delete marker from its bucket. If the bucket
// has a trash, the object moves there and keeps its block references. Otherwise a snapshot may keep the references, or
// a job releases them. That job's id is ended, the log version of the deletion. After an error, nothing has changed.
func (a *applier) releaseVersion(v *Stored, ended protocol.Version, why release) error {
	if err := a.guardLock(v, why.bypass); err != nil {
		return err
	}
	var lock *record.Lock
	if a.level() >= 4 { // A deleted bucket comes back with the versions that it had at a date.
		lock = v.Lock
		a.askForDate(v.Bucket)
	}
	a.noteRelease(v, ended, why.cause)
	v.Lock = nil
	if v.Replaced == nil {
		a.noteEnder(v.Object)
	}
	a.leave(v)
	if v.DeleteMarker {
		a.keepMarker(v, ended)
		return nil
	}
	a.endPausedHorizon(v.Bucket)
	if due, elapsed := a.trashDue(v.Bucket); due != 0 {
		a.putInTrash(v.Bucket, v.Name, &record.Trashed{
			Object: v.Object, Cause: why.cause, Ended: VersionToPB(ended), DeletedUnixMs: a.nowUnixMs, DueUnixMs: due, DueElapsedMs: elapsed, Lock: lock,
		})
		if a.m.enforces(TrashKeepsReferences) {
			return nil
		}
	} else if a.countSnapshots(v.Bucket) > 0 && a.keepForSnapshot(v.Bucket, v.Name, lastSpanOf(v.Object, VersionToPB(ended), a.nowUnixMs)) {
		return nil
	}
	if !a.m.enforces(ObjectKeepsRedundancy) {
		v.Redundancy = a.bucketRedundancy(v.Bucket)
	}
	a.releaseContent(v.Object, ended)
	return nil
}

// releaseContent frees the content of an object that no bucket, trash or snapshot keeps any more. Inline content goes
// at once. A job with the id ended releases the block references.
func (a *applier) releaseContent(o *record.Object, ended protocol.Version) {
	if o.InlineKey != nil {
		a.delete(keyInline(o.InlineKey))
	}
	a.startJob(jobOf(o), ended)
}

// jobOf returns the job that releases an object's references.
func jobOf(o *record.Object) *record.Job {
	return &record.Job{Blocks: o.Blocks, Upload: o.Upload, BlockCount: o.BlockCount, Redundancy: o.Redundancy}
}

// startJob stores a job that releases a deleted object's block references, unless there are none, or the hold of a
// running read takes them over.
func (a *applier) startJob(j *record.Job, ended protocol.Version) {
	if j.BlockCount == 0 || a.giveToHold(j, ended) {
		return
	}
	countJob(a.cluster.Counters, j.BlockCount, 1)
	a.store(keyJob(ended), j)
}
