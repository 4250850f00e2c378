package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// pastWorld holds the checker's tables of snapshots and object history.
type pastWorld struct {
	spans           tableRows[*record.Span]
	spanWaits, pins tableRows[[]byte]
	snapshots       tableRows[*pb.Snapshot]
	timelines       tableRows[*record.Timeline]
	dates           tableRows[*record.Moment]
	deleted         tableRows[*record.DeletedBucket]
}

func (w *pastWorld) decodeRow(s *rowSource, key, value []byte) error {
	switch id := key[1:]; key[0] {
	case tableSpans:
		return addRow(s, &w.spans, key, value, len(id))
	case tableSnapshots:
		return addRow(s, &w.snapshots, key, value, len(id))
	case tableTimelines:
		return addRow(s, &w.timelines, key, value, len(id))
	case tableDates:
		return addRow(s, &w.dates, key, value, 1+8)
	case tableSpanWaits:
		addBytes(s, &w.spanWaits, key, value)
	case tablePins:
		addBytes(s, &w.pins, key, value)
	}
	return nil
}

// checkSnapshots checks that only created buckets have snapshots, and that the index and the counts match them. Only a
// bucket with a trash stores an oldest readable version (horizon).
func checkSnapshots(w *world) error {
	p, present := &w.past, PresentVersion(w.cluster)
	for s := range p.snapshots.all {
		bucket, name, _ := bytes.Cut(s.key, []byte{0})
		row, _ := w.buckets.find(bucket)
		_, listed := p.pins.find(keyPin(string(bucket), s.row)[1:])
		if at := VersionFromPB(s.row.At); !IsCreated(row) || !listed || string(name) != s.row.Name || at.IsZero() || present.Less(at) {
			return brokenInvariant("snapshots", "%s of bucket %s is %v, and listed: %v", name, bucket, s.row, listed)
		}
	}
	counted, paused := 0, uint32(0)
	for t := range p.timelines.all {
		row, _ := w.buckets.find(t.key)
		counted += int(t.row.Snapshots)
		if t.row.PausedAt != nil {
			paused++
		}
		count := p.snapshots.countPrefix(keySnapshot(string(t.key), "")[1:])
		horizon := laterMoment(t.row.Horizon, &record.Moment{Version: t.row.VersionsHorizon})
		if count != int(t.row.Snapshots) || horizon == nil && count == 0 && t.row.Versions == nil && t.row.PausedAt == nil ||
			t.row.Versions != nil && !HasVersioning(row) ||
			horizon != nil && row.GetTrashKeepMs() == 0 || present.Less(VersionFromPB(horizon.GetVersion())) {
			return brokenInvariant("snapshots", "bucket %s has %d snapshots and the timeline %v", t.key, count, t.row)
		}
	}
	if n := w.cluster.Past.GetPausedTrashes(); n != paused {
		return brokenInvariant("snapshots", "%d horizons are paused, and the cluster counts %d", paused, n)
	}
	if n := p.snapshots.count; n != p.pins.count || n != counted || n != int(w.cluster.Past.GetSnapshots()) {
		return brokenInvariant("snapshots", "%d snapshots; %d are listed, buckets count %d and the cluster %d",
			n, p.pins.count, counted, w.cluster.Past.GetSnapshots())
	}
	return nil
}

// checkSpans checks that each object history entry (span) is in the cleanup index exactly once, and that the event
// which will trigger its cleanup, such as its expiry or a snapshot's deletion, can still occur.
func checkSpans(w *world) error {
	p := &w.past
	for s := range p.spans.all {
		key := keyInTable(tableSpans, s.key)
		bucket, name, begun, err := splitVersionKey(key)
		if err != nil {
			return brokenInvariant("spans", "key %x: %v", s.key, err)
		}
		o, ended, pin := spanObject(s.row), VersionFromPB(s.row.Ended), VersionFromPB(s.row.Pin)
		if begun.IsZero() || VersionFromPB(o.Version) != begun || ended.Less(begun) || PresentVersion(w.cluster).Less(ended) {
			return brokenInvariant("spans", "%s/%s at %s was version %s and ended at %s", bucket, name, begun, VersionFromPB(o.Version), ended)
		}
		if _, listed := p.spanWaits.find(keySpanWait(bucket, key, s.row)[1:]); !listed ||
			pin.IsZero() == (s.row.DueElapsedMs == 0) || s.row.Owns && pin.IsZero() {
			return brokenInvariant("spans", "%s/%s at %s waits for time %d and pin %s, and is listed: %v", bucket, name, begun, s.row.DueElapsedMs, pin, listed)
		}
		_, released := p.spanWaits.find(keyAboutPin(releasedPin, bucket, pin)[1:])
		if exists := p.pins.hasPrefix(keyPins(bucket, pin)[1:]); !pin.IsZero() && exists == released {
			return brokenInvariant("spans", "%s/%s at %s waits for pin %s, which exists: %v, and is released: %v", bucket, name, begun, pin, exists, released)
		}
		if err := checkContentOf(w, o); err != nil && s.row.Owns {
			return brokenInvariant("spans", "%s/%s at %s %v", bucket, name, begun, err)
		}
	}
	if waits := p.spanWaits.count - p.spanWaits.countPrefix([]byte{releasedPin}); waits != p.spans.count {
		return brokenInvariant("spans", "%d spans, and %d are listed", p.spans.count, waits)
	}
	return nil
}

