package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// FindVersion returns the object version or delete marker with this id, or nil if there is none. The empty
// id stands for the current object. protocol.StableIDOf finds any version, also a null version.
func FindVersion(r Reader, bucket, name, id string) (*Stored, error) {
	current := &Stored{Bucket: bucket, Name: name, Object: &record.Object{}}
	found, err := load(r, current.key(), current.Object)
	switch {
	case err != nil || !found && id == "":
		return nil, err
	case found && (id == "" || isNamedBy(current.Object, id)):
		return current, nil
	}
	if first, ok := parsePlace(id); ok {
		if old, err := findByFirst(r, bucket, name, first); err != nil || old != nil && isNamedBy(old.Object, id) {
			return old, err
		}
	}
	value, indexed, err := r.Get(keyVersionID(bucket, name, id))
	if err != nil || !indexed {
		return nil, err
	}
	first, err := protocol.VersionFromBytes(value)
	if err != nil {
		return nil, protocol.Errorf(protocol.Corrupt, "the index of version %s of %s is damaged", id, protocol.Quote(name))
	}
	return findByFirst(r, bucket, name, first)
}

// findByFirst returns the noncurrent object version or delete marker that was created at the log version first, or nil.
func findByFirst(r Reader, bucket, name string, first protocol.Version) (*Stored, error) {
	old := &Stored{Bucket: bucket, Name: name, Area: AreaHistory, Object: &record.Object{}}
	if found, err := load(r, keyOfVersion(tableHistory, bucket, name, first), old.Object); err != nil || !found {
		return nil, err
	}
	return old, nil
}

// parsePlace returns the log version encoded in an object version id or in a listing position.
func parsePlace(id string) (first protocol.Version, ok bool) {
	if first, ok = protocol.ParseVersionID(id); ok {
		return first, true
	}
	return protocol.ParsePosition(id)
}

// isNamedBy reports whether id identifies o. An imported version does not match the native id of its log version,
// because that id may belong to another version.
func isNamedBy(o *record.Object, id string) bool {
	first := FirstVersion(o)
	return id == VersionID(o) || o.Imported == nil && id == protocol.VersionIDOf(first) || id == protocol.PositionOf(first)
}

// FindNewest returns the current object, or else the newest delete marker, or nil.
func FindNewest(r Reader, bucket, name string) (*Stored, error) {
	if current, err := FindVersion(r, bucket, name, ""); current != nil || err != nil {
		return current, err
	}
	return findInHistory(r, bucket, name, nil)
}

// findInHistory returns the newest row of a name's history, or the newest that is older than a version.
func findInHistory(r Reader, bucket, name string, olderThan *record.Object) (found *Stored, err error) {
	lower := append(keyOfName(tableHistory, bucket, name), 0)
	upper := prefixEnd(lower)
	if olderThan != nil {
		// Seeking past the newer rows avoids scanning those that were already deleted.
		lower = append(keyOfVersion(tableHistory, bucket, name, FirstVersion(olderThan)), 0)
	}
	err = scanRowsBetween(r, lower, upper, func(_ []byte, o *record.Object) bool {
		found = &Stored{Bucket: bucket, Name: name, Area: AreaHistory, Object: o}
		return false
	})
	return found, err
}

func (a *applier) findVersion(bucket, name, id string) *Stored {
	v, err := FindVersion(a, bucket, name, id)
	a.noteError(err)
	return v
}

func (a *applier) findInHistory(bucket, name string, olderThan *record.Object) *Stored {
	v, err := findInHistory(a, bucket, name, olderThan)
	a.noteError(err)
	return v
}

// isAtVersion reports whether v, which was found by id, is the object that a client has seen at a log version. An id
// other than "null" always identifies the same content, so a read or copy by id continues when its version becomes
// current again.
func (v *Stored) isAtVersion(id string, seen *pb.Version) bool {
	if v == nil || v.DeleteMarker {
		return false
	}
	if id != "" && id != protocol.NullVersionID {
		return !VersionFromPB(seen).Less(FirstVersion(v.Object)) && !VersionFromPB(v.Version).Less(VersionFromPB(seen))
	}
	return VersionFromPB(v.Version) == VersionFromPB(seen)
}

// findLookedUp returns the object that a lookup asks for. It is a delete marker only if q.Markers is set.
func findLookedUp(r Reader, cluster *record.Cluster, q *pb.LookupRequest) (v *Stored, err error) {
	if q.At != nil {
		if err := checkPast(r, cluster, q.Bucket, VersionFromPB(q.At)); err != nil {
			return nil, err
		}
		v, err = findStoredAt(r, q.Bucket, q.Name, q.At)
	} else {
		v, err = FindReadable(r, cluster, q.Bucket, q.Name, q.VersionId)
	}
	if v == nil && err == nil && q.VersionId == "" && q.Markers && cluster.VersioningUsed {
		v, err = findInHistory(r, q.Bucket, q.Name, nil)
	}
	switch {
	case err != nil:
		return nil, err
	case v == nil || v.DeleteMarker && !q.Markers:
		return nil, notFoundError(q.Bucket, q.Name, q.VersionId)
	case q.IfVersion != nil && !v.DeleteMarker && !v.isAtVersion(q.VersionId, q.IfVersion):
		return nil, protocol.Errorf(protocol.Changed, "the object is at version %s, not %s any more", VersionFromPB(v.Version), VersionFromPB(q.IfVersion))
	}
	return v, nil
}

func notFoundError(bucket, name, id string) error {
	if id != "" {
		return protocol.Errorf(protocol.NotFound, "no object %s with version id %s in bucket %s", protocol.Quote(name), id, bucket)
	}
	return protocol.Errorf(protocol.NotFound, "no object %s in bucket %s", protocol.Quote(name), bucket)
}

// versionInfo returns an object's description, including the versioning fields that objectInfo omits.
func versionInfo(v *Stored) *pb.ObjectInfo {
	info := objectInfo(v.Bucket, v.Name, v.Object)
	info.DeleteMarker, info.Noncurrent, info.NoncurrentUnixMs = v.DeleteMarker, v.Replaced != nil, v.Replaced.GetUnixMs()
	if info.VersionId == "" {
		info.VersionId = protocol.NullVersionID
	}
	return info
}

// ownID returns the id of an object version, or "" for a null version.
func ownID(o *record.Object) string {
	if !o.Versioned {
		return ""
	}
	return VersionID(o)
}
