package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The versions of a bucket tell what it held at a time: for each name, the newest version that is dated before it
// (version_readpast.go). A gap is a range of seconds for which that answer may be wrong. From feature level 8 on, whatever
// removes a version, or puts one out of the order of dates, records its gap in the bucket's timeline.
//
// Outside the gaps, the dates of a name's versions never fall. A change therefore counts from the latest second that its
// bucket has seen, even if its command was stamped a little earlier.

// maxGaps bounds the gaps of one cause in a bucket. Beyond it, the two that are closest are merged.
const maxGaps = 16

// maxLateSeconds is how far a command's date may lie before that of an earlier change. More than that means a wrong clock.
const maxLateSeconds = 60

// rowsOfGaps is the number of timelines that a command may change: those of the source and the target of a move.
const rowsOfGaps = 2

// dateOf returns the time from which an object version or a delete marker counts, in Unix milliseconds.
func dateOf(o *record.Object) int64 { return cmp.Or(o.DatedUnixMs, o.ModifiedUnixMs) }

// versionsPastOf returns the record of a bucket with versioning. A bucket that is older than feature level 8 gets its
// record with its next change.
func versionsPastOf(c *record.Cluster, t *record.Timeline) *record.VersionsPast {
	if t.Versions != nil {
		return t.Versions
	}
	since := c.Past.GetGapsSinceUnixMs() / 1000
	return &record.VersionsPast{LatestSecond: since, Gaps: []*record.VersionGap{{Cause: record.VersionGap_UNRECORDED, Last: since}}}
}

// beginGaps runs when feature level 8 takes effect.
func (a *applier) beginGaps() {
	if a.cluster.VersioningUsed {
		a.ensurePast().GapsSinceUnixMs = a.nowUnixMs
	}
}

// followVersioning begins a bucket's record when it gets versioning, and ends it when the bucket is deleted. row is about to
// be stored.
func (a *applier) followVersioning(bucket string, row *record.Bucket) {
	if a.level() < pointintime.Level || HasVersioning(row) == HasVersioning(a.bucketRow(bucket)) {
		return
	}
	t, now := a.timelineOf(bucket), a.nowUnixMs/1000
	t.Versions = nil
	if HasVersioning(row) {
		t.Versions = &record.VersionsPast{FirstSecond: now + 1, LatestSecond: now}
		if a.hasRows(keyObject(bucket, "")) { // Imports can lower the first second, but cannot close this gap.
			t.Versions.Gaps = addGap(t.Versions.Gaps, record.VersionGap_UNVERSIONED, 0, a.nowUnixMs)
		}
	}
	a.storeTimeline(bucket, t)
}

// recordsGaps reports whether changes of a bucket have to keep its record.
func (a *applier) recordsGaps(bucket string) bool {
	return a.level() >= pointintime.Level && a.cluster.VersioningUsed && HasVersioning(a.peekBucketRow(bucket))
}

// changeVersionsPast lets change modify the record of a bucket.
func (a *applier) changeVersionsPast(bucket string, change func(*record.VersionsPast)) {
	t := a.timelineOf(bucket)
	t.Versions = versionsPastOf(a.cluster, t)
	change(t.Versions)
	a.storeTimeline(bucket, t)
}

// dateChange returns the time from which the running command's change of a bucket counts, in Unix milliseconds.
func (a *applier) dateChange(bucket string) int64 {
	if !a.recordsGaps(bucket) {
		return a.nowUnixMs
	}
	a.datesVersions = true
	now, latest := a.nowUnixMs/1000, versionsPastOf(a.cluster, a.timelineOf(bucket)).LatestSecond
	if now <= latest && latest-now <= maxLateSeconds {
		return max(a.nowUnixMs, latest*1000)
	}
	a.changeVersionsPast(bucket, func(p *record.VersionsPast) {
		p.LatestSecond = now
		p.Gaps = addGap(p.Gaps, record.VersionGap_CLOCK, a.nowUnixMs, latest*1000) // It is empty unless the clock has gone back.
	})
	return a.nowUnixMs
}

// dateVersion decides from when the new version or delete marker o counts. An imported one counts from its own date. One
// that only keeps an old date, as after an undelete, counts from now.
func (a *applier) dateVersion(bucket, name string, o *record.Object) {
	if a.level() < pointintime.Level {
		return
	}
	date := a.dateChange(bucket)
	if o.Imported != nil && a.level() >= senderLevel {
		o.Imported.UnixMs = date
	}
	if o.Imported != nil {
		date = a.dateImport(bucket, name, o, date)
	}
	o.DatedUnixMs = 0
	if date/1000 != o.ModifiedUnixMs/1000 {
		o.DatedUnixMs = date
	}
}

func (a *applier) dateImport(bucket, name string, o *record.Object, now int64) int64 {
	date := min(o.ModifiedUnixMs, now)
	if !a.recordsGaps(bucket) {
		return date
	}
	newest, err := FindNewest(a, bucket, name)
	a.noteError(err)
	a.changeVersionsPast(bucket, func(p *record.VersionsPast) {
		p.Imported, p.FirstSecond = true, min(p.FirstSecond, date/1000+1)
		if o.Imported.Id == "" { // A null version may have replaced others in its source.
			p.Gaps = addGap(p.Gaps, record.VersionGap_UNVERSIONED, 0, date)
		}
		if newest != nil && dateOf(newest.Object)/1000 > date/1000 {
			p.Gaps = addGap(p.Gaps, record.VersionGap_REORDERED, date, now)
			date = now
		}
	})
	return date
}

