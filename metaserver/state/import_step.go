package state

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/retention"
)

func validateImportStep(q *pb.ImportRequest) error {
	if err := cmp.Or(validateCall(q.Call), validateCreatable(q.Bucket), validateImport(q.Import, q.Step == pb.ImportRequest_MARKER)); err != nil {
		return err
	}
	switch {
	case q.Step < pb.ImportRequest_CURSOR || q.Step > pb.ImportRequest_ATTRIBUTES:
		return protocol.Errorf(protocol.Unsupported, "this build does not know step %d of an import", q.Step)
	case (q.Step == pb.ImportRequest_ATTRIBUTES) != (q.Attributes != nil || q.Lock != nil):
		return protocol.Errorf(protocol.InvalidArgument, "the step ATTRIBUTES must have attributes or a lock, and other steps must have neither")
	case q.Owner != nil && q.Attributes == nil:
		return protocol.Errorf(protocol.InvalidArgument, "an import step that sets an owner must also have attributes")
	case q.Step != pb.ImportRequest_CURSOR:
		return cmp.Or(protocol.CheckName(q.Name), protocol.CheckOwner(q.GetOwner()),
			validateAttributeChange(q.Attributes), retention.Check(q.Lock.GetRetention()))
	case q.Import.GetCursor() == nil || q.Name != "":
		return protocol.Errorf(protocol.InvalidArgument, "the step CURSOR must have a cursor, and must not name an object")
	}
	return nil
}

func (f *request) addImportStep(q *pb.ImportRequest) {
	f.addNumber(231).addNumber(uint64(q.Step)).addImport(q.Import).addLockChange(q.Lock).addFlag(q.Attributes != nil).
		addSetAttributes(&pb.AttributesRequest{Bucket: q.Bucket, Name: q.Name, Change: q.Attributes})
	if q.Owner != nil {
		f.addNumber(400).addText(*q.Owner)
	}
}

// importStep imports a change that carries no object data, such as a delete marker, and advances the import's cursor.
// Object data is imported in import_commit.go.
func (a *applier) importStep(q *pb.ImportRequest) *record.Result {
	before := a.version()
	var overruled *Stored
	var err error
	switch q.Step {
	case pb.ImportRequest_MARKER:
		overruled, err = a.importMarker(q)
	case pb.ImportRequest_DELETE:
		overruled, err = a.importDelete(q)
	case pb.ImportRequest_ATTRIBUTES:
		overruled, err = a.importAttributes(q)
	default:
		if _, err = a.guardImport(q.Bucket, q.Import); err == nil {
			a.noteSourceClock(q.Bucket, q.Import.SourceUnixMs)
		}
	}
	if err != nil {
		return a.refuseWith(err)
	}
	if a.version() == before {
		a.takeVersion()
	}
	a.finishImport(q.Bucket, q.Import, overruled)
	return a.success()
}

func (a *applier) importMarker(q *pb.ImportRequest) (overruled *Stored, err error) {
	marker := &record.Object{DeleteMarker: true}
	if overruled, err = a.admitImport(q.Bucket, q.Name, q.Import, marker); err != nil {
		return nil, err
	}
	current := a.findObject(keyObject(q.Bucket, q.Name))
	a.placeMarker(q.Bucket, q.Name, marker, current, a.versioningOf(q.Bucket), pb.TrashCause_TRASH_CAUSE_DELETED)
	if current != nil {
		a.auditImportedDelete(q.Bucket, &pb.AuditObject{Name: q.Name, Version: current.Version, Ended: marker.Version})
	}
	return overruled, nil
}

func (a *applier) auditImportedDelete(bucket string, ended *pb.AuditObject) {
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_DELETE, Bucket: bucket, Objects: []*pb.AuditObject{ended}})
}

// findImported returns the object version that an import request refers to, or nil if it is missing.
func (a *applier) findImported(q *pb.ImportRequest) (v, overruled *Stored, err error) {
	if _, err := a.guardImport(q.Bucket, q.Import); err != nil {
		return nil, nil, err
	}
	id, date := importedID(q.Import), q.Import.GetModifiedUnixMs()
	if v = a.findVersion(q.Bucket, q.Name, id); v != nil && (VersionID(v.Object) != id || date != 0 && date != v.ModifiedUnixMs) {
		v = nil
	}
	overruled, err = a.guardConflict(q.Bucket, q.Name, q.Import, v)
	return v, overruled, err
}

func (a *applier) importDelete(q *pb.ImportRequest) (overruled *Stored, err error) {
	v, overruled, err := a.findImported(q)
	switch {
	case err != nil || v == nil:
		return nil, err
	case a.versioningOf(q.Bucket) == pb.Versioning_VERSIONING_OFF:
		a.auditImportedDelete(q.Bucket, a.removeObject(q.Bucket, q.Name, v.Object, pb.TrashCause_TRASH_CAUSE_DELETED))
		return overruled, nil
	}
	if err := a.guardRestoringName(q.Bucket, q.Name); err != nil {
		return nil, err
	}
	return overruled, a.removeVersion(v, release{cause: pb.TrashCause_TRASH_CAUSE_VERSION})
}

// importAttributes atomically imports an object version's attributes and its object lock settings.
func (a *applier) importAttributes(q *pb.ImportRequest) (overruled *Stored, err error) {
	v, overruled, err := a.findImported(q)
	if err != nil {
		return nil, err
	}
	row, id := a.bucketRow(q.Bucket), importedID(q.Import)
	switch {
	case v == nil || v.DeleteMarker:
		return nil, notFoundError(q.Bucket, q.Name, id)
	case q.Lock != nil && !row.ObjectLock:
		return nil, noObjectLockError(q.Bucket)
	case q.Lock != nil:
		if _, err := a.changedLock(v.Lock, q.Lock, q.Name, false); err != nil {
			return nil, err
		}
	}
	if q.Attributes != nil {
		if r := a.setAttributesAndOwner(&pb.AttributesRequest{Bucket: q.Bucket, Name: q.Name, VersionId: id, Change: q.Attributes}, q.Owner); r.Kind != 0 {
			return nil, protocol.Errorf(protocol.Kind(r.Kind), "%s", r.Detail)
		}
	}
	if q.Lock != nil {
		if r := a.setLock(&pb.LockRequest{Bucket: q.Bucket, Name: q.Name, VersionId: id, Change: q.Lock}); r.Kind != 0 {
			a.noteError(brokenInvariant("imports", "a lock was accepted, and then refused: %s", r.Detail))
		}
	}
	return overruled, nil
}
