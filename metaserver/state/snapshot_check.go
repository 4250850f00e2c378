package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// pastWorld is the part of a world that is about snapshots and the past.
type pastWorld struct {
	spans           []keyed[*record.Span]
	spanWaits, pins []keyed[[]byte]
	snapshots       []keyed[*pb.Snapshot]
	timelines       []keyed[*record.Timeline]
	dates           []keyed[*record.Moment]
	deleted         []keyed[*record.DeletedBucket]
}

func (w *pastWorld) decodeRow(key, value []byte) error {
	switch id := key[1:]; key[0] {
	case tableSpans:
		return addRow(&w.spans, key, value, len(id))
	case tableSnapshots:
		return addRow(&w.snapshots, key, value, len(id))
	case tableTimelines:
		return addRow(&w.timelines, key, value, len(id))
	case tableDates:
		return addRow(&w.dates, key, value, 1+8)
	case tableSpanWaits:
		w.spanWaits = append(w.spanWaits, keyed[[]byte]{key: id})
	case tablePins:
		w.pins = append(w.pins, keyed[[]byte]{key: id})
	}
	return nil
}

// checkSnapshots checks that only created buckets have snapshots, and that the index and the counts follow them.
// Only a bucket with a trash has a horizon of its own.
func checkSnapshots(w *world) error {
	p, present := &w.past, PresentVersion(w.cluster)
	for _, s := range p.snapshots {
		bucket, name, _ := bytes.Cut(s.key, []byte{0})
		row, _ := findRow(w.buckets, bucket)
		_, listed := findRow(p.pins, keyPin(string(bucket), s.row)[1:])
		if at := VersionFromPB(s.row.At); !IsCreated(row) || !listed || string(name) != s.row.Name || at.IsZero() || present.Less(at) {
			return brokenInvariant("snapshots", "%s of bucket %s is %v, and listed: %v", name, bucket, s.row, listed)
		}
	}
	counted := 0
	for _, t := range p.timelines {
		row, _ := findRow(w.buckets, t.key)
		counted += int(t.row.Snapshots)
		count := len(rowsWithPrefix(p.snapshots, keySnapshot(string(t.key), "")[1:]))
		horizon := laterMoment(t.row.Horizon, &record.Moment{Version: t.row.VersionsHorizon})
		if count != int(t.row.Snapshots) || horizon == nil && count == 0 || horizon != nil && row.GetTrashKeepMs() == 0 || present.Less(VersionFromPB(horizon.GetVersion())) {
			return brokenInvariant("snapshots", "bucket %s has %d snapshots and the timeline %v", t.key, count, t.row)
		}
	}
	if n := len(p.snapshots); n != len(p.pins) || n != counted || n != int(w.cluster.Past.GetSnapshots()) {
		return brokenInvariant("snapshots", "%d snapshots; %d are listed, buckets count %d and the cluster %d", n, len(p.pins), counted, w.cluster.Past.GetSnapshots())
	}
	return nil
}

// checkSpans checks that each span is in the index exactly once, and waits for something that will come.
func checkSpans(w *world) error {
	p := &w.past
	for _, s := range p.spans {
		key := keyInTable(tableSpans, s.key)
		bucket, name, begun, err := splitVersionKey(key)
		if err != nil {
			return brokenInvariant("spans", "key %x: %v", s.key, err)
		}
		o, ended, pin := spanObject(s.row), VersionFromPB(s.row.Ended), VersionFromPB(s.row.Pin)
		if begun.IsZero() || VersionFromPB(o.Version) != begun || ended.Less(begun) || PresentVersion(w.cluster).Less(ended) {
			return brokenInvariant("spans", "%s/%s at %s was version %s and ended at %s", bucket, name, begun, VersionFromPB(o.Version), ended)
		}
		if _, listed := findRow(p.spanWaits, keySpanWait(bucket, key, s.row)[1:]); !listed || pin.IsZero() == (s.row.DueElapsedMs == 0) || s.row.Owns && pin.IsZero() {
			return brokenInvariant("spans", "%s/%s at %s waits for time %d and pin %s, and is listed: %v", bucket, name, begun, s.row.DueElapsedMs, pin, listed)
		}
		_, released := findRow(p.spanWaits, keyAboutPin(releasedPin, bucket, pin)[1:])
		if exists := len(rowsWithPrefix(p.pins, keyPins(bucket, pin)[1:])) > 0; !pin.IsZero() && exists == released {
			return brokenInvariant("spans", "%s/%s at %s waits for pin %s, which exists: %v, and is released: %v", bucket, name, begun, pin, exists, released)
		}
		if err := checkContentOf(w, o); err != nil && s.row.Owns {
			return brokenInvariant("spans", "%s/%s at %s %v", bucket, name, begun, err)
		}
	}
	if waits := len(p.spanWaits) - len(rowsWithPrefix(p.spanWaits, []byte{releasedPin})); waits != len(p.spans) {
		return brokenInvariant("spans", "%d spans, and %d are listed", len(p.spans), waits)
	}
	return nil
}

