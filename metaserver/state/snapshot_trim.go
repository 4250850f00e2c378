package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// rowsOfTrim is the most rows that trimPast touches for one history entry: the entry with its index rows, a job, the
// bucket's timeline, its usage and an audit row.
const rowsOfTrim = rowsOfSpan + 4

func validateTrimPast(q *record.TrimPast) error {
	if len(q.Spans) > protocol.MaxTrashBatch {
		return protocol.Errorf(protocol.InvalidArgument, "one command may visit at most %d history entries, not %d", protocol.MaxTrashBatch, len(q.Spans))
	}
	for _, item := range q.Spans {
		if err := validateObjectName(item.GetBucket(), item.GetName()); err != nil {
			return err
		}
	}
	if q.Released != nil {
		return protocol.CheckBucket(q.Released.Bucket)
	}
	return nil
}

// trimPast processes history entries (spans) that have expired or whose snapshot was deleted. Each is pinned by a
// snapshot that still needs it, or is discarded. Discarding an entry that owns block references allocates a log
// version, which identifies the job that releases them. Nothing happens while deletes from the trash are paused.
func (a *applier) trimPast(q *record.TrimPast) *record.Result {
	out := &record.EffectResult{}
	result := &record.Result{Version: VersionToPB(a.version()), Body: &record.Result_Effect{Effect: out}}
	if IsPaused(a.cluster, PausedNames) {
		out.Ignored = uint32(len(q.Spans))
		return result
	}
	var row *pb.AuditRow
	for _, item := range q.Spans {
		s := a.findSpanRow(item.Bucket, item.Name, VersionFromPB(item.Version))
		if s == nil || !a.hasRoom(rowsOfTrim) || a.stillWaits(item.Bucket, s) {
			out.Ignored++
			continue
		}
		out.Applied++
		a.takeSpan(item.Bucket, item.Name, s)
		if spanObject(s).DeleteMarker {
			a.noteVersionGone(item.Bucket, s.Ended)
			continue
		}
		a.raiseHorizon(item.Bucket, s)
		isFirstPin := s.Pin == nil
		s.Pin, s.DueElapsedMs = a.findPinOf(item.Bucket, s), 0
		switch o := spanObject(s); {
		case s.Pin != nil && (isFirstPin || a.m.enforces(NextSnapshotPins)):
			a.putSpan(item.Bucket, item.Name, s)
		case s.OfAttributes:
			a.forgetOldAttributes(item.Bucket, item.Name, s)
		case s.Owns:
			ended := a.takeVersion()
			a.releaseContent(o, ended)
			row = a.auditInBucket(row, pb.AuditKind_AUDIT_KIND_SNAPSHOT_FREED, item.Bucket, &pb.AuditObject{
				Name: item.Name, Version: o.Version, Ended: VersionToPB(ended),
			})
		}
	}
	if r := q.Released; r != nil && !a.hasRows(keyAboutPin(waitForPin, r.Bucket, VersionFromPB(r.At))) {
		if key := keyAboutPin(releasedPin, r.Bucket, VersionFromPB(r.At)); a.hasRows(key) {
			a.delete(key)
			out.Applied++
		}
	}
	if row != nil {
		a.addAuditRow(row)
	}
	result.Version = VersionToPB(a.version())
	return result
}

func (a *applier) stillWaits(bucket string, s *record.Span) bool {
	if s.Pin != nil {
		return a.hasRows(keyPins(bucket, VersionFromPB(s.Pin)))
	}
	return int64(a.cluster.ElapsedMs) < s.DueElapsedMs && a.m.enforces(ShadowInTime)
}
