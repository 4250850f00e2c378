package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func callOfEmptyTrash(q *record.EmptyTrash) *pb.Call { return q.Asked.GetCall() }

func validateEmptyTrash(q *record.EmptyTrash) error {
	// A retried request may have no items, because its objects are already gone. It gets the stored result of the first
	// attempt.
	if len(q.Items) == 0 && q.Asked.GetCall() == nil || len(q.Items) > protocol.MaxTrashBatch {
		return protocol.Errorf(protocol.InvalidArgument, "one command must take 1 to %d objects out of the trash, not %d", protocol.MaxTrashBatch, len(q.Items))
	}
	if err := validateCall(q.Asked.GetCall()); err != nil {
		return err
	}
	for _, item := range q.Items {
		if err := validateObjectName(item.GetBucket(), item.GetName()); err != nil {
			return err
		}
	}
	return nil
}

// rowsOfEmptying is the most rows that emptying the trash touches for one object: two trash
// rows, a job, and an audit row if the previous object was in another bucket.
const rowsOfEmptying = 4

// emptyTrash deletes objects from the trash permanently. The command comes from a leader, for objects that are due, or
// from an operator, for any objects. The command skips an object that is not in the trash any more. It also skips an
// object whose due time differs from the one in the command, because that is not the object that the proposer saw. From
// feature level 2 on, it also skips an object that a leader names too early. Each object gets its own log version,
// which identifies its job. One that a snapshot needs moves to the spans instead.
//
// A leader's whole command is ignored if it was proposed in another recovery generation. The restore or forced quorum
// that began the current generation may have paused such deletes without that leader's knowledge. An operator's command
// is always carried out.
func (a *applier) emptyTrash(q *record.EmptyTrash) *record.Result {
	out := &record.EmptyTrashResult{Next: q.Next, NextVersion: q.NextVersion}
	if q.IfGeneration != 0 && q.IfGeneration != a.cluster.Generation {
		out.Ignored = uint32(len(q.Items))
		return &record.Result{Version: VersionToPB(a.version()), Body: &record.Result_EmptyTrash{EmptyTrash: out}}
	}
	var row *pb.AuditRow
	for _, item := range q.Items {
		key := keyTrash(item.Bucket, item.Name, VersionFromPB(item.Version))
		trashed := &record.Trashed{}
		if !a.hasRoom(rowsOfEmptying) || !a.load(key, trashed) || trashed.DueUnixMs != item.IfDueUnixMs || a.isTooEarly(q, trashed) {
			out.Ignored++
			continue
		}
		a.takeFromTrash(item.Bucket, item.Name, trashed)
		ended, last := a.takeVersion(), spanOfTrashed(trashed)
		a.raiseHorizon(item.Bucket, last)
		if last.Object.Replaced != nil {
			a.noteVersionGone(item.Bucket, trashed.Ended)
		}
		if !a.keepForSnapshot(item.Bucket, item.Name, last) {
			a.releaseContent(trashedObject(trashed), ended)
		}
		row = a.auditInBucket(row, pb.AuditKind_AUDIT_KIND_TRASH_EMPTIED, item.Bucket, &pb.AuditObject{
			Name: item.Name, Version: VersionToPB(VersionFromPB(item.Version)), Ended: VersionToPB(ended),
		})
		a.forgetFormerOwner(item.Bucket)
		out.Applied++
		out.Bytes += trashedObject(trashed).Size
	}
	if row != nil {
		a.addAuditRow(row)
	}
	return &record.Result{Version: VersionToPB(a.version()), Body: &record.Result_EmptyTrash{EmptyTrash: out}}
}

// isTooEarly reports whether a leader wants to delete an object whose time in the trash has
// not passed yet. The time is what the log has counted, not a wall clock's.
func (a *applier) isTooEarly(q *record.EmptyTrash, t *record.Trashed) bool {
	return a.level() >= 2 && q.IfGeneration != 0 && trashTimeLeft(t, int64(a.cluster.ElapsedMs)) > 0 && a.m.enforces(TrashInTime)
}

// auditInBucket adds an object to row, the audit row of its bucket. If row belongs to
// another bucket, it is written and a new one begins.
func (a *applier) auditInBucket(row *pb.AuditRow, kind pb.AuditKind, bucket string, o *pb.AuditObject) *pb.AuditRow {
	if row != nil && row.Bucket != bucket {
		a.addAuditRow(row)
		row = nil
	}
	if row == nil {
		row = &pb.AuditRow{Kind: kind, Bucket: bucket}
	}
	row.Objects = append(row.Objects, o)
	return row
}