// checkShadows checks that some row has the references of each shadow that can be read.
func checkShadows(w *world) error {
	if len(w.past.spans) == 0 {
		return nil
	}
	kept := map[string]bool{}
	eachObject(w, func(o *record.Object) { kept[string(keyHeldContent(jobOf(o), nil))] = true })
	for _, s := range w.past.spans {
		o := spanObject(s.row)
		if o.BlockCount == 0 || kept[string(keyHeldContent(jobOf(o), nil))] {
			continue
		}
		bucket, _, _ := bytes.Cut(s.key, []byte{0})
		begun, ended := VersionFromPB(o.Version), VersionFromPB(s.row.Ended)
		row, _ := findRow(w.buckets, bucket)
		t, _ := findRow(w.past.timelines, bucket)
		horizon := laterMoment(w.cluster.Past.GetSince(), t.GetHorizon())
		isPinned := slices.ContainsFunc(rowsWithPrefix(w.past.snapshots, keySnapshot(string(bucket), "")[1:]), func(n keyed[*pb.Snapshot]) bool {
			return !VersionFromPB(n.row.At).Less(begun) && VersionFromPB(n.row.At).Less(ended)
		})
		if isPinned || row.GetTrashKeepMs() > 0 && VersionFromPB(horizon.GetVersion()).Less(ended) {
			return brokenInvariant("spans", "nothing keeps the blocks of %q, which can be read from %s until %s", s.key[:len(s.key)-protocol.VersionSize-1], begun, ended)
		}
	}
	return nil
}

// checkDates checks that each resolution has exactly its last rows, and that their versions ascend.
func checkDates(w *world) error {
	seen := 0
	for i, count := range w.cluster.Past.GetDates() {
		rows := rowsWithPrefix(w.past.dates, []byte{byte(i)})
		seen += len(rows)
		if uint64(len(rows)) != min(count, maxDates) || count > 0 && binary.BigEndian.Uint64(rows[len(rows)-1].key[1:]) != count-1 {
			return brokenInvariant("dates", "resolution %d has noted %d and keeps %d", i, count, len(rows))
		}
		if !slices.IsSortedFunc(rows, func(x, y keyed[*record.Moment]) int {
			return VersionFromPB(x.row.Version).Compare(VersionFromPB(y.row.Version))
		}) {
			return brokenInvariant("dates", "the versions of resolution %d do not ascend", i)
		}
	}
	if seen != len(w.past.dates) {
		return brokenInvariant("dates", "%d rows belong to no resolution", len(w.past.dates)-seen)
	}
	return nil
}

// checkPublished checks that a published snapshot and its bucket name each other, and that such a bucket has no
// objects. The cluster's row counts these buckets, and those with a valid schedule.
func checkPublished(w *world) error {
	var published, scheduled uint32
	for _, b := range w.buckets {
		if s := b.row.SnapshotSchedule; s != nil {
			if scheduled++; !IsCreated(b.row) || s.EveryMs == 0 || validateSchedule(s) != nil || b.row.Shows != nil {
				return brokenInvariant("published", "bucket %s has the schedule %v", b.key, s)
			}
		}
		if err := checkWebsiteSnapshot(w, string(b.key), b.row); err != nil {
			return err
		}
		ref := b.row.Shows
		if ref == nil {
			continue
		}
		published++
		s, _ := findRow(w.past.snapshots, keySnapshot(ref.Bucket, ref.Name)[1:])
		if !IsCreated(b.row) || s.GetPublishedAs() != string(b.key) || VersionFromPB(s.GetAt()) != VersionFromPB(ref.At) {
			return brokenInvariant("published", "bucket %s shows %v, which is %v", b.key, ref, s)
		}
		if len(rowsWithPrefix(w.objects, keyObject(string(b.key), "")[1:])) > 0 {
			return brokenInvariant("published", "bucket %s shows a snapshot, and has objects of its own", b.key)
		}
	}
	marked := slices.DeleteFunc(slices.Clone(w.past.snapshots), func(s keyed[*pb.Snapshot]) bool { return s.row.PublishedAs == "" })
	if published != w.cluster.PublishedBuckets || len(marked) != int(published) || scheduled != w.cluster.ScheduledBuckets {
		return brokenInvariant("published", "%d buckets show %d snapshots and %d have a schedule; the cluster's row counts %d and %d",
			published, len(marked), scheduled, w.cluster.PublishedBuckets, w.cluster.ScheduledBuckets)
	}
	return nil
}
