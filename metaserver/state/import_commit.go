package state

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/retention"
)

// An import stores an object version from another object store, preserving its version id and date. In all other
// respects it is a put: it becomes the object's newest version, at a new log version. So importers must send an
// object's versions oldest first.
//
// Locks measure time from the import, so a source with a wrong clock cannot cause an early deletion. So do lifecycle rules,
// unless the version keeps its age (lifecycle_age.go).

// rowsOfImport is how many more rows an import touches than a put: the cursors, which it may have to count, the
// versions that it compares with, and its audit rows.
const rowsOfImport = protocol.MaxCursors + 2*fewRows

func validateImport(m *pb.Import, needsDate bool) error {
	if _, isPosition := protocol.ParsePosition(m.GetVersionId()); isPosition {
		return protocol.Errorf(protocol.InvalidArgument, "%s is a position in a listing; import the version with its id", m.VersionId)
	}
	if date := m.GetModifiedUnixMs(); date < 0 || date > retention.MaxUnixMs || date == 0 && needsDate {
		return protocol.Errorf(protocol.InvalidArgument, "an imported version needs its date, between the years 1970 and 9999, not %d (Unix ms)",
			date)
	}
	return cmp.Or(protocol.CheckVersionID(m.GetVersionId()), validateCursorMove(m.GetCursor()))
}

func validateImportedCommit(q *pb.CommitRequest) error {
	if q.Import == nil {
		return nil
	}
	if q.Removes != nil || q.Precondition.GetKind() == pb.Precondition_IF_BOTH || q.AttributesFrom != nil || q.Labels.GetOrigin() != nil {
		return protocol.Errorf(protocol.InvalidArgument, "an import must carry its own attributes, and must not move or renew an object")
	}
	return cmp.Or(validateCreatable(q.Bucket), validateImport(q.Import, true))
}

func (f *request) addImport(m *pb.Import) *request {
	if m == nil {
		return f
	}
	if m.KeepsAge || m.SourceUnixMs != 0 {
		f.addNumber(1190).addFlag(m.KeepsAge).addNumber(uint64(m.SourceUnixMs))
	}
	if m.Noncurrent {
		f.addNumber(1192)
	}
	c := m.Cursor
	return f.addNumber(230).addText(m.VersionId).addNumber(uint64(m.ModifiedUnixMs)).addFlag(m.After != nil).addVersion(m.After).addFlag(m.Overwrite).
		addText(c.GetName()).addVersion(c.GetFrom()).addText(string(c.GetValue())).addFlag(c.GetRemove())
}

func importedID(m *pb.Import) string { return cmp.Or(m.GetVersionId(), protocol.NullVersionID) }

// admitImport gives o, an object or a delete marker, the version id and date of m, unless the bucket cannot accept that
// version. It changes no row, and does nothing if m is nil. It returns the conflicting local object that m overrides,
// or nil.
func (a *applier) admitImport(bucket, name string, m *pb.Import, o *record.Object) (overruled *Stored, err error) {
	if m == nil {
		return nil, nil
	}
	row, err := a.guardImport(bucket, m)
	if err != nil {
		return nil, err
	}
	id := importedID(m)
	o.Imported, o.ModifiedUnixMs = &record.Imported{AgeMs: a.ageAtImport(row, m)}, m.ModifiedUnixMs
	if id != protocol.NullVersionID {
		o.Imported.Id = id
	}
	if !HasVersioning(row) && (o.DeleteMarker || o.Imported.Id != "") {
		return nil, protocol.Errorf(protocol.NeedsVersioning, "bucket %s cannot keep version ids and delete markers; enable its versioning first", bucket)
	}
	namesake := a.findVersion(bucket, name, id)
	switch {
	case namesake == nil:
	case VersionID(namesake.Object) == id && isSameVersion(namesake.Object, o):
		return nil, protocol.Errorf(protocol.VersionExists, "bucket %s has version %s of %s already", bucket, id, protocol.Quote(name))
	case id != protocol.NullVersionID:
		return nil, protocol.Errorf(protocol.Conflict, "%s in bucket %s has another version with the id %s; copy that if you need it, and delete it by its id",
			protocol.Quote(name), bucket, id)
	default:
		// Check the object lock here, because makeWay, which later replaces the null version, can no longer refuse the
		// command.
		if err := a.guardLock(namesake, false); err != nil {
			return nil, err
		}
	}
	return a.guardConflict(bucket, name, m, namesake, a.findVersion(bucket, name, ""))
}