// noteRelease records the gap of a version or delete marker that is about to leave its bucket, and who removes it.
func (a *applier) noteRelease(v *Stored, removed protocol.Version, why pb.TrashCause) {
	if !a.recordsGaps(v.Bucket) || v.DeleteMarker && a.findInHistory(v.Bucket, v.Name, v.Object) == nil {
		return // Without a marker that hides nothing, every answer stays the same.
	}
	ended := a.dateChange(v.Bucket)
	if v.Replaced != nil {
		ended = v.Replaced.UnixMs
	}
	cause := record.VersionGap_REPLACED
	switch why {
	case pb.TrashCause_TRASH_CAUSE_VERSION:
		cause = record.VersionGap_PURGED
	case pb.TrashCause_TRASH_CAUSE_EXPIRED:
		cause = record.VersionGap_EXPIRED
	}
	a.noteGap(v.Bucket, cause, dateOf(v.Object), ended)
	if !v.DeleteMarker && a.level() >= senderLevel {
		purge := &record.Change{By: a.sender(), Version: VersionToPB(removed), UnixMs: a.dateChange(v.Bucket)}
		a.changeVersionsPast(v.Bucket, func(p *record.VersionsPast) { p.Purges = addChange(p.Purges, purge) })
	}
}

func (a *applier) noteGap(bucket string, cause record.VersionGap_Cause, fromMs, toMs int64) {
	if a.recordsGaps(bucket) && a.m.enforces(LossLeavesGap) {
		a.changeVersionsPast(bucket, func(p *record.VersionsPast) { p.Gaps = addGap(p.Gaps, cause, fromMs, toMs) })
	}
}

// addGap adds the seconds that begin after fromMs, and no later than toMs.
func addGap(gaps gapList, cause record.VersionGap_Cause, fromMs, toMs int64) gapList {
	added := &record.VersionGap{Cause: cause, First: fromMs/1000 + 1, Last: toMs / 1000}
	if added.First > added.Last {
		return gaps
	}
	return mergeGap(gaps, added)
}

// mergeGap adds a gap, and joins it with those of the same cause that it touches.
func mergeGap(gaps gapList, added *record.VersionGap) gapList {
	var same, others gapList
	for _, g := range gaps {
		switch {
		case g.Cause != added.Cause:
			others = append(others, g)
		case g.First <= added.Last+1 && added.First <= g.Last+1:
			added.First, added.Last = min(added.First, g.First), max(added.Last, g.Last)
		default:
			same = append(same, g)
		}
	}
	same = append(same, added)
	slices.SortFunc(same, func(x, y *record.VersionGap) int { return cmp.Compare(x.First, y.First) })
	if len(same) > maxGaps {
		closest := 0
		for i := range len(same) - 1 {
			if same[i+1].First-same[i].Last < same[closest+1].First-same[closest].Last {
				closest = i
			}
		}
		same[closest].Last = same[closest+1].Last
		same = slices.Delete(same, closest+1, closest+2)
	}
	return append(others, same...)
}

// endOfTime is the last second of a gap that has no end yet.
const endOfTime = 1 << 62

type gapList []*record.VersionGap

// readGaps returns all gaps of a bucket with versioning, also those that its record does not store.
func readGaps(r Reader, c *record.Cluster, bucket string) (gapList, error) {
	t, err := readTimeline(r, bucket)
	p := versionsPastOf(c, t)
	gaps := slices.Concat(p.Gaps, c.Past.GetLost(), gapList{{Cause: record.VersionGap_BEFORE, Last: p.FirstSecond - 1}})
	if c.Settings.GetFeatureLevel() < pointintime.Level {
		gaps = gapList{{Cause: record.VersionGap_NOT_FINALIZED, Last: endOfTime}}
	}
	isImporting, errImport := hasRows(r, keyCursor(bucket, protocol.UnfinishedImportCursor))
	isCopying, errReplica := isUnfinishedReplica(r, bucket)
	if isImporting || isCopying {
		gaps = append(gaps, &record.VersionGap{Cause: record.VersionGap_IMPORTING, Last: endOfTime})
	}
	return gaps, cmp.Or(err, errImport, errReplica)
}

// covering returns the gaps that contain a second.
func (gaps gapList) covering(second int64) gapList {
	return slices.DeleteFunc(slices.Clone(gaps), func(g *record.VersionGap) bool { return second < g.First || g.Last < second })
}

// around returns the nearest seconds before and after a second that lie in no gap. Each is 0 if there is none.
func (gaps gapList) around(second int64) (before, after int64) {
	before, after = second, second
	for in := gaps.covering(before); len(in) > 0; in = gaps.covering(before) {
		before = in[0].First - 1
	}
	for in := gaps.covering(after); len(in) > 0; in = gaps.covering(after) {
		after = in[0].Last + 1
	}
	if after > endOfTime {
		after = 0
	}
	return max(before, 0), after
}

// readVersionsSince returns the time after a bucket's last gap, in Unix milliseconds. It is 0 if the bucket has no
// versioning, or if that gap has no end yet.
func readVersionsSince(r Reader, c *record.Cluster, bucket string) (int64, error) {
	if row, err := BucketRow(r, bucket); err != nil || !HasVersioning(row) {
		return 0, err
	}
	gaps, err := readGaps(r, c, bucket)
	_, since := gaps.around(slices.MaxFunc(gaps, func(x, y *record.VersionGap) int { return cmp.Compare(x.Last, y.Last) }).Last)
	return since * 1000, err
}
