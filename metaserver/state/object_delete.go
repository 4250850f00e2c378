package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// validateDelete rejects items with version ids. Deleting by version id is a separate command, because below feature
// level 3 this command would ignore the ids and delete the current objects.
func validateDelete(q *pb.DeleteRequest) error {
	if slices.ContainsFunc(q.Items, func(item *pb.DeleteItem) bool { return item.VersionId != "" }) {
		return protocol.Errorf(protocol.InvalidArgument, "a delete by version id must be sent to %s", protocol.PathVersionDelete)
	}
	return validateDeleteVersions(q)
}

func validateDeleteVersions(q *pb.DeleteRequest) error {
	if err := validateCall(q.Call); err != nil {
		return err
	}
	if len(q.Items) == 0 || len(q.Items) > protocol.MaxDeleteBatch {
		return protocol.Errorf(protocol.InvalidArgument, "a delete must name 1 to %d objects, not %d", protocol.MaxDeleteBatch, len(q.Items))
	}
	for _, item := range q.Items {
		if err := validateObjectName(q.Bucket, item.Name); err != nil {
			return err
		}
		if err := cmp.Or(validatePrecondition(item.Precondition), protocol.CheckVersionID(item.VersionId)); err != nil {
			return err
		}
		if item.Precondition.GetKind() == pb.Precondition_IF_ABSENT {
			return protocol.Errorf(protocol.InvalidArgument, "a delete cannot have the precondition if-absent: there would be nothing to delete")
		}
	}
	return nil
}

// deleteObjects deletes or refuses each object separately. Each deletion gets its own log version, which identifies the
// job that releases the object's references.
func (a *applier) deleteObjects(q *pb.DeleteRequest) *record.Result {
	for _, item := range q.Items {
		if err := a.guardOldWrite(q.Bucket, item.Name); err != nil {
			return a.refuseWith(err)
		}
		if item.VersionId == "" {
			continue
		}
		if err := a.guardRestoringName(q.Bucket, item.Name); err != nil {
			return a.refuseWith(err)
		}
	}
	versioning := a.versioningOf(q.Bucket)
	if !a.hasRoomToDelete(q, a.rowsOfCostlyEnd(q.Bucket, versioning)) {
		return a.refuse(protocol.Busy, "the log entry is full; send the request again")
	}
	d := &deletion{applier: a, q: q, versioning: versioning, answer: &pb.DeleteAnswer{}}
	for i, item := range q.Items {
		done, err := d.deleteItem(i, item)
		d.answer.Kinds = append(d.answer.Kinds, uint32(protocol.KindOf(err)))
		if versioning != pb.Versioning_VERSIONING_OFF {
			d.answer.Versions = append(d.answer.Versions, describeDeleted(done))
		}
	}
	if len(d.byName) > 0 {
		a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_DELETE, Bucket: q.Bucket, Objects: d.byName})
	}
	d.answer.Version = VersionToPB(a.version())
	return &record.Result{Version: d.answer.Version, Body: &record.Result_Delete{Delete: d.answer}}
}

func rowsOfDelete(q *pb.DeleteRequest) int { return fewRows + 1 + rowsOfEnd*len(q.Items) }

// rowsOfCostlyEnd returns the most rows that deleting one object touches, or 0 if rowsOfEnd covers them.
func (a *applier) rowsOfCostlyEnd(bucket string, versioning pb.Versioning) int {
	switch {
	case versioning != pb.Versioning_VERSIONING_OFF && a.cluster.Past != nil:
		return rowsOfVersionEnd + 1 + rowsOfSpan
	case a.findFeed(bucket) != nil:
		return rowsOfVersionEnd + 1
	case versioning != pb.Versioning_VERSIONING_OFF:
		return rowsOfVersionEnd
	case bucket == protocol.GatewayBucket && a.level() >= 3:
		return rowsOfEnd + rowsOfCount
	}
	return 0
}

// deletion holds the state of one delete request while it is applied.
type deletion struct {
	*applier
	q          *pb.DeleteRequest
	versioning pb.Versioning
	answer     *pb.DeleteAnswer
	// byName has the current objects that were deleted, for the audit.
	byName []*pb.AuditObject
}

// deleteItem returns the version that it has deleted by id, or else the new delete marker.
func (d *deletion) deleteItem(index int, item *pb.DeleteItem) (*record.Object, error) {
	if d.isRefusedItem(index) {
		return nil, protocol.Errorf(protocol.Unauthorized, "the caller may not delete this object")
	}
	bucket, trashed := d.q.Bucket, d.cluster.Counters.TrashObjects
	defer func() {
		if d.cluster.Counters.TrashObjects > trashed {
			d.answer.TrashDueUnixMs, _ = d.trashDue(bucket)
		}
	}()
	v := d.findVersion(bucket, item.Name, item.VersionId)
	if v == nil {
		if !d.q.AlwaysMarks || d.versioning == pb.Versioning_VERSIONING_OFF || item.VersionId != "" || item.Precondition.GetKind() != pb.Precondition_NONE {
			return nil, notFoundError(bucket, item.Name, item.VersionId)
		}
		marker := d.markDeleted(bucket, item.Name, nil, d.versioning, pb.TrashCause_TRASH_CAUSE_DELETED)
		d.byName = append(d.byName, &pb.AuditObject{Name: item.Name, Version: marker.Version, Ended: marker.Version, DeleteMarker: true})
		return marker, nil
	}
	if err := cmp.Or(checkPrecondition(item.Precondition, true, VersionFromPB(v.Version)), d.guardPartTable(v, item.Precondition)); err != nil {
		return nil, err
	}
	if item.VersionId != "" {
		if err := d.removeVersion(v, release{cause: pb.TrashCause_TRASH_CAUSE_VERSION, bypass: d.q.BypassGovernance}); err != nil {
			if refusal := d.findLockRefusal(v, d.q.BypassGovernance); refusal != nil {
				refusal.Item = uint32(len(d.answer.Kinds))
				d.answer.Locked = append(d.answer.Locked, refusal)
			}
			return nil, err
		}
		return v.Object, nil
	}
	marker := d.markDeleted(bucket, item.Name, v.Object, d.versioning, pb.TrashCause_TRASH_CAUSE_DELETED)
	d.byName = append(d.byName, &pb.AuditObject{Name: item.Name, Version: v.Version, Ended: marker.Version})
	return marker, nil
}

func describeDeleted(o *record.Object) *pb.DeletedVersion {
	if o == nil {
		return &pb.DeletedVersion{}
	}
	return &pb.DeletedVersion{VersionId: VersionID(o), DeleteMarker: o.DeleteMarker}
}
