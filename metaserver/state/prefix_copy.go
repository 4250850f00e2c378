package state

import (
	"strings"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A job that copies or moves a prefix (reclamation.md, CopyPrefix) runs in steps, each one log command, and finishes
// most objects in the step that finds them. Large objects, and those whose blocks first need more replicas, become
// pending copies, each with its own row. The job's cursor keeps advancing meanwhile, so the blockservers replicate the
// blocks of many objects at once. prefix_copyobject.go handles a single object.

// rowsOfCopy is the most rows that a job step touches for one object, apart from its blocks: the pending copy, its
// staged upload, one batch of its block list, the new object, and the removal of the replaced and the moved object. The
// blocks may use up the log entry's row limit first. These rows then use the part of reservedRows meant for a client
// session, which a job step does not have.
const rowsOfCopy = 3 + 2*rowsOfEnd

// rowsOfAbandon is the number of rows that abandoning an unfinished object copy touches: the copy's row, and the job
// that releases its block references.
const rowsOfAbandon = 2

func validateCopyPrefix(q *pb.CopyPrefixRequest) error {
	if err := validateCall(q.Call); err != nil {
		return err
	}
	if err := validatePrefix(q.Bucket, q.Prefix); err != nil {
		return err
	}
	if err := validatePrefix(q.ToBucket, q.ToPrefix); err != nil {
		return err
	}
	if q.Bucket == q.ToBucket && strings.HasPrefix(q.ToPrefix, q.Prefix) {
		return protocol.Errorf(protocol.InvalidArgument,
			"the target is the source or below it, so old and new names could be mixed up; use another place in between")
	}
	return nil
}

func validateCopyPrefixStep(q *record.CopyPrefixStep) error { return validateStepCount(q.Count) }

// rowsOfCopyPrefixStep estimates the rows that one step of a copy job touches. It allows for one block list batch
// beyond q.Count, because a step never splits a batch.
func rowsOfCopyPrefixStep(q *record.CopyPrefixStep) int {
	return fewRows + rowsOfCopy + rowsOfBlock*(int(min(q.Count, protocol.MaxPrefixStep))+protocol.MaxBlocksPerPage)
}

// copyPrefix starts a job (prefix_job.go) that copies or moves the objects of a prefix. It is refused if a target name
// would fall under the source prefix: that object could overwrite one that is not yet processed.
func (a *applier) copyPrefix(q *pb.CopyPrefixRequest) *record.Result {
	if between, upwards := strings.CutPrefix(q.Prefix, q.ToPrefix); upwards && q.Bucket == q.ToBucket && a.hasRows(keyObject(q.Bucket, q.Prefix+between)) {
		return a.refuse(protocol.InvalidArgument,
			"names that begin with %s would begin with %s, as the source does, so old and new names could be mixed up; use another place in between",
			protocol.Quote(q.Prefix+between), protocol.Quote(q.Prefix))
	}
	if !q.Moves && a.mayCloseCircle(q) {
		return a.refuse(protocol.PreconditionFailed,
			"running jobs copy into the source and out of the target, so they and this one could copy each other's copies again and again; wait for their end")
	}
	kind := pb.AuditKind_AUDIT_KIND_PREFIX_COPY
	if q.Moves {
		kind = pb.AuditKind_AUDIT_KIND_PREFIX_MOVE
	}
	to := &pb.PrefixCopy{ToBucket: q.ToBucket, ToPrefix: q.ToPrefix, Moves: q.Moves}
	if ref := a.shownSnapshot(q.Bucket); ref != nil {
		to.PastBucket, to.At = ref.Bucket, ref.At
	}
	return a.beginPrefixJob(&record.PrefixJob{Bucket: q.Bucket, Prefix: q.Prefix, Copy: to}, kind)
}

// mayCloseCircle reports whether q could form a cycle of copy jobs: some running copy writes into its source, and some
// running copy reads from its target. Moves are never part of a cycle, because they skip new objects.
func (a *applier) mayCloseCircle(q *pb.CopyPrefixRequest) bool {
	jobs, err := PrefixJobs(a, false)
	a.noteError(err)
	var written, read bool
	for _, j := range jobs {
		if j.Copy != nil && !j.Copy.Moves && j.Copy.At == nil {
			written = written || overlaps(keyObject(j.Copy.ToBucket, j.Copy.ToPrefix), keyObject(q.Bucket, q.Prefix))
			read = read || overlaps(keyObject(j.Bucket, j.Prefix), keyObject(q.ToBucket, q.ToPrefix))
		}
	}
	return written && read
}

// copyStep is one step of a job that copies or moves a prefix.
type copyStep struct {
	*applier
	job *record.PrefixJob
	// redundancy is the replication factor or erasure code of new references from the target bucket.
	redundancy uint32
	// budget is how many more objects and blocks this job step may process. Checking a copy that is still waiting for
	// replicas is free, so such copies cannot starve the others.
	budget int
	// bytes is the size of the rows of sources and of replaced objects, with the old and the new
	// names. The step copies these into new objects, the trash and the audit.
	bytes int
	// full is set if a batch of blocks did not fit within the log entry's row limit. The job step then ends, since each
	// further attempt would read a whole batch of block records.
	full bool
	// lacking: an object that is being copied has an under-replicated block.
	lacking bool
	// nameBegun is the log version at which the restore of a deleted bucket reached its present name. It is zero if an
	// earlier step reached that name, and below feature level 9.
	nameBegun protocol.Version
	// replaced, moved, retagged and abandoned collect what this job step has done, for the audit log.
	replaced, moved, retagged []*pb.AuditObject
	abandoned                 bool
	// theirs caches, for an undo, whether it is about the sender with a number.
	theirs map[uint64]bool
	// replacedAttributes are those that the present source of an undo had, if the undo changes them.
	replacedAttributes *pb.Attributes
}

// copyPrefixStep continues a job's unfinished object copies, and then starts on its next objects. The result is marked
// Stale if the job made no progress because it is paused, has ended, or is still waiting for replicas.
func (a *applier) copyPrefixStep(q *record.CopyPrefixStep) *record.Result {
	out := &record.PrefixStepResult{Stale: true}
	if job := a.admitStep(VersionFromPB(q.Job)); job.GetCopy() != nil {
		s := &copyStep{applier: a, job: job, redundancy: a.bucketRedundancy(job.Copy.ToBucket), budget: int(q.Count)}
		a.keepsNullVersions = a.onlyAddsVersions(job)
		if at := job.Copy.At; job.Copy.Restore != nil && a.level() >= senderLevel && !pointintime.Is(VersionFromPB(at)) {
			a.asked.asOf = at
		}
		out = s.run()
		a.keepsNullVersions = false
	}
	return &record.Result{Version: VersionToPB(a.version()), Body: &record.Result_PrefixStep{PrefixStep: out}}
}

// onlyAddsVersions reports whether a job keeps null versions while versioning is suspended.
func (a *applier) onlyAddsVersions(job *record.PrefixJob) bool {
	return a.level() >= pointintime.Level && job.Copy.Restore != nil && job.Copy.BucketReturn == nil
}

func (s *copyStep) run() *record.PrefixStepResult {
	budget, objects := s.budget, s.job.Objects
	s.continuePending()
	done := s.beginNextObjects() && s.job.Copy.Pending == 0 && (s.job.Copy.Fork == nil || s.hasRoom(rowsOfForkEnd))
	if done {
		done = s.restoreNoncurrent()
	}
	worked := s.budget < budget
	waits := !worked && s.lacking
	if !worked && !done && waits == s.job.Copy.Waits {
		return &record.PrefixStepResult{Stale: true}
	}
	s.job.Copy.Waits = waits
	s.notePurges()
	s.takeVersion()
	if key := keyPrefixJob(VersionFromPB(s.job.Upto)); done {
		s.endPrefixJob(key, s.job, record.PrefixJob_DONE)
	} else {
		s.store(key, s.job)
	}
	s.writeAudit()
	return &record.PrefixStepResult{Ended: uint32(s.job.Objects - objects), Done: done}
}

func (s *copyStep) canGoOn() bool {
	return s.budget > 0 && s.bytes < maxPrefixStepBytes && !s.full && s.hasRoom(rowsOfCopy) && s.err == nil
}

// pendingCopy is the row of a pending copy together with the name of its source.
type pendingCopy struct {
	name string
	*record.PendingCopy
}

func (s *copyStep) keyOf(p pendingCopy) []byte {
	return keyPendingCopy(VersionFromPB(s.job.Upto), p.name)
}

func (s *copyStep) readPending() (pending []pendingCopy) {
	if s.job.Copy.Pending == 0 {
		return nil
	}
	first := s.keyOf(pendingCopy{})
	s.noteError(scanRowsBetween(s, first, prefixEnd(first), func(key []byte, row *record.PendingCopy) bool {
		pending = append(pending, pendingCopy{string(key[len(first):]), row})
		return true
	}))
	return pending
}

func (s *copyStep) continuePending() {
	for _, p := range s.readPending() {
		if !s.canGoOn() {
			return
		}
		before := s.budget
		switch finished := s.continueObject(p); {
		case finished:
			s.budget--
			s.removePending(p)
		case s.budget < before:
			s.store(s.keyOf(p), p.PendingCopy)
		}
	}
}

// beginNextObjects starts copying the job's next objects and advances its cursor. It reports whether no objects remain.
func (s *copyStep) beginNextObjects() (last bool) {
	canBegin := func() bool { return s.canGoOn() && s.job.Copy.Pending < protocol.MaxPendingCopies }
	if !canBegin() {
		return false
	}
	page, last := s.readNextObjects(s.job, s.budget)
	for i, n := range page {
		if !canBegin() || !s.returnVersions(n, i == 0) {
			return false
		}
		s.job.Cursor = n.name
		p := pendingCopy{n.name, &record.PendingCopy{}}
		if s.beginObject(p, n) {
			s.abandonUpload(p)
		} else {
			s.job.Copy.Pending++
			s.store(s.keyOf(p), p.PendingCopy)
		}
		s.budget--
	}
	return last
}

func (s *copyStep) beginObject(p pendingCopy, n named) (finished bool) {
	if s.lacksOldAttributes(n.object) {
		s.noteFailure(p, protocol.BeyondHorizon)
	}
	switch {
	case s.job.Copy.Undo != nil:
		return s.undoName(p, n.current)
	case n.object == nil:
		s.removeNew(n.name)
		return true
	case s.hasReturned(n):
		s.job.Objects++
		s.job.Bytes += n.object.Size
		return true
	}
	p.Version = n.object.Version
	return s.copyObject(p, n.object)
}

func (s *copyStep) removePending(p pendingCopy) {
	s.abandonUpload(p)
	s.job.Copy.Pending--
	s.delete(s.keyOf(p))
}

// abandonUpload starts a job that releases the block references staged for an object copy, unless the new object has
// taken them over.
func (s *copyStep) abandonUpload(p pendingCopy) {
	if len(p.Upload) == 0 {
		return
	}
	s.startJob(&record.Job{Upload: p.Upload, BlockCount: s.readUpload(p).BlockCount}, s.takeVersion())
	s.abandoned = true
}

// abandonPendingCopies gives up all pending copies of a job. The caller stores the job.
func (a *applier) abandonPendingCopies(job *record.PrefixJob) {
	s := &copyStep{applier: a, job: job}
	for _, p := range s.readPending() {
		s.removePending(p)
	}
	job.Copy.Waits = false
	s.writeAudit()
}

func (s *copyStep) writeAudit() {
	for _, row := range []*pb.AuditRow{
		{Kind: pb.AuditKind_AUDIT_KIND_OVERWRITE, Bucket: s.job.Copy.ToBucket, Objects: s.replaced},
		{Kind: pb.AuditKind_AUDIT_KIND_DELETE, Bucket: s.job.Bucket, Objects: s.moved},
		{Kind: pb.AuditKind_AUDIT_KIND_ATTRIBUTES, Bucket: s.job.Bucket, Objects: s.retagged, Changed: []string{"tags", "acl"}},
		{Kind: pb.AuditKind_AUDIT_KIND_UPLOAD, Bucket: s.job.Copy.ToBucket, Prefix: s.job.Copy.ToPrefix},
	} {
		if len(row.Objects) > 0 || row.Kind == pb.AuditKind_AUDIT_KIND_UPLOAD && s.abandoned {
			row.Causes = []*pb.Version{s.job.Upto}
			s.addAuditRow(row)
		}
	}
}
