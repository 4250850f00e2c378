package state

import (
	"cmp"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// PreviewRestore returns one page of what a restore that began now would do. It decides with the job's own code.
// budget bounds the names and the blocks that the page examines.
func PreviewRestore(r Reader, q *pb.RestorePreviewRequest, nowUnixMs int64, budget int) (*pb.RestorePreviewAnswer, error) {
	restore := &pb.CopyPastRequest{Bucket: q.Bucket, Prefix: q.Prefix, At: q.At, ToBucket: q.Bucket, ToPrefix: q.Prefix, Restore: &pb.Restore{}}
	cluster := &record.Cluster{} // not the shared row of ClusterRow, because lockNewVersion changes it
	_, err := load(r, keyCluster(), cluster)
	if err = cmp.Or(err, validateCopyPast(restore), protocol.CheckPrefix(q.After.GetName())); err != nil {
		return nil, err
	}
	a, at := readingApplier(r, cluster), VersionFromPB(q.At)
	a.nowUnixMs = nowUnixMs
	if pointintime.Is(at) {
		err = a.guardLevel(pointintime.Level)
	}
	_, refusal := a.findRestored(q.Bucket, q.At)
	if err = cmp.Or(err, a.guardSourceMoment(q.Bucket, at), refusal); err != nil {
		return nil, err
	}
	s := &copyStep{applier: a, job: newPastJob(restore), budget: budget}
	s.job.Upto = VersionToPB(a.version())
	if q.After == nil {
		if err := a.guardSources(s.job); err != nil {
			return nil, cmp.Or(a.err, err)
		}
	}
	answer, done := &pb.RestorePreviewAnswer{}, q.After.GetName()
	err = WalkAt(r, q.Bucket, q.Prefix, done, at, func(name string, past, current *record.Object) bool {
		p := pendingCopy{name, &record.PendingCopy{}}
		if VersionFromPB(current.GetVersion()) == VersionFromPB(q.After.GetComparing()) {
			p.Same = q.After.GetEqualBytes()
		}
		if s.budget <= 0 || s.bytes >= maxPrefixStepBytes || !s.previewObject(p, past, current, answer) {
			answer.Next = &pb.RestoreCursor{Name: done, Comparing: current.GetVersion(), EqualBytes: p.Same}
			return false
		}
		done = name
		s.budget--
		s.bytes += len(name) + past.SizeVT() + current.SizeVT()
		return true
	})
	return answer, cmp.Or(err, a.err)
}

// previewObject adds to answer what copyObject or removeNew would do with a name. It returns false if the comparison
// needs another page.
func (s *copyStep) previewObject(p pendingCopy, past, current *record.Object, answer *pb.RestorePreviewAnswer) (finished bool) {
	action, shown := pb.RestoreStep_DELETE, cmp.Or(past, current)
	if past != nil {
		result := &record.Object{Attributes: s.withoutBlockedGrants(s.job.Bucket, s.attributesOfTarget(past))}
		switch same, known := s.compareTarget(p, past, current, result.Attributes); {
		case !known:
			return false
		case same:
			action, result = pb.RestoreStep_UNCHANGED, current
		default:
			action = pb.RestoreStep_RESTORE
			s.lockNewVersion(s.job.Bucket, result)
		}
		answer.LeftOut = s.countLeftOut(answer.LeftOut, ownAttributes(past), past.Lock, result)
	}
	if shown != nil {
		answer.Steps = append(answer.Steps, &pb.RestoreStep{Action: action, Name: p.name, Size: shown.Size, ModifiedUnixMs: shown.ModifiedUnixMs})
	}
	return true
}
