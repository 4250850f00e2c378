package state

import (
	"cmp"
	"encoding/binary"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A span is a history entry: the range of log versions in which an object was the current one of its name. The spans of
// a name do not overlap. A point-in-time read finds each name's span (snapshot_readpast.go).
//
// Current objects and rows of the trash know their spans. A span gets a row of its own in two cases:
//
//   - A shadow: the span has ended and the content lives on, as a noncurrent version or after an undelete.
//     The shadow has a copy of the object's row, but no references.
//   - An owner: the content has left its bucket and the trash, and a snapshot lies between its first put
//     and the end of its last span. The owner has the references, also for the shadows of that content.
//
// From feature level 4 on, a bucket with a trash also keeps its removed delete markers here, for the trash retention
// period. They are not spans: no read finds them, and only the restore of a deleted bucket uses them
// (version_restore.go).
//
// From feature level 11 on, a row can also stand for the old tags and ACLs of a current object. No read finds it either
// (object_attributehistory.go).
//
// Each such row waits for one event, under which the index 'y' lists it. A shadow in a bucket with a trash waits for
// the retention period to pass. All others wait for the deletion of their pin: the newest snapshot that needs them. So
// deleting a snapshot visits only the rows that it pins.

// The kinds of rows in the index of what history entries (spans) wait for, table 'y'. "key" is the span's key without
// its table prefix byte.
const (
	waitForTime = 't' // due uint64, key
	waitForPin  = 'p' // bucket 0x00 version(12), key
	// releasedPin marks a log version whose snapshots were deleted, while history entries may still be indexed under
	// that version.
	releasedPin = 'r' // bucket 0x00 version(12)
)

// rowsOfSpan is the most rows that storing a history entry (span) touches: the entry itself, and its old and new index
// rows.
const rowsOfSpan = 3

// rowsOfPast is how many rows a command may touch beyond its estimate when point-in-time history is kept: history
// entries for two removed objects, and the date index.
const rowsOfPast = 2*rowsOfSpan + rowsOfDate

func keySpan(bucket, name string, begun protocol.Version) []byte {
	return keyOfVersion(tableSpans, bucket, name, begun)
}

func keyWaitsForTime(due int64) []byte {
	return binary.BigEndian.AppendUint64([]byte{tableSpanWaits, waitForTime}, uint64(due))
}

// keyAboutPin builds an index key from a snapshot's log version (pin). Depending on kind, it is the key that marks the
// snapshot as deleted, or the key prefix of the history entries that the snapshot retains.
func keyAboutPin(kind byte, bucket string, pin protocol.Version) []byte {
	return pin.AppendBinary(append(append([]byte{tableSpanWaits, kind}, bucket...), 0))
}

// keySpanWait returns the index key of a history entry (span): under the snapshot that retains it, or else under its
// expiry time.
func keySpanWait(bucket string, key []byte, s *record.Span) []byte {
	if s.Pin != nil {
		return append(keyAboutPin(waitForPin, bucket, VersionFromPB(s.Pin)), key[1:]...)
	}
	return append(keyWaitsForTime(s.DueElapsedMs), key[1:]...)
}

// bornVersion returns the version at which the content of o first became current under its name.
func bornVersion(o *record.Object) protocol.Version {
	return VersionFromPB(cmp.Or(o.Born, o.First, o.Version))
}

// lastSpanOf returns the history entry for the last period in which o was current. left is the log version at which o
// was removed from its bucket.
func lastSpanOf(o *record.Object, left *pb.Version, leftUnixMs int64) *record.Span {
	if r := o.Replaced; r != nil {
		return &record.Span{Object: o, Ended: r.Version, EndedUnixMs: r.UnixMs}
	}
	return &record.Span{Object: o, Ended: left, EndedUnixMs: leftUnixMs}
}

func spanOfTrashed(t *record.Trashed) *record.Span {
	return lastSpanOf(trashedObject(t), t.Ended, t.DeletedUnixMs)
}

// spanObject returns the object of a history entry (span), or an empty object if the row is damaged.
func spanObject(s *record.Span) *record.Object { return cmp.Or(s.Object, &record.Object{}) }

// findPinOf returns the log version of the newest snapshot that needs the history entry s, or nil.
func (a *applier) findPinOf(bucket string, s *record.Span) *pb.Version {
	from := VersionFromPB(spanObject(s).Version)
	if s.OfAttributes || s.Owns && a.m.enforces(PinSinceFirstPut) {
		from = bornVersion(spanObject(s))
	}
	return a.findPin(bucket, from, VersionFromPB(s.Ended))
}

// keepShadow records a shadow: a history entry without block references, for an object whose content is still
// referenced elsewhere. It does so only if a point-in-time read can still need the entry.
func (a *applier) keepShadow(bucket, name string, s *record.Span) {
	if !a.m.enforces(ShadowKeepsSpan) {
		return
	}
	if _, s.DueElapsedMs = a.trashDue(bucket); s.DueElapsedMs == 0 {
		a.endPausedHorizon(bucket)
		if s.Pin = a.findPinOf(bucket, s); s.Pin == nil {
			return
		}
	}
	a.putSpan(bucket, name, s)
}

// keepMarker retains a removed delete marker for the bucket's trash period. ended is the log version of the removal.
func (a *applier) keepMarker(v *Stored, ended protocol.Version) {
	if a.level() < 4 {
		return
	}
	if _, due := a.trashDue(v.Bucket); due != 0 {
		a.putSpan(v.Bucket, v.Name, &record.Span{Object: v.Object, Ended: VersionToPB(ended), EndedUnixMs: a.nowUnixMs, DueElapsedMs: due})
	}
}

// keepForSnapshot transfers the block references of a removed object to its history entry s, so that snapshots can
// still read the content. It reports false, and changes nothing, if no snapshot needs the content.
func (a *applier) keepForSnapshot(bucket, name string, s *record.Span) bool {
	s.Owns = true
	if s.Pin = a.findPinOf(bucket, s); s.Pin == nil || !a.m.enforces(SnapshotPins) {
		return false
	}
	if shadow := a.findSpanRow(bucket, name, VersionFromPB(s.Object.Version)); shadow != nil {
		a.takeSpan(bucket, name, shadow)
	}
	a.putSpan(bucket, name, s)
	return true
}

// isPinned reports whether a snapshot needs the content of the current object o.
func (a *applier) isPinned(bucket string, o *record.Object) bool {
	return a.findPin(bucket, bornVersion(o), a.version().Next()) != nil
}

func (a *applier) findSpanRow(bucket, name string, begun protocol.Version) *record.Span {
	s := &record.Span{}
	if !a.load(keySpan(bucket, name, begun), s) {
		return nil
	}
	return s
}

// putSpan stores a history entry (span), and takeSpan deletes it. Neither changes block reference counts.
func (a *applier) putSpan(bucket, name string, s *record.Span) {
	key := keySpan(bucket, name, VersionFromPB(spanObject(s).Version))
	if s.Owns {
		a.countStored(AreaSnapshot, bucket, name, spanObject(s), 1)
	}
	a.store(key, s)
	a.put(keySpanWait(bucket, key, s), nil)
}

func (a *applier) takeSpan(bucket, name string, s *record.Span) {
	key := keySpan(bucket, name, VersionFromPB(spanObject(s).Version))
	if s.Owns {
		a.countStored(AreaSnapshot, bucket, name, spanObject(s), ^uint64(0))
	}
	a.delete(key)
	a.delete(keySpanWait(bucket, key, s))
}
