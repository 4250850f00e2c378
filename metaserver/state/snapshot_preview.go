package state

import (
	"cmp"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// PreviewRestore returns one page of what a restore or an undo that began now would do. It decides with the job's own
// code. budget bounds the names, the versions and the blocks that the page examines.
func PreviewRestore(r Reader, q *pb.RestorePreviewRequest, nowUnixMs int64, budget int) (*pb.RestorePreviewAnswer, error) {
	s, err := beginPreview(r, q, nowUnixMs)
	if err != nil {
		return nil, err
	}
	s.budget = budget
	s.notePurges()
	walk := &record.UndoWalk{}
	if walk.UnmarshalVT(q.After.GetWalk()) != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the cursor must be the `next` of the previous page")
	}
	answer, done := &pb.RestorePreviewAnswer{Undo: s.job.Copy.Undo}, q.After.GetName()
	err = WalkAt(r, q.Bucket, q.Prefix, done, VersionFromPB(q.At), func(name string, past, current *record.Object) bool {
		p := pendingCopy{name, &record.PendingCopy{}}
		if VersionFromPB(current.GetVersion()) == VersionFromPB(q.After.GetComparing()) {
			p.Same = q.After.GetEqualBytes()
		}
		if s.budget <= 0 || s.bytes >= maxPrefixStepBytes || !s.previewName(p, named{name, past, current}, walk, answer) {
			walked, err := p.Walk.MarshalVT()
			s.noteError(err)
			answer.Next = &pb.RestoreCursor{Name: done, Comparing: current.GetVersion(), EqualBytes: p.Same, Walk: walked, Noncurrent: q.After.GetNoncurrent()}
			return false
		}
		done = name
		s.budget--
		s.bytes += len(name) + past.SizeVT() + current.SizeVT()
		return true
	})
	if err == nil && answer.Next == nil {
		if cursor, last := s.previewNoncurrent(q.After.GetNoncurrent(), answer); !last {
			answer.Next = &pb.RestoreCursor{Name: done, Noncurrent: cursor}
		}
	}
	return answer, cmp.Or(err, s.err)
}

// beginPreview returns a step of the job that q asks about, or the error that would refuse that job.
func beginPreview(r Reader, q *pb.RestorePreviewRequest, nowUnixMs int64) (*copyStep, error) {
	restore := &pb.CopyPastRequest{
		Bucket: q.Bucket, Prefix: q.Prefix, At: q.At, ToBucket: q.Bucket, ToPrefix: q.Prefix, Restore: &pb.Restore{Who: q.Who, AnyOwner: q.AnyOwner},
	}
	cluster := &record.Cluster{} // not the shared row of ClusterRow, because lockNewVersion changes it
	_, err := load(r, keyCluster(), cluster)
	if err = cmp.Or(err, Validate(commandOfPastJob(restore)), protocol.CheckPrefix(q.After.GetName())); err != nil {
		return nil, err
	}
	a := readingApplier(r, cluster)
	a.nowUnixMs = nowUnixMs
	if pointintime.Is(VersionFromPB(q.At)) {
		if err := a.guardLevel(pointintime.Level); err != nil {
			return nil, err
		}
	}
	job, err := a.newPastJob(restore)
	if err != nil {
		return nil, err
	}
	job.Upto = VersionToPB(a.version())
	if _, err = a.findRestoredBy(job); err == nil && q.After == nil {
		err = a.guardSources(job)
	}
	return &copyStep{applier: a, job: job}, cmp.Or(a.err, err)
}

// previewName previews one name. An undo continues walk if the previous page has ended in this name.
func (s *copyStep) previewName(p pendingCopy, n named, walk *record.UndoWalk, answer *pb.RestorePreviewAnswer) (finished bool) {
	if s.job.Copy.Undo == nil {
		return s.previewObject(p, n.object, n.current, answer)
	}
	p.Walk = walk
	if string(walk.Head) != n.name {
		p.Walk = &record.UndoWalk{Head: []byte(n.name)}
	}
	return s.previewUndone(p, n.current, answer)
}

// previewObject adds to answer what copyObject or removeNew would do with a name. It returns false if the comparison
// needs another page.
func (s *copyStep) previewObject(p pendingCopy, past, current *record.Object, answer *pb.RestorePreviewAnswer) (finished bool) {
	action, shown := pb.RestoreStep_DELETE, cmp.Or(past, current)
	if past != nil {
		result := &record.Object{Attributes: s.chooseAttributes(past, current)}
		switch same, known := s.compareTarget(p, past, current, result.Attributes); {
		case !known:
			return false
		case same:
			action, result = pb.RestoreStep_UNCHANGED, current
		case s.restoresInPlace(past, current):
			action, result.Lock = pb.RestoreStep_RESTORE, current.Lock
		default:
			action = pb.RestoreStep_RESTORE
			s.lockNewVersion(s.job.Bucket, result)
		}
		answer.LeftOut = s.countLeftOut(answer.LeftOut, ownAttributes(past), past.Lock, result)
	}
	if shown != nil {
		step := &pb.RestoreStep{Action: action, Name: p.name, Size: shown.Size, ModifiedUnixMs: shown.ModifiedUnixMs}
		if s.lacksOldAttributes(past) {
			step.Reason = pb.RestoreStep_ATTRIBUTES
		}
		answer.Steps = append(answer.Steps, step)
	}
	return true
}
