package state

import (
	"bytes"
	"cmp"

	"github.com/ashlar/ashlar/internal/backup/exportaccess"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A snapshot is a named log version at which its bucket stays readable. Creating one writes a few rows, whatever the
// bucket holds. The objects that it needs are pinned when they are deleted or overwritten (snapshot_span.go).

// rowsOfSnapshot is the most rows that takeSnapshot or dropSnapshot touches: the snapshot by name and by version, the
// bucket's history summary (timeline), the cleanup marker of a deleted snapshot, and an audit row.
const rowsOfSnapshot = 5

// maxExportSnapshots may exceed protocol.MaxSnapshots, so that a bucket at its limit can be exported.
const maxExportSnapshots = 8

// RefusesExportSnapshot reports whether a bucket has so many snapshots that an export cannot add its own.
func RefusesExportSnapshot(r Reader, bucket string) (bool, error) {
	t, err := readTimeline(r, bucket)
	return t.GetSnapshots() >= protocol.MaxSnapshots+maxExportSnapshots, err
}

func keySnapshot(bucket, name string) []byte { return keyOfName(tableSnapshots, bucket, name) }

// keyPins returns the key prefix, in the index of snapshots by log version, of a bucket's snapshots at this version.
func keyPins(bucket string, at protocol.Version) []byte {
	key := at.AppendBinary(keyOfName(tablePins, bucket, ""))
	complement(key[len(key)-protocol.VersionSize:])
	return key
}

func keyPin(bucket string, s *pb.Snapshot) []byte {
	return append(keyPins(bucket, VersionFromPB(s.At)), s.Name...)
}

func validateSnapshotName(call *pb.Call, bucket, name string) error {
	return cmp.Or(validateCall(call), validateCreatable(bucket), protocol.CheckSnapshotName(name))
}

func validateCreateSnapshot(q *pb.SnapshotCreateRequest) error {
	return validateSnapshotName(q.Call, q.Bucket, q.Name)
}

func validateDeleteSnapshot(q *pb.SnapshotDeleteRequest) error {
	return validateSnapshotName(q.Call, q.Bucket, q.Name)
}

func (f *request) addCreateSnapshot(q *pb.SnapshotCreateRequest) {
	f.addNumber(250).addAt(q.At).addText(q.Bucket).addText(q.Name)
}

func (f *request) addDeleteSnapshot(q *pb.SnapshotDeleteRequest) {
	f.addNumber(251).addText(q.Bucket).addText(q.Name)
}

// addAt adds a point in time to a request's fingerprint. Like addVersionID, it adds nothing for the default: a nil at,
// which means the current state.
func (f *request) addAt(at *pb.Version) *request {
	if at == nil {
		return f
	}
	return f.addNumber(1<<63 + 80).addVersion(at)
}

func (a *applier) createSnapshot(q *pb.SnapshotCreateRequest) *record.Result {
	s := &pb.Snapshot{Name: q.Name}
	if q.At != nil {
		s.At = VersionToPB(VersionFromPB(q.At))
	}
	if err := a.takeSnapshot(q.Bucket, s); err != nil {
		return a.refuseWith(err)
	}
	return a.resultWithSnapshot(s)
}

// takeSnapshot stores the snapshot s and allocates a new log version. If s.At is unset, the snapshot captures the
// bucket at that new version. After an error, nothing has changed.
func (a *applier) takeSnapshot(bucket string, s *pb.Snapshot) error {
	row, err := a.createdBucket(bucket)
	if err != nil {
		return err
	}
	t := a.timelineOf(bucket)
	if taken := (&pb.Snapshot{}); a.load(keySnapshot(bucket, s.Name), taken) {
		return protocol.Errorf(protocol.PreconditionFailed, "bucket %s has a snapshot %s already, of version %s; choose another name",
			bucket, s.Name, VersionFromPB(taken.At))
	}
	kind, limit := pb.AuditKind_AUDIT_KIND_SNAPSHOT_CREATED, uint32(protocol.MaxSnapshots)
	if a.level() >= exportaccess.Level && exportaccess.IsSnapshotName(s.Name) {
		kind, limit = pb.AuditKind_AUDIT_KIND_BUCKET_EXPORTED, limit+maxExportSnapshots
	}
	if t.Snapshots >= limit {
		return protocol.Errorf(protocol.LimitExceeded, "bucket %s has %d snapshots, which is the limit; delete one with `ashlar snapshot rm`",
			bucket, t.Snapshots)
	}
	if s.At != nil {
		if !a.readOwnVersions(bucket).contains(s.At) && !pointintime.Is(VersionFromPB(s.At)) {
			return FormerPastError(bucket)
		}
		if err := CheckReadable(a, a.cluster, bucket, VersionFromPB(s.At)); err != nil && a.m.enforces(SnapshotIsReadable) {
			return err
		}
	}
	a.keepAdoption(bucket, row)
	s.At, s.CreatedUnixMs = cmp.Or(s.At, a.nextVersion()), a.nowUnixMs
	a.takeVersion()
	a.store(keySnapshot(bucket, s.Name), s)
	a.put(keyPin(bucket, s), nil)
	a.delete(keyAboutPin(releasedPin, bucket, VersionFromPB(s.At)))
	t.Snapshots++
	a.ensurePast().Snapshots++
	a.storeTimeline(bucket, t)
	a.auditSnapshot(kind, bucket, s)
	return nil
}

func (a *applier) deleteSnapshot(q *pb.SnapshotDeleteRequest) *record.Result {
	s, err := FindSnapshot(a, q.Bucket, q.Name)
	if a.noteError(err); s == nil {
		return a.refuseWith(noSnapshotError(q.Bucket, q.Name))
	}
	use, err := findSnapshotUse(a, q.Bucket, s)
	if a.noteError(err); use != "" {
		return a.refuse(protocol.PreconditionFailed, "snapshot %s %s", s.Name, use)
	}
	a.dropSnapshot(q.Bucket, s)
	return a.resultWithSnapshot(s)
}

// dropSnapshot deletes a snapshot, at a new log version. The history entries (spans) that it pins stay until trimPast
// visits them.
func (a *applier) dropSnapshot(bucket string, s *pb.Snapshot) {
	a.takeVersion()
	a.delete(keySnapshot(bucket, s.Name))
	a.delete(keyPin(bucket, s))
	if at := VersionFromPB(s.At); !a.hasRows(keyPins(bucket, at)) && a.hasRows(keyAboutPin(waitForPin, bucket, at)) {
		a.put(keyAboutPin(releasedPin, bucket, at), nil)
	}
	t := a.timelineOf(bucket)
	t.Snapshots--
	a.ensurePast().Snapshots--
	a.storeTimeline(bucket, t)
	a.auditSnapshot(pb.AuditKind_AUDIT_KIND_SNAPSHOT_DELETED, bucket, s)
}

func (a *applier) auditSnapshot(kind pb.AuditKind, bucket string, s *pb.Snapshot) {
	a.addAuditRow(&pb.AuditRow{Kind: kind, Bucket: bucket, Changed: []string{s.Name}, Upto: s.At})
}

func (a *applier) resultWithSnapshot(s *pb.Snapshot) *record.Result {
	answer := &pb.SnapshotAnswer{Snapshot: s, Version: VersionToPB(a.version())}
	return &record.Result{Version: answer.Version, Body: &record.Result_Snapshot{Snapshot: answer}}
}

// countSnapshots returns how many snapshots a bucket has. It costs no read while no bucket has any.
func (a *applier) countSnapshots(bucket string) uint32 {
	if a.cluster.Past.GetSnapshots() == 0 {
		return 0
	}
	return a.timelineOf(bucket).Snapshots
}

// findPin returns the log version of the bucket's newest snapshot in [from, ended), or nil if there is none.
func (a *applier) findPin(bucket string, from, ended protocol.Version) (pin *pb.Version) {
	if a.countSnapshots(bucket) == 0 || !from.Less(ended) {
		return nil
	}
	lower := keyPins(bucket, ended)
	a.noteError(a.Scan(prefixEnd(lower), prefixEnd(keyPins(bucket, from)), func(key, _ []byte) bool {
		inverted := bytes.Clone(key[len(lower)-protocol.VersionSize : min(len(lower), len(key))])
		complement(inverted)
		at, err := protocol.VersionFromBytes(inverted)
		a.noteError(err)
		pin = VersionToPB(at)
		return false
	}))
	return pin
}
