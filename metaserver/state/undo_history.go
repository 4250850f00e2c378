package state

import (
	"cmp"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// nameHistory reads the rows of one name for an undo, the newest first. If the restore point is a time, these are the
// name's object versions, of which any may be missing. Otherwise they are its spans, which the trash has completely.
type nameHistory struct {
	*applier
	bucket, name string
	byVersions   bool
	// current is the current object, or nil.
	current *record.Object
	cursors []*nameCursor
}

// period is a time in which an object or a delete marker was the newest version of its name.
type period struct {
	object *record.Object
	// begun and ended are the changes at its ends. ended has no version while it lasts.
	begun, ended *record.Change
	// asOf, endedAsOf and followsObject are as in record.Object.
	asOf, endedAsOf *pb.Version
	followsObject   bool
	// isHidden means that a provisional delete marker hid the object all the time, so that the name had none.
	isHidden bool
}

// visibleObject returns the object that clients could read in p, or nil.
func (p period) visibleObject() *record.Object {
	if p.isHidden {
		return nil
	}
	return p.object
}

// tablesOfSpans has the shadows first, because they have the tags that an object had when its span ended.
const tablesOfSpans = string(tableSpans) + string(tableTrash)

func (s *copyStep) openHistory(name string, current *record.Object) *nameHistory {
	return &nameHistory{applier: s.applier, bucket: s.job.Bucket, name: name, byVersions: pointintime.Is(VersionFromPB(s.job.Copy.At)), current: current}
}

// rowOf returns the version by which the row of o is ordered.
func (h *nameHistory) rowOf(o *record.Object) protocol.Version {
	if h.byVersions {
		return FirstVersion(o)
	}
	return VersionFromPB(o.Version)
}

// readBelow returns the next row below a version, or nil if there is none. With nil, it returns the first row.
func (h *nameHistory) readBelow(above *pb.Version) *record.Span {
	if above == nil && h.current != nil {
		return &record.Span{Object: h.current}
	}
	if h.cursors == nil {
		tables := tablesOfSpans
		if h.byVersions {
			tables = string(tableHistory)
		}
		for _, table := range []byte(tables) {
			lower := append(keyOfName(table, h.bucket, h.name), 0)
			h.cursors = append(h.cursors, &nameCursor{r: h.applier, table: table, lower: lower, upper: prefixEnd(lower)})
		}
	}
	var next namedRow
	for _, c := range h.cursors {
		if above != nil {
			c.skipTo(append(keyOfVersion(c.table, h.bucket, h.name, VersionFromPB(above)), 0))
		}
		row := c.peek()
		c.names++ // The longer the history is, the further the cursor reads ahead.
		h.noteError(c.err)
		if row.key != nil && (next.key == nil || string(row.key[1:]) < string(next.key[1:])) {
			next = row
		}
	}
	if next.key == nil {
		return nil
	}
	return h.decodeRow(next.key, next.value)
}

func (h *nameHistory) decodeRow(key, value []byte) *record.Span {
	if h.byVersions {
		o := &record.Object{}
		h.noteError(decode(key, value, o))
		return lastSpanOf(o, nil, 0)
	}
	s, err := decodeSpan(key, value)
	h.noteError(err)
	s.Object = spanObject(s)
	return s
}

// find returns the object in a row, or nil if that is gone.
func (h *nameHistory) find(row protocol.Version) *record.Object {
	if h.current != nil && h.rowOf(h.current) == row {
		return h.current
	}
	if h.byVersions {
		return h.findObject(keyOfVersion(tableHistory, h.bucket, h.name, row))
	}
	s, err := findSpan(h, h.bucket, h.name, row)
	h.noteError(err)
	return s.GetObject()
}

// findSpan returns the ended span that began at a version, or nil.
func findSpan(r Reader, bucket, name string, begun protocol.Version) (*record.Span, error) {
	for _, table := range []byte(tablesOfSpans) {
		key := keyOfVersion(table, bucket, name, begun)
		value, found, err := r.Get(key)
		if err != nil {
			return nil, err
		}
		if found {
			return decodeSpan(key, value)
		}
	}
	return nil, nil
}

// readHead returns a value that changes with the name's object, and with its tags.
func (h *nameHistory) readHead() []byte {
	if h.current != nil {
		return VersionFromPB(h.current.Version).Max(VersionFromPB(h.current.AttributesChanged)).AppendBinary([]byte{1})
	}
	fresh := nameHistory{applier: h.applier, bucket: h.bucket, name: h.name, byVersions: h.byVersions}
	return VersionFromPB(fresh.readBelow(nil).GetObject().GetVersion()).AppendBinary([]byte{0})
}

// periodsOf returns what a row tells, the newest period first.
func (h *nameHistory) periodsOf(s *record.Span) []period {
	o, returned := s.Object, s.Object.Returned
	neverCurrent := s.Ended != nil && !VersionFromPB(o.Version).Less(VersionFromPB(s.Ended))
	if !h.byVersions && (o.DeleteMarker || neverCurrent) {
		return nil
	}
	last := firstPeriodOf(o, &record.Change{By: o.EndedBy, Version: s.Ended, UnixMs: s.EndedUnixMs})
	last.endedAsOf = o.EndedAsOf
	if returned == nil {
		if successor := o.Replaced.GetSuccessor(); successor != nil && h.byVersions {
			last.ended.Version, last.isHidden = successor, true
		}
		return []period{last}
	}
	last.begun, last.asOf, last.followsObject = returned.Change, nil, returned.FollowsObject
	periods := []period{last}
	if !h.byVersions || returned.FirstEnd == nil {
		return periods
	}
	if returned.Marker != nil {
		hidden := firstPeriodOf(returned.Marker, returned.Change)
		hidden.followsObject = true
		periods = append(periods, hidden)
	}
	return append(periods, firstPeriodOf(o, returned.FirstEnd))
}

func firstPeriodOf(o *record.Object, ended *record.Change) period {
	begun := &record.Change{By: o.By, Version: cmp.Or(o.First, o.Version), UnixMs: cmp.Or(o.Imported.GetUnixMs(), dateOf(o))}
	return period{object: o, begun: begun, ended: ended, asOf: o.AsOf, followsObject: o.FollowsObject}
}

// dateOfLastPeriod returns when o has last become the newest version of its name.
func dateOfLastPeriod(o *record.Object) int64 {
	return max(firstPeriodOf(o, nil).begun.UnixMs, o.Returned.GetChange().GetUnixMs())
}
