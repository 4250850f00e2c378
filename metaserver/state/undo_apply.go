package state

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An undo is a restore (snapshot_restore.go) with another source for each name: what the name had before the last
// changes of some senders (undo_walk.go). It has a command of its own, because an older release would ignore the
// senders, and restore everything.

// gapsOfUndo are the gaps that an undo accepts, because it finds out name by name what is missing.
var gapsOfUndo = []record.VersionGap_Cause{
	record.VersionGap_PURGED, record.VersionGap_EXPIRED, record.VersionGap_REPLACED, record.VersionGap_REORDERED, record.VersionGap_IMPORTING,
}

func isUndo(r *pb.Restore) bool { return len(r.GetWho()) > 0 }

func validateUndo(q *pb.CopyPastRequest) error {
	who := q.Restore.GetWho()
	switch {
	case len(who) == 0 || len(who) > protocol.MaxUndoSenders || slices.Contains(who, ""):
		return protocol.Errorf(protocol.InvalidArgument, "an undo must name 1 to %d keys, users or roles, and no name may be empty", protocol.MaxUndoSenders)
	case q.Restore.KeepsNew:
		return protocol.Errorf(protocol.InvalidArgument, "an undo cannot keep the objects that its senders have created")
	}
	return validatePastJob(q)
}

func (f *request) addUndo(q *pb.CopyPastRequest) {
	f.addNumber(1400).addNumber(uint64(len(q.Restore.GetWho())))
	for _, who := range q.Restore.GetWho() {
		f.addText(who)
	}
	f.addCopyPast(q)
}

// makeUndo makes a new restore an undo of the senders that r names.
func (a *applier) makeUndo(job *record.PrefixJob, r *pb.Restore) error {
	if t, isDated := pointintime.Parse(VersionFromPB(job.Copy.At)); isDated {
		t.AcceptsIncomplete = true // guardUndo judges the gaps.
		job.Copy.At = VersionToPB(t.Version())
	}
	job.Copy.Undo = &pb.UndoJob{}
	if err := cmp.Or(a.guardLevel(senderLevel), a.guardUndo(job)); err != nil {
		return err
	}
	owner := BucketOwner(a.bucketRow(job.Bucket))
	for _, who := range r.Who {
		name, err := resolveSender(a, who, owner, r.AnyOwner)
		if err != nil {
			return err
		}
		job.Copy.Undo.Who = append(job.Copy.Undo.Who, name)
	}
	return nil
}

// guardUndo refuses an undo unless its bucket has recorded all changes since the restore point, with their senders. It
// accepts every other job.
func (a *applier) guardUndo(job *record.PrefixJob) error {
	if job.Copy.Undo == nil {
		return nil
	}
	at, since := VersionFromPB(job.Copy.At), a.cluster.SendersSince
	t, isDated := pointintime.Parse(at)
	isTooEarly := at.Less(VersionFromPB(since.GetVersion()))
	if isDated {
		isTooEarly = t.Second*1000 < since.GetUnixMs()
	}
	switch {
	case isTooEarly:
		return protocol.Errorf(protocol.BeyondHorizon,
			"senders are recorded only since the upgrade to feature level %d; give %s or later, or take back everybody's changes with `ashlar snapshot restore`",
			senderLevel, text.Moment(pointintime.At(since.UnixMs+999).Version()))
	case isDated:
		return a.guardUndoneVersions(job.Bucket, t.Second)
	}
	horizon, err := readHorizon(a, a.cluster, job.Bucket)
	if err != nil {
		return err
	}
	if a.bucketRow(job.Bucket).TrashKeepMs == 0 || at.Less(VersionFromPB(horizon.GetVersion())) {
		return protocol.Errorf(protocol.BeyondHorizon,
			"an undo needs every change since then, and no trash of bucket %s has them; give a later time, or take back everybody's changes with `ashlar snapshot restore`",
			job.Bucket)
	}
	return nil
}

