package state

import (
	"bytes"
	"cmp"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A point-in-time copy is a copy of a prefix (prefix_copy.go) whose sources are the objects of an earlier version. They
// cannot change, so the target may overlap the source. A restore is such a copy onto the same names, which also deletes
// the objects that did not exist then.

func validateCopyPast(q *pb.CopyPastRequest) error {
	if isUndo(q.Restore) {
		return protocol.Errorf(protocol.InvalidArgument, "a restore cannot be limited to some senders; send an undo instead")
	}
	return validatePastJob(q)
}

func validatePastJob(q *pb.CopyPastRequest) error {
	if err := cmp.Or(validateCall(q.Call), validateCreatable(q.Bucket), protocol.CheckPrefix(q.Prefix), validatePrefix(q.ToBucket, q.ToPrefix)); err != nil {
		return err
	}
	switch {
	case VersionFromPB(q.At).IsZero():
		return protocol.Errorf(protocol.InvalidArgument, "a restore or a point-in-time copy must name the version to read")
	case q.Restore != nil && (q.ToBucket != q.Bucket || q.ToPrefix != q.Prefix):
		return protocol.Errorf(protocol.InvalidArgument, "a restore must have the same source and target")
	case q.Restore.GetUndo() != "":
		return protocol.CheckSnapshotName(q.Restore.Undo)
	}
	return nil
}

func (f *request) addCopyPast(q *pb.CopyPastRequest) {
	f.addNumber(260).addText(q.Bucket).addText(q.Prefix).addVersion(q.At).addText(q.ToBucket).addText(q.ToPrefix)
	f.addFlag(q.Restore != nil).addFlag(q.Restore.GetKeepsNew()).addText(q.Restore.GetUndo())
}

// copyPast starts a point-in-time copy, a restore or an undo. A restore takes its undo snapshot in the same log entry, so
// no write falls between the snapshot and the start of the job.
func (a *applier) copyPast(q *pb.CopyPastRequest) *record.Result {
	job, err := a.newPastJob(q)
	if err != nil {
		return a.refuseWith(err)
	}
	if q.Restore == nil {
		return a.beginPrefixJob(job, pb.AuditKind_AUDIT_KIND_PREFIX_COPY)
	}
	deleted, err := a.findRestoredBy(job)
	if err = cmp.Or(err, a.guardNewJob(job), a.guardRestore(job)); err == nil {
		a.beginReturn(job, deleted) // A bucket that comes back has no snapshots, so nothing can refuse the next one.
	}
	if err == nil && q.Restore.Undo != "" {
		err = a.takeSnapshot(q.Bucket, &pb.Snapshot{Name: q.Restore.Undo})
	}
	if err != nil {
		return a.refuseWith(err)
	}
	return a.storeNewJob(job, pb.AuditKind_AUDIT_KIND_RESTORE)
}

// guardSourceMoment refuses a moment that a job could not read until its end.
func (a *applier) guardSourceMoment(bucket string, at protocol.Version) error {
	if err := cmp.Or(a.guardPast(bucket, at), a.guardForkSnapshot(bucket, at)); err != nil {
		return err
	}
	// The sources of such a job could still change, and it would copy its own copies.
	if t, ok := pointintime.Parse(at); ok && t.Second > a.nowUnixMs/1000 {
		return protocol.Errorf(protocol.InvalidArgument, "%s is in the future, because the cluster's time is %s; give an earlier time",
			text.Moment(at), text.Moment(pointintime.At(a.nowUnixMs).Version()))
	}
	return nil
}

// newPastJob returns the job that q asks for, unless it could not read its sources.
func (a *applier) newPastJob(q *pb.CopyPastRequest) (*record.PrefixJob, error) {
	to := &pb.PrefixCopy{ToBucket: q.ToBucket, ToPrefix: q.ToPrefix, At: VersionToPB(VersionFromPB(q.At)), PastBucket: q.Bucket}
	if q.Restore != nil {
		to.Restore = &pb.Restore{KeepsNew: q.Restore.KeepsNew, Undo: q.Restore.Undo}
		to.Restore.ByOperator = q.Restore.ByOperator && a.level() >= recoveryLevel // An older release would not store it.
	}
	job := &record.PrefixJob{Bucket: q.Bucket, Prefix: q.Prefix, Copy: to}
	if isUndo(q.Restore) {
		if err := a.makeUndo(job, q.Restore); err != nil {
			return nil, err
		}
	}
	return job, a.guardSourceMoment(q.Bucket, VersionFromPB(to.At))
}

// findRestoredBy is findRestored for a new restore. An undo brings no bucket back.
func (a *applier) findRestoredBy(job *record.PrefixJob) (*record.DeletedBucket, error) {
	deleted, err := a.findRestored(job.Bucket, job.Copy.At)
	if deleted != nil && job.Copy.Undo != nil {
		return nil, protocol.Errorf(protocol.BeyondHorizon, "bucket %s was deleted, which an undo cannot take back; bring it back with `ashlar snapshot restore`", job.Bucket)
	}
	return deleted, err
}

// guardRestore refuses a restore while another job changes the same names. The restore would spare what that job
// writes, and a delete would go on to remove the objects that the restore has found unchanged.
func (a *applier) guardRestore(job *record.PrefixJob) error {
	jobs, err := PrefixJobs(a, false)
	a.noteError(err)
	restored := keyObject(job.Bucket, job.Prefix)
	for _, j := range jobs {
		deletes := (j.Copy == nil || j.Copy.Moves) && overlaps(keyObject(j.Bucket, j.Prefix), restored)
		if deletes || j.Copy != nil && overlaps(keyObject(j.Copy.ToBucket, j.Copy.ToPrefix), restored) {
			return protocol.Errorf(protocol.PreconditionFailed, "the job %s changes the same objects; wait for its end, or run `ashlar job cancel %[1]s`",
				PrefixJobName(j))
		}
	}
	return nil
}

// overlaps reports whether some key begins with both prefixes.
func overlaps(x, y []byte) bool { return bytes.HasPrefix(x, y) || bytes.HasPrefix(y, x) }

// findJobOfSnapshot returns a running job that reads a snapshot, or nil.
func findJobOfSnapshot(r Reader, bucket string, s *pb.Snapshot) (*record.PrefixJob, error) {
	jobs, err := PrefixJobs(r, false)
	for _, j := range jobs {
		if j.Copy.GetFork() != nil && PrefixJobName(j) != s.Name {
			continue // A fork has a snapshot of its own.
		}
		if j.Copy.GetPastBucket() == bucket && VersionFromPB(j.Copy.At) == VersionFromPB(s.At) {
			return j, nil
		}
	}
	return nil, err
}

// hasSources reports whether a new prefix job has any source object names to process.
func (a *applier) hasSources(job *record.PrefixJob) bool {
	if job.Copy.GetAt() == nil {
		return a.hasRows(keyObject(job.Bucket, job.Prefix))
	}
	page, _ := a.readNextPast(job, 1)
	noncurrent := a.keyOfNoncurrent(job)
	return len(page) > 0 || noncurrent != nil && a.hasRows(noncurrent)
}

// hasLostItsPast reports whether a job's point in time is no longer readable: the trash no longer covers it, or the
// published bucket through which the job reads was deleted. The blocks of its objects may then be garbage.
func (a *applier) hasLostItsPast(job *record.PrefixJob) bool {
	c := job.Copy
	if c.GetAt() == nil {
		return false
	}
	if c.PastBucket != job.Bucket {
		row := a.bucketRow(job.Bucket)
		return row.Shows == nil || VersionFromPB(job.Upto).Less(VersionFromPB(row.Created))
	}
	err := cmp.Or(a.guardPast(c.PastBucket, VersionFromPB(c.At)), a.guardUndo(job))
	if err != nil && protocol.KindOf(err) != protocol.BeyondHorizon {
		a.noteError(err)
	}
	return err != nil && a.m.enforces(CopyNeedsItsPast)
}

// readNextPast returns the next batch of source objects for a point-in-time copy. The object is nil for a name that did
// not exist at that point in time.
func (a *applier) readNextPast(job *record.PrefixJob, count int) (page []named, last bool) {
	last, size := true, 0
	a.noteError(WalkAt(a, job.Copy.PastBucket, job.Prefix, job.Cursor, VersionFromPB(job.Copy.At), func(name string, past, current *record.Object) bool {
		if last = len(page) < count && size < maxPrefixStepBytes; last {
			page = append(page, named{name, past, current})
			size += len(name) + past.SizeVT() + current.SizeVT()
		}
		return last
	}))
	return page, last && a.err == nil
}

// findCopied returns the object that the job copies from a name, or nil.
func (s *copyStep) findCopied(name string) *record.Object {
	if s.job.Copy.At == nil {
		return s.findObject(keyObject(s.job.Bucket, name))
	}
	source, err := FindAt(s, s.job.Copy.PastBucket, name, VersionFromPB(s.job.Copy.At))
	s.noteError(err)
	return source
}

// removeNew deletes an object that did not exist at the restore point, unless it was written after the job began.
func (s *copyStep) removeNew(name string) {
	if r := s.job.Copy.Restore; r == nil || r.KeepsNew {
		return
	}
	switch current := s.findObject(keyObject(s.job.Bucket, name)); {
	case current == nil:
	case s.isLaterWrite(current):
		s.job.Kept++
	default:
		s.bytes += len(name) + current.SizeVT()
		s.job.Copy.Deleted++
		s.moved = append(s.moved, s.removeObject(s.job.Bucket, name, current, pb.TrashCause_TRASH_CAUSE_PREFIX))
	}
}

// attributesOfTarget returns the attributes of the copy of source. A point-in-time copy keeps the ACL and the owner
// only if it is a restore. As in an undelete, they are dropped if they predate the bucket's creation or settings
// migration.
func (s *copyStep) attributesOfTarget(source *record.Object) *pb.Attributes {
	c := s.job.Copy
	if c.At == nil {
		return s.inheritAttributes(s.job.Bucket, c.ToBucket, source, c.Moves, cmp.Or(s.job.Owner, protocol.DefaultOwner))
	}
	if !mayHaveAttributes(source) {
		return nil
	}
	row := s.bucketRow(c.PastBucket)
	at := AttributesOf(row, source)
	predates := VersionFromPB(c.At).Less(VersionFromPB(row.Adopted)) && !pointintime.Is(VersionFromPB(c.At))
	if c.Restore == nil || predates {
		at = onlyTags(at)
	}
	return cmp.Or(at, &pb.Attributes{}) // or an owner would come along in the metadata
}
