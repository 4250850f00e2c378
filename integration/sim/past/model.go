package past

import (
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// model is what clients have seen and were promised.
type model struct {
	// moments are in ascending order. One is saved after each command that has advanced the log version.
	moments   []moment
	snapshots []snapshot
	// covered maps each bucket with a trash to the version since which the trash has kept everything for the full
	// retention period.
	covered map[string]protocol.Version
	// jobs are the running point-in-time restores and copies.
	jobs []job
	// shown is the snapshot that is published as shownBucket, or zero.
	shown     snapshot
	schedules map[string]schedule
}

// moment is the content of all buckets at one log version, as ordinary reads returned it then.
type moment struct {
	version protocol.Version
	unixMs  int64
	buckets map[string]map[string]object
	// newest has the position in the version history of each name's newest version or delete marker.
	newest map[objectName]protocol.Version
}

type objectName struct{ bucket, name string }

// object is what a lookup shows. It is zero for a name without an object.
type object struct {
	version                     protocol.Version
	size                        uint64
	modified                    int64
	contentType, inline, hashes string
	tags                        string
}

type snapshot struct {
	bucket, name string
	at           protocol.Version
	// isScheduled is set if a schedule has taken the snapshot, when the log's elapsed time was takenMs.
	isScheduled bool
	takenMs     int64
}

func newModel() model {
	return model{covered: map[string]protocol.Version{}, schedules: map[string]schedule{}}
}

func (m *model) clone() model {
	return model{slices.Clone(m.moments), slices.Clone(m.snapshots), maps.Clone(m.covered), slices.Clone(m.jobs), m.shown, maps.Clone(m.schedules)}
}

// coverFrom withdraws the guarantee that the trash keeps versions before v readable.
func (m *model) coverFrom(v protocol.Version, buckets ...string) {
	for _, bucket := range buckets {
		if from, hasTrash := m.covered[bucket]; hasTrash {
			m.covered[bucket] = from.Max(v)
		}
	}
}

func (w *world) save() {
	now := moment{w.m.Version(), w.now + w.skew, map[string]map[string]object{}, map[objectName]protocol.Version{}}
	for _, bucket := range buckets {
		now.buckets[bucket] = w.readAll(bucket, nil)
		for _, name := range names {
			v, err := state.FindNewest(w.table, bucket, name)
			w.Require(err)
			if v != nil {
				now.newest[objectName{bucket, name}] = state.FirstVersion(v.Object)
			}
		}
	}
	w.moments = append(w.moments, now)
}

// momentAt returns the moment of a version that the state has accepted.
func (w *world) momentAt(v protocol.Version) moment {
	at, found := slices.BinarySearchFunc(w.moments, v, func(m moment, v protocol.Version) int { return m.version.Compare(v) })
	if !found {
		w.Fail("exact", "version %s is accepted, and no client has seen it", v)
		return moment{}
	}
	return w.moments[at]
}

// addSnapshot records a snapshot that the last command took as a side effect, before changing any object.
func (w *world) addSnapshot(s snapshot) {
	if last := len(w.moments) - 1; !w.moments[last-1].version.Less(s.at) {
		w.Fail("exact", "%s of %s has the earlier version %s", s.name, s.bucket, s.at)
	} else if s.at != w.moments[last].version {
		w.moments = slices.Insert(w.moments, last, moment{s.at, w.now, w.moments[last-1].buckets, w.moments[last-1].newest})
	}
	w.snapshots = append(w.snapshots, s)
}

func (w *world) lookUp(bucket, name string, at *pb.Version) (object, error) {
	ans, err := state.LookupObject(w.table, &pb.LookupRequest{Bucket: bucket, Name: name, At: at})
	if err != nil {
		return object{}, err
	}
	o := ans.Object
	if o.IsInline && o.ContentType != "text/"+string(ans.Inline) {
		w.Fail("inline", "%s/%s was put as %s, and has %q", bucket, name, o.ContentType, ans.Inline)
	}
	tags := ""
	for _, tag := range o.Attributes.GetTags().GetTags() {
		tags += tag.Key + "=" + tag.Value + " "
	}
	return object{state.VersionFromPB(o.Version), o.Size, o.ModifiedUnixMs, o.ContentType, string(ans.Inline), string(ans.Blocks.GetHashes()), tags}, nil
}

// pickMoment prefers the moments around the horizon, the oldest version that is readable without a snapshot.
func (w *world) pickMoment() moment {
	return seeded.Pick(w.rng, w.moments[max(len(w.moments)-seeded.Pick(w.rng, 10, 100, len(w.moments)), 0):]...)
}

// checkSome checks all snapshots, a moment and a date.
func (w *world) checkSome() {
	if w.m.Level() < 3 {
		return
	}
	for _, s := range w.snapshots {
		if !w.checkMoment(s.bucket, w.momentAt(s.at)) {
			w.Fail("promise", "%s of %s cannot be read", s.name, s.bucket)
		}
	}
	w.checkShown()
	bucket := seeded.Pick(w.rng, buckets...)
	w.checkMoment(bucket, w.pickMoment())
	w.checkDate(bucket, w.pickMoment().unixMs+w.rng.Int64N(2000))
}

func (w *world) checkAll() {
	w.Require(state.Check(w.table))
	if w.m.Level() < 3 {
		return
	}
	cluster := w.cluster()
	w.Counts["object only in snapshots"] += int(cluster.Counters.SnapshotObjects)
	for _, bucket := range buckets {
		for _, then := range w.moments {
			w.checkMoment(bucket, then)
		}
		for _, v := range w.lost {
			if w.Counts["lost version"]++; state.CheckReadable(w.table, cluster, bucket, v) == nil {
				w.Fail("exact", "%s can be read at %s, which a restore has lost", bucket, v)
			}
		}
	}
}

// checkMoment reports whether the state allows reads at the moment's version.
func (w *world) checkMoment(bucket string, then moment) (isReadable bool) {
	if err := state.CheckReadable(w.table, w.cluster(), bucket, then.version); err != nil {
		from, hasTrash := w.covered[bucket]
		if protocol.KindOf(err) != protocol.BeyondHorizon || hasTrash && !then.version.Less(from) && w.now < then.unixMs+trashKeep {
			w.Fail("promise", "%s at %s, %d ms ago: %v", bucket, then.version, w.now-then.unixMs, err)
		}
		w.Counts["moment refused"]++
		return false
	}
	w.Counts["moment read"]++
	w.checkObjects(bucket, state.VersionToPB(then.version), then.buckets[bucket])
	return true
}

// checkObjects compares a bucket with the model. at is nil for the present.
func (w *world) checkObjects(bucket string, at *pb.Version, objects map[string]object) {
	version := state.VersionFromPB(at)
	for _, name := range names {
		want, exists := objects[name]
		if got, err := w.lookUp(bucket, name, at); got != want || !exists && protocol.KindOf(err) != protocol.NotFound {
			w.Fail("exact", "%s/%s at %s is %+v, %v; it was %+v", bucket, name, version, got, err, want)
		}
		if want.hashes != "" {
			block, _, err := state.BlockRow(w.table, protocol.Hash([]byte(want.hashes)))
			if w.Require(err); block.GetPhase() != record.Block_LIVE {
				w.Fail("blocks", "%s/%s can be read at %s, and its block is %s", bucket, name, version, block.GetPhase())
			}
		}
	}
	w.checkListing(objects, &pb.ListRequest{
		Bucket: bucket, At: at, Prefix: seeded.Pick(w.rng, "", "", "a", "a/"), Delimiter: seeded.Pick(w.rng, "", "/"), Limit: w.rng.Uint32N(4),
	})
}

func (w *world) checkListing(objects map[string]object, q *pb.ListRequest) {
	var want, got []string
	for name, o := range objects {
		rest, matches := strings.CutPrefix(name, q.Prefix)
		if folder, _, isInside := strings.Cut(rest, "/"); matches && isInside && q.Delimiter != "" {
			want = append(want, q.Prefix+folder+"/")
		} else if matches {
			want = append(want, name+" "+o.version.String())
		}
	}
	for range len(names) + 1 {
		page, err := state.ListObjects(w.table, q)
		w.Require(err)
		lines := slices.Clone(page.GetPrefixes())
		for _, o := range page.GetObjects() {
			lines = append(lines, o.Name+" "+state.VersionFromPB(o.Version).String())
		}
		slices.Sort(lines)
		got = append(got, lines...)
		if q.After = page.GetNext(); q.After == "" {
			break
		}
	}
	if slices.Sort(want); !slices.Equal(got, slices.Compact(want)) {
		w.Fail("exact", "%v lists %q; it was %q", q, got, want)
	}
}

func (w *world) checkDate(bucket string, unixMs int64) {
	ans, err := state.PastVersion(w.table, &pb.PastVersionRequest{Bucket: bucket, UnixMs: unixMs})
	second := unixMs - unixMs%1000
	var then moment
	for _, m := range w.moments {
		if m.unixMs < second {
			then = m
		}
	}
	from, hasTrash := w.covered[bucket]
	switch {
	case slices.ContainsFunc(w.lostTimes, func(p period) bool { return p.from < second && second <= p.to }):
		if w.Counts["lost date"]++; protocol.KindOf(err) != protocol.BeyondHorizon {
			w.Fail("date", "%s at %d is lost with the metadata, but is %v, %v", bucket, unixMs, ans, err)
		}
	case err == nil && pointintime.Is(state.VersionFromPB(ans.At)):
		if w.Counts["date found in versions"]++; !w.isOneOf(bucket, ans.At, then.buckets[bucket]) {
			w.Fail("date", "%s at %d is %+v; it was %+v", bucket, unixMs, w.readAll(bucket, ans.At), then.buckets[bucket])
		}
	case err == nil:
		found := w.momentAt(state.VersionFromPB(ans.At))
		if w.Counts["date found"]++; !maps.Equal(found.buckets[bucket], then.buckets[bucket]) || ans.UnixMs != second || !w.checkMoment(bucket, found) {
			w.Fail("date", "%s at %d is %v; it was %s", bucket, unixMs, ans, then.version)
		}
	case protocol.KindOf(err) != protocol.BeyondHorizon || hasTrash && !then.version.Less(from) && w.now < then.unixMs+trashKeep:
		w.Fail("date", "%s at %d was %s: %v", bucket, unixMs, then.version, err)
	}
}