func (a *applier) guardUndoneVersions(bucket string, second int64) error {
	row := a.bucketRow(bucket)
	if !HasVersioning(row) {
		return nil // guardPast refuses it.
	}
	gaps, err := readGaps(a, a.cluster, bucket)
	if err != nil {
		return err
	}
	gaps = slices.DeleteFunc(gaps, func(g *record.VersionGap) bool {
		// S3 clients enable versioning right after they have created a bucket.
		isBeforeCreation := g.Cause == record.VersionGap_BEFORE && g.Last <= row.CreatedUnixMs/1000+maxLateSeconds
		return isBeforeCreation || slices.Contains(gapsOfUndo, g.Cause)
	})
	if len(gaps.covering(second)) > 0 {
		return protocol.Errorf(protocol.BeyondHorizon, "an undo needs every change since then, but %s", gaps.explain(bucket, second))
	}
	return nil
}

// notePurges reports in an undo whether versions are gone that its senders have deleted since the restore point.
func (s *copyStep) notePurges() {
	undo := s.job.Copy.Undo
	if undo == nil {
		return
	}
	past, byVersions := s.timelineOf(s.job.Bucket).Versions, pointintime.Is(VersionFromPB(s.job.Copy.At))
	hasPurged := s.mayIncludeTheirs(past.GetPurges())
	switch {
	case !byVersions && hasPurged:
		undo.Purged = pb.UndoJob_IN_TRASH
	case !byVersions:
	case hasPurged, s.mayIncludeTheirs(past.GetLostDeletes()):
		undo.Purged = pb.UndoJob_FOR_GOOD
	}
}

// undoName is copyObject for an undo. current is the name's current object, or nil.
func (s *copyStep) undoName(p pendingCopy, current *record.Object) (finished bool) {
	h := s.openHistory(p.name, current)
	// Once the walk has met somebody else's change, and has nothing to take back, a new change makes no difference.
	mayChange := p.Walk.GetOldest() != nil || p.Walk.GetObstacle() == pb.RestoreStep_NONE
	if p.Walk == nil || mayChange && !bytes.Equal(p.Walk.Head, h.readHead()) && s.m.enforces(UndoNoticesChange) {
		p.Walk = &record.UndoWalk{}
	}
	source, known := s.chooseUndone(h, p.Walk)
	if !known || !s.takeBack(p, source) {
		p.Walk.Head = h.readHead()
		return false
	}
	s.countReason(p.Walk.Reason)
	return true
}

func (s *copyStep) takeBack(p pendingCopy, source *record.Object) (finished bool) {
	if oldest := p.Walk.Oldest; oldest != nil {
		s.asked.asOf = &pb.Version{Generation: oldest.Generation, Counter: oldest.Counter - 1}
	} else if source == nil {
		return true
	}
	if source == nil {
		s.removeNew(p.name)
		return true
	}
	if p.Version != nil && VersionFromPB(p.Version) != VersionFromPB(source.Version) {
		s.noteFailure(p, protocol.Changed) // The blocks so far are those of another source.
		return true
	}
	p.Version = source.Version
	return s.copyObject(p, source)
}

func (s *copyStep) countReason(reason pb.RestoreStep_Reason) {
	switch undo := s.job.Copy.Undo; reason {
	case pb.RestoreStep_CHANGED_BY_OTHER, pb.RestoreStep_TAGGED_BY_OTHER:
		undo.Stayed++
	case pb.RestoreStep_VERSION_GONE:
		undo.Lost++
	case pb.RestoreStep_ATTRIBUTES:
		undo.Retagged++
	case pb.RestoreStep_MOVED_HERE:
		undo.Moved++
	case pb.RestoreStep_CHANGED_AGAIN:
		s.job.Kept++
	}
}

// previewUndone is previewObject for an undo.
func (s *copyStep) previewUndone(p pendingCopy, current *record.Object, answer *pb.RestorePreviewAnswer) (finished bool) {
	source, known := s.chooseUndone(s.openHistory(p.name, current), p.Walk)
	if !known {
		return false
	}
	listed, reason := len(answer.Steps), p.Walk.Reason
	switch {
	case p.Walk.Oldest != nil || source != nil:
		if !s.previewObject(p, source, current, answer) {
			return false
		}
	case reason != pb.RestoreStep_NONE:
		answer.Steps = append(answer.Steps, &pb.RestoreStep{
			Action: pb.RestoreStep_STAYS, Name: p.name, Size: current.GetSize(), ModifiedUnixMs: current.GetModifiedUnixMs(),
		})
	}
	if len(answer.Steps) > listed {
		answer.Steps[listed].Reason, answer.Steps[listed].MovedFrom = reason, p.Walk.MovedFrom
	}
	s.countReason(reason)
	return true
}