// guardImport returns the row of an import's target bucket. It fails if the bucket was not explicitly created, or if
// the import's cursor cannot be advanced as requested.
func (a *applier) guardImport(bucket string, m *pb.Import) (*record.Bucket, error) {
	row := a.bucketRow(bucket)
	if !IsCreated(row) {
		return nil, cmp.Or(a.checkBucketExists(bucket, row, nil), notCreatedError("an import", bucket, a.describeBucket(bucket, row).GetState()))
	}
	return row, a.guardCursorMove(bucket, m.GetCursor())
}

// isSameVersion reports whether o, which has the same version id as stored, really is the same object version. A null
// version can be overwritten within one millisecond, so equal dates are not enough for it.
func isSameVersion(stored, o *record.Object) bool {
	if stored.ModifiedUnixMs != o.ModifiedUnixMs || stored.Size != o.Size || stored.DeleteMarker != o.DeleteMarker {
		return false
	}
	if len(stored.Digest) > 0 && len(o.Digest) > 0 && !bytes.Equal(stored.Digest, o.Digest) {
		return false
	}
	return stored.Versioned || stored.ContentType == o.ContentType &&
		slices.EqualFunc(stored.UserMetadata, o.UserMetadata, func(x, y *pb.Meta) bool { return x.Key == y.Key && x.Value == y.Value })
}

// guardConflict refuses an import that affects an object written directly to this cluster. Entries of touched may be
// nil. A local delete marker is no conflict: it holds no data, and lifecycle rules create such markers. The state
// machine makes this check, because a check by the importer would race with an application that has just switched to
// this cluster.
func (a *applier) guardConflict(bucket, name string, m *pb.Import, touched ...*Stored) (overruled *Stored, err error) {
	if m.GetAfter() != nil {
		var present protocol.Version
		newest, err := FindNewest(a, bucket, name)
		if a.noteError(err); newest != nil {
			present = FirstVersion(newest.Object)
		}
		if expected := VersionFromPB(m.After); present != expected && !a.isBehindProvisional(bucket, name, expected) {
			return nil, protocol.Errorf(protocol.PreconditionFailed, "the newest version of %s was put at %s, not at %s",
				protocol.Quote(name), present, expected)
		}
		return nil, nil
	}
	for _, v := range touched {
		switch {
		case v == nil || v.Imported != nil || v.DeleteMarker:
		case m.GetOverwrite() || !a.m.enforces(ImportSparesLocal):
			return v, nil
		default:
			return nil, protocol.Errorf(protocol.Conflict,
				"%s in bucket %s was written in this cluster, at version %s; move it away, or let the import overwrite it",
				protocol.Quote(name), bucket, FirstVersion(v.Object))
		}
	}
	return nil, nil
}

// finishImport advances the import's cursor at the log version that the command has just allocated. m may be nil.
func (a *applier) finishImport(bucket string, m *pb.Import, overruled *Stored) {
	if m == nil {
		return
	}
	row := &pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_IMPORT, Bucket: bucket, Changed: a.moveCursor(bucket, m.Cursor)}
	if v := overruled; v != nil {
		row.Changed = append(row.Changed, "conflict overwritten")
		row.Objects = []*pb.AuditObject{{Name: v.Name, Version: v.Version, VersionId: VersionID(v.Object)}}
	}
	if len(row.Changed) > 0 {
		a.addAuditRow(row)
	}
}

// versioningFor returns the versioning mode to apply when o is stored. That is the bucket's mode, except that for an
// imported object version it depends on whether the version has an id.
func versioningFor(o *record.Object, ofBucket pb.Versioning) pb.Versioning {
	switch {
	case o.Imported == nil || ofBucket == pb.Versioning_VERSIONING_OFF:
		return ofBucket
	case o.Imported.Id == "":
		return pb.Versioning_VERSIONING_SUSPENDED
	}
	return pb.Versioning_VERSIONING_ENABLED
}

// avoidImportedID must run before beginVersion. Versions imported from another Ashlar cluster have ids that this log
// may reach later. So a new object version skips the log versions that would duplicate an id under its name.
func (a *applier) avoidImportedID(bucket, name string, o *record.Object, versioning pb.Versioning) {
	if o.Imported != nil {
		_, isLogID := protocol.ParseVersionID(o.Imported.Id)
		a.cluster.ImportedLogIds = a.cluster.ImportedLogIds || isLogID
		return
	}
	if !a.cluster.ImportedLogIds || versioning == pb.Versioning_VERSIONING_OFF || !a.m.enforces(ImportedIdsStayUnique) {
		return
	}
	for a.findVersion(bucket, name, protocol.VersionIDOf(a.version().Next())) != nil {
		a.takeVersion()
	}
}