// maxSoughtShadows bounds the shadows (history entries without block references) that one scan of all objects checks.
const maxSoughtShadows = 1 << 19

// checkShadows checks that some row holds the block references for each readable history entry that has none of its
// own.
func checkShadows(w *world) error {
	unkept := map[protocol.ID]bool{}
	for s := range w.movedShadows {
		if unkept[contentID(jobOf(spanObject(s.row)))] = true; len(unkept) == maxSoughtShadows {
			if removeKeptContents(w, unkept); len(unkept) > 0 {
				break
			}
		}
	}
	if removeKeptContents(w, unkept); len(unkept) == 0 {
		return nil
	}
	for s := range w.movedShadows {
		if o := spanObject(s.row); unkept[contentID(jobOf(o))] {
			return brokenInvariant("spans", "nothing keeps the blocks of %q, which can be read from %s until %s",
				s.key[:len(s.key)-protocol.VersionSize-1], VersionFromPB(o.Version), VersionFromPB(s.row.Ended))
		}
	}
	return nil
}

// movedShadows yields the readable history entries that own no block references (shadows), except those whose object is
// still stored under the same name.
func (w *world) movedShadows(yield func(keyed[*record.Span]) bool) {
	for s := range w.readableShadows {
		o := spanObject(s.row)
		bucket, name, _ := bytes.Cut(s.key[:len(s.key)-protocol.VersionSize-1], []byte{0})
		if o.BlockCount > 0 && !isStoredUnder(w, string(bucket), string(name), o) && !yield(s) {
			return
		}
	}
}

// readableShadows yields the history entries without content of their own that a point-in-time read can find.
func (w *world) readableShadows(yield func(keyed[*record.Span]) bool) {
	var snapshots keyed[[]keyed[*pb.Snapshot]]
	for s := range w.past.spans.all {
		o := spanObject(s.row)
		if s.row.Owns {
			continue
		}
		bucket, _, _ := bytes.Cut(s.key, []byte{0})
		if !bytes.Equal(snapshots.key, bucket) {
			snapshots.key, snapshots.row = bucket, slices.Collect(w.past.snapshots.withPrefix(keySnapshot(string(bucket), "")[1:]))
		}
		begun, ended := VersionFromPB(o.Version), VersionFromPB(s.row.Ended)
		row, _ := w.buckets.find(bucket)
		t, _ := w.past.timelines.find(bucket)
		horizon := laterMoment(w.cluster.Past.GetSince(), t.GetHorizon())
		isReadable := row.GetTrashKeepMs() > 0 && VersionFromPB(horizon.GetVersion()).Less(ended) ||
			slices.ContainsFunc(snapshots.row, func(n keyed[*pb.Snapshot]) bool {
				return !VersionFromPB(n.row.At).Less(begun) && VersionFromPB(n.row.At).Less(ended)
			})
		if isReadable && !yield(s) {
			return
		}
	}
}

func isStoredUnder(w *world, bucket, name string, o *record.Object) bool {
	isSame := func(other *record.Object, found bool) bool {
		return found && contentID(jobOf(other)) == contentID(jobOf(o))
	}
	t, found := w.trash.find(keyTrash(bucket, name, VersionFromPB(o.Version))[1:])
	return isSame(t.GetObject(), found) || isSame(w.objects.find(keyObject(bucket, name)[1:])) ||
		isSame(w.history.find(keyOfVersion(tableHistory, bucket, name, FirstVersion(o))[1:]))
}

// checkDates checks that the date-to-version index has exactly the latest rows of each resolution, and that their
// versions ascend.
func checkDates(w *world) error {
	seen := 0
	for i, count := range w.cluster.Past.GetDates() {
		rows := slices.Collect(w.past.dates.withPrefix([]byte{byte(i)}))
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
	if seen != w.past.dates.count {
		return brokenInvariant("dates", "%d rows belong to no resolution", w.past.dates.count-seen)
	}
	return nil
}

// checkPublished checks that a snapshot published as a read-only bucket and that bucket refer to each other, and that
// the bucket has no objects of its own. It also checks that snapshot schedules are valid, and the cluster's counts of
// published and scheduled buckets.
func checkPublished(w *world) error {
	var published, scheduled uint32
	for b := range w.buckets.all {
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
		s, _ := w.past.snapshots.find(keySnapshot(ref.Bucket, ref.Name)[1:])
		if !IsCreated(b.row) || s.GetPublishedAs() != string(b.key) || VersionFromPB(s.GetAt()) != VersionFromPB(ref.At) {
			return brokenInvariant("published", "bucket %s shows %v, which is %v", b.key, ref, s)
		}
		if w.objects.hasPrefix(keyObject(string(b.key), "")[1:]) {
			return brokenInvariant("published", "bucket %s shows a snapshot, and has objects of its own", b.key)
		}
	}
	marked := 0
	for s := range w.past.snapshots.all {
		if s.row.PublishedAs != "" {
			marked++
		}
	}
	if published != w.cluster.PublishedBuckets || marked != int(published) || scheduled != w.cluster.ScheduledBuckets {
		return brokenInvariant("published", "%d buckets show %d snapshots and %d have a schedule; the cluster's row counts %d and %d",
			published, marked, scheduled, w.cluster.PublishedBuckets, w.cluster.ScheduledBuckets)
	}
	return nil
}
