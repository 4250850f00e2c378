package state

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An object's row moves from the current objects to the history and then to the trash, skipping the stages that its
// bucket does not use. It keeps its block references throughout.
//
// The versions of a name are ordered by the log version of their put, their first version. The newest one is the
// current object, unless it is a delete marker. All others, and all markers, are in the history. So a listing of
// objects never has to step over old versions or markers.

// Area identifies the table that stores an object's row: current objects, noncurrent versions, trash or snapshot
// history.
type Area uint8

// An object's row is among the current objects, the noncurrent versions (history), the trash, or the snapshot history.
const (
	AreaCurrent Area = iota
	AreaHistory
	AreaTrash
	// AreaSnapshot has the objects that only snapshots keep (snapshot_span.go).
	AreaSnapshot
)

// Stored is an object version or a delete marker, in AreaCurrent or AreaHistory.
type Stored struct {
	Bucket, Name string
	Area         Area
	*record.Object
}

// FirstVersion returns the log version at which an object version was put. Unlike o.Version it never changes.
func FirstVersion(o *record.Object) protocol.Version {
	return VersionFromPB(cmp.Or(o.First, o.Version))
}

// VersionID returns the id of an object version or a delete marker.
func VersionID(o *record.Object) string {
	switch {
	case !o.Versioned:
		return protocol.NullVersionID
	case o.Imported != nil:
		return o.Imported.Id
	}
	return protocol.VersionIDOf(FirstVersion(o))
}

// StoredElapsedMs returns when an object was written, in elapsed time as recorded in the log. An object from before
// feature level 3 is treated as written when the cluster reached that level.
func StoredElapsedMs(c *record.Cluster, o *record.Object) uint64 {
	return max(o.StoredElapsedMs, c.Level3ElapsedMs)
}

func (v *Stored) key() []byte {
	if v.Area == AreaCurrent {
		return keyObject(v.Bucket, v.Name)
	}
	return keyOfVersion(tableHistory, v.Bucket, v.Name, FirstVersion(v.Object))
}

// isIndexed reports whether finding the row by its version id needs the index of ids.
func (v *Stored) isIndexed() bool {
	return v.Area == AreaHistory && (!v.Versioned || v.Imported != nil)
}

// enter stores an object version in the table that v.Area selects, and leave removes it. Neither changes block
// reference counts.
func (a *applier) enter(v *Stored) {
	a.countStored(v.Area, v.Bucket, v.Name, v.Object, 1)
	a.limitAttributeLifetime(v)
	a.rewrite(v)
	a.indexTags(v)
	if v.isIndexed() {
		a.put(keyVersionID(v.Bucket, v.Name, VersionID(v.Object)), FirstVersion(v.Object).AppendBinary(nil))
	}
}

func (a *applier) leave(v *Stored) {
	a.countStored(v.Area, v.Bucket, v.Name, v.Object, ^uint64(0))
	a.delete(v.key())
	a.unindexTags(v)
	if v.isIndexed() {
		a.delete(keyVersionID(v.Bucket, v.Name, VersionID(v.Object)))
	}
}

// rewrite updates an object's row in place. Its version id, table (Area), content and tags must be unchanged.
func (a *applier) rewrite(v *Stored) { a.store(v.key(), v.Object) }

// countStored updates counters and usage when an object's row is added to the table that area selects (sign 1) or
// removed from it (sign ^0, minus one).
func (a *applier) countStored(area Area, bucket, name string, o *record.Object, sign uint64) {
	countObject(a.cluster.Counters, area, o, sign)
	a.followObject(area, bucket, name, o, sign)
	if area == AreaCurrent {
		a.askForDate(bucket)
	}
}

// countObject adds a row to the counters, or subtracts it if sign is ^0 (minus one).
func countObject(c *pb.Counters, area Area, o *record.Object, sign uint64) {
	objects, logical, inline := &c.Objects, &c.LogicalBytes, &c.InlineBytes
	switch {
	case o.DeleteMarker:
		objects = &c.DeleteMarkers
	case area == AreaHistory:
		objects, logical, inline = &c.NoncurrentObjects, &c.NoncurrentLogicalBytes, &c.NoncurrentInlineBytes
	case area == AreaTrash:
		objects, logical, inline = &c.TrashObjects, &c.TrashLogicalBytes, &c.TrashInlineBytes
	case area == AreaSnapshot:
		objects, logical, inline = &c.SnapshotObjects, &c.SnapshotLogicalBytes, &c.SnapshotInlineBytes
	}
	*objects += sign
	*logical += sign * o.Size
	*inline += sign * inlineSize(o)
}
