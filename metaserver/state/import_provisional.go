package state

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Versions are imported oldest first, and the importer may be killed between any two. So the entry that stores a version
// which is noncurrent at its source also puts a provisional delete marker on top, and the entry of the next imported version
// removes that marker. A finished import thus leaves what it would have left without them.
//
// The marker has no events. The event of the version says that it is noncurrent.

// rowsOfProvisional is how many more rows an import touches if it places a provisional delete marker.
const rowsOfProvisional = 2 * fewRows

// provisionalLevel is the feature level from which imports place and replace provisional delete markers.
const provisionalLevel = 10

// needsProvisional reports whether the version that m imports must not become current. m may be nil.
func (a *applier) needsProvisional(bucket string, m *pb.Import) bool {
	return m.GetNoncurrent() && a.versioningOf(bucket) != pb.Versioning_VERSIONING_OFF
}

// placeProvisional hides o, which has just become the current object. The marker has the dates of o, so that the next version
// is not out of order.
func (a *applier) placeProvisional(bucket, name string, o *record.Object) {
	marker := &record.Object{
		DeleteMarker: true, ModifiedUnixMs: o.ModifiedUnixMs, DatedUnixMs: o.DatedUnixMs,
		Imported: &record.Imported{Id: a.chooseProvisionalID(bucket, name, o), UnixMs: o.Imported.UnixMs},
	}
	a.beginVersion(marker, pb.Versioning_VERSIONING_ENABLED)
	a.makeWay(bucket, name, marker, o, pb.Versioning_VERSIONING_ENABLED, pb.TrashCause_TRASH_CAUSE_DELETED)
	a.enter(&Stored{Bucket: bucket, Name: name, Area: AreaHistory, Object: marker})
}

// chooseProvisionalID derives the marker's id from that of o, so that a replica of the bucket chooses the same one.
func (a *applier) chooseProvisionalID(bucket, name string, o *record.Object) string {
	for id := VersionID(o); ; {
		hash := sha256.Sum256([]byte(id))
		id = protocol.ProvisionalIDPrefix + hex.EncodeToString(hash[:8])
		if a.findVersion(bucket, name, id) == nil {
			return id
		}
	}
}

// findProvisional returns the provisional delete marker that is the newest version of a name, or nil. hidden is the version
// that the marker has made noncurrent, or nil if that is gone.
func (a *applier) findProvisional(bucket, name string) (marker, hidden *Stored) {
	if a.level() < provisionalLevel || a.versioningOf(bucket) == pb.Versioning_VERSIONING_OFF {
		return nil, nil
	}
	marker, err := FindNewest(a, bucket, name)
	a.noteError(err)
	if marker == nil || !marker.DeleteMarker || !protocol.IsProvisionalID(marker.Imported.GetId()) {
		return nil, nil
	}
	hidden = a.findInHistory(bucket, name, marker.Object)
	if hidden == nil || VersionFromPB(hidden.Replaced.GetVersion()) != FirstVersion(marker.Object) {
		return marker, nil
	}
	return marker, hidden
}

// isBehindProvisional reports whether only a provisional delete marker has followed the version that was put at first. An
// importer knows the log version of its commit, and not that of the marker.
func (a *applier) isBehindProvisional(bucket, name string, first protocol.Version) bool {
	_, hidden := a.findProvisional(bucket, name)
	return hidden != nil && FirstVersion(hidden.Object) == first
}

// dropProvisional removes a provisional delete marker that is the newest of its name, if next is imported. next is an object
// or a delete marker that has just got its log version, and takes the marker's place.
func (a *applier) dropProvisional(bucket, name string, next *record.Object) {
	if next.Imported == nil {
		return
	}
	marker, hidden := a.findProvisional(bucket, name)
	if marker == nil {
		return
	}
	a.leave(marker)
	a.keepMarker(marker, a.version())
	next.FollowsObject = marker.FollowsObject
	if hidden == nil {
		return
	}
	// Lifecycle rules count from the real successor. Snapshots go by the log version, which must stay.
	ended := hidden.Replaced.Version
	hidden.Replaced = a.replacedBy(hidden, next)
	hidden.Replaced.Version = ended
	wasNeverCurrent := marker.Imported.UnixMs == hidden.Imported.GetUnixMs()
	if wasNeverCurrent && marker.Returned == nil {
		hidden.Replaced.Successor = next.Version
	}
	a.rewrite(hidden)
}
