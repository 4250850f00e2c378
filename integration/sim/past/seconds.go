package past

import (
	"maps"
	"slices"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A history is the kind of world that RunSeconds makes of a seed. All have puts, deletes and restores to a time.
type history string

const (
	// lossless begins with an import, and removes no version. Every second must be readable.
	lossless history = "lossless"
	// expiring has a rule that expires noncurrent versions after a day. Every second of the last day must be readable.
	expiring history = "expiring"
	// mixed also has purges, suspension, the trash, undeletes, snapshots and jobs.
	mixed history = "mixed"
	// skewed begins below the level that records gaps, and has purges, late commands and wrong clocks.
	skewed history = "skewed"
)

const (
	secondsSteps = 160
	// maxCheckedSeconds is the longest pause of which every second is read.
	maxCheckedSeconds = 4
)

// secondsWorld is a world in which one bucket is read by time.
type secondsWorld struct {
	*world
	history history
	bucket  string
	// source has the states of an imported bucket in its source. They take the place of the moments before w.moments[own].
	source []moment
	own    int
	// promisedFrom is the time from which versions were kept.
	promisedFrom int64
}

// RunSeconds runs one seed of a bucket with versioning, and reads it at each past second. Its checkers are those of Run, and:
//
//   - second: the bucket at a second equals the model, or is refused as incomplete. What is left can then still be listed.
//   - promise: a second is not refused unless a version of it can have been removed.
//   - restore: a restore to a second yields the model, spares a concurrent write, and removes no version.
//
// The counts "second read" and "second refused" cover only seconds of which every object is still a version.
func RunSeconds(seed uint64, open seeded.Open) seeded.Result {
	w := &secondsWorld{world: newWorld(seed, open), history: []history{skewed, mixed, lossless, expiring}[seed%4], bucket: buckets[0]}
	w.begin()
	for step := 0; step < secondsSteps && w.Failure == ""; step++ {
		w.now += w.rng.Int64N(2000)
		if w.history == skewed && step == secondsSteps/5 {
			w.level = state.FeatureLevel
			w.upgrade()
			w.promisedFrom = w.now
		}
		w.step()
		if step%40 == 39 {
			w.checkSeconds()
		}
	}
	return w.Result
}

func (w *secondsWorld) begin() {
	if w.level = state.FeatureLevel; w.history == skewed {
		w.level = pointintime.Level - 1
	}
	w.upgrade()
	change := &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED}
	if w.history == expiring {
		rules := []lifecycle.Rule{{ID: "old", NoncurrentDays: 1, ExpiredMarkers: true}}
		change.Settings = []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: w.encodeRules(rules)}}
	}
	if w.history == mixed {
		w.create(&pb.BucketChange{})
		for range 8 {
			w.now += w.rng.Int64N(2000)
			w.put(w.bucket, seeded.Pick(w.rng, names...))
		}
		rules := []lifecycle.Rule{{ID: "few", Prefix: "b", NewerVersions: 4}}
		change.Settings = []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: w.encodeRules(rules)}}
		w.mustApply(&record.Command{Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{Bucket: w.bucket, Change: change}}})
	} else {
		w.create(change)
	}
	if w.promisedFrom = w.now; w.history == lossless {
		w.importHistory()
	}
}

func (w *secondsWorld) create(change *pb.BucketChange) {
	w.mustApply(&record.Command{Body: &record.Command_CreateBucket{CreateBucket: &pb.BucketCreateRequest{Bucket: w.bucket, Change: change}}})
}

func (w *secondsWorld) mustApply(c *record.Command) *record.Result {
	r := w.apply(c)
	if r.Kind != 0 {
		w.Fail("state", "%v is refused: %s", c, r.Detail)
	}
	return r
}

func (w *secondsWorld) step() {
	name := seeded.Pick(w.rng, append(names, "a", "a", "a")...) // One name gets too many versions for a scan.
	switch n := w.rng.IntN(100); {
	case n < 45:
		w.put(w.bucket, name)
	case n < 60:
		w.deleteItems(w.bucket, &pb.DeleteItem{Name: name})
	case n < 66:
		w.restoreSecond()
	case w.history == mixed && n < 72:
		w.expire()
		w.lead()
	case w.history == mixed && n < 74:
		w.setVersioning(w.bucket)
	case w.history == mixed && n < 76:
		w.setTrash(w.bucket, w.chance(0.6))
	case w.history == mixed && n < 80:
		w.undelete(w.bucket)
	case w.history == mixed && n < 83:
		w.purge(w.bucket)
	case w.history == mixed:
		w.act()
	case w.history == expiring && n < 76:
		w.now += w.rng.Int64N(12 * hour)
		w.expire()
	case w.history == skewed && n < 68:
		w.purge(w.bucket)
	case w.history == skewed && n < 80 && w.m.Level() >= pointintime.Level:
		late := w.rng.Int64N(3000)
		w.skew -= late
		w.put(w.bucket, name)
		w.skew += late
	case w.history == skewed && n < 82 && w.m.Level() >= pointintime.Level:
		w.skew = seeded.Pick[int64](w.rng, 0, 0, 70_000, -70_000)
		w.Counts["clock set"]++
	}
}

// timeline returns the bucket's states in their order.
func (w *secondsWorld) timeline() []moment { return slices.Concat(w.source, w.moments[w.own:]) }

// statesAt returns what the bucket held whenever the clock reached a second. A clock that goes back can reach it again.
func (w *secondsWorld) statesAt(timeline []moment, second int64) (states []map[string]object) {
	for i, m := range timeline {
		if m.unixMs < second*1000 && (i == len(timeline)-1 || timeline[i+1].unixMs >= second*1000) {
			states = append(states, m.buckets[w.bucket])
		}
	}
	return states
}

func (w *secondsWorld) checkSeconds() {
	w.Require(state.Check(w.table))
	kept := map[object]bool{}
	for _, v := range w.versions(w.bucket) {
		kept[object{modified: v.ModifiedUnixMs, contentType: v.ContentType}] = true
	}
	timeline, seconds := w.timeline(), map[int64]bool{}
	for i, m := range timeline[1:] {
		first, last := timeline[i].unixMs/1000+1, m.unixMs/1000
		for s := first; s <= last; s++ {
			if seconds[s] = true; s > first+maxCheckedSeconds && s < last {
				seconds[s+w.rng.Int64N(last-s)], s = true, last-1
			}
		}
	}
	for _, second := range slices.Sorted(maps.Keys(seconds)) {
		states := w.statesAt(timeline, second)
		at, _ := w.readSecond(second, states)
		isKept := len(states) == 1 && second*1000 > w.promisedFrom && w.m.Level() >= pointintime.Level
		for _, o := range seeded.Pick(w.rng, states...) {
			isKept = isKept && kept[object{modified: o.modified, contentType: o.contentType}]
		}
		isPromised := w.history == lossless || w.history == expiring && second*1000 > w.now-lifecycle.DayMs
		switch {
		case at == nil && isPromised && second*1000 > w.promisedFrom:
			w.Fail("promise", "second %d is refused, %d ms later", second, w.now-second*1000)
		case at == nil && isKept:
			w.Counts["second refused"]++
		case at == nil:
			w.Counts["second incomplete"]++
		case isKept:
			w.Counts["second read"]++
		}
	}
}

// readSecond returns the version and the state at a second, or nil if it is refused.
func (w *secondsWorld) readSecond(second int64, states []map[string]object) (*pb.Version, map[string]object) {
	q := &pb.PastVersionRequest{Bucket: w.bucket, UnixMs: second*1000 + w.rng.Int64N(1000)}
	ans, err := state.PastVersion(w.table, q)
	if err != nil {
		w.checkRefusal(q, err)
		return nil, nil
	}
	if !pointintime.Is(state.VersionFromPB(ans.At)) {
		w.Counts["second from the trash"]++
	}
	if ans.UnixMs != second*1000 || ans.Incomplete != "" || !w.isOneOf(w.bucket, ans.At, states...) {
		w.Fail("second", "second %d is %v with %+v; it was one of %+v", second, ans, w.readAll(w.bucket, ans.At), states)
	}
	return ans.At, w.readAll(w.bucket, ans.At)
}

// checkRefusal checks that a refused time cannot be read by accident, and that what is left of it can be read on request.
func (w *secondsWorld) checkRefusal(q *pb.PastVersionRequest, refusal error) {
	_, direct := state.ListObjects(w.table, &pb.ListRequest{Bucket: w.bucket, At: state.VersionToPB(pointintime.At(q.UnixMs).Version())})
	q.AcceptsIncomplete = true
	left, err := state.PastVersion(w.table, q)
	if protocol.KindOf(refusal) != protocol.BeyondHorizon || protocol.KindOf(direct) != protocol.BeyondHorizon || left.GetIncomplete() == "" {
		w.Fail("second", "%v is refused with %v, its listing with %v, and what is left is %v, %v", q, refusal, direct, left, err)
		return
	}
	w.checkObjects(w.bucket, left.At, w.readAll(w.bucket, left.At))
}

func (w *world) readAll(bucket string, at *pb.Version) map[string]object {
	objects := map[string]object{}
	for _, name := range names {
		if o, err := w.lookUp(bucket, name, at); err == nil {
			objects[name] = o
		}
	}
	return objects
}

// isOneOf reports whether a bucket equals one of the states. It ignores log versions, because an object version gets a new
// one whenever it becomes current again.
func (w *world) isOneOf(bucket string, at *pb.Version, states ...map[string]object) bool {
	got := w.readAll(bucket, at)
	w.checkObjects(bucket, at, got)
	return slices.ContainsFunc(states, func(want map[string]object) bool {
		return maps.EqualFunc(got, want, func(x, y object) bool { return x.content() == y.content() && x.modified == y.modified })
	})
}

// restoreSecond restores the bucket to a past second, while a client writes one name.
func (w *secondsWorld) restoreSecond() {
	timeline := w.timeline()
	second := seeded.Pick(w.rng, timeline...).unixMs / 1000
	at, want := w.readSecond(second, w.statesAt(timeline, second))
	running, err := state.PrefixJobs(w.table, false)
	if w.Require(err); at == nil || !pointintime.Is(state.VersionFromPB(at)) || len(running) > 0 || second*1000 > w.now+w.skew {
		return
	}
	before := w.versions(w.bucket)
	q := &pb.CopyPastRequest{Bucket: w.bucket, At: at, ToBucket: w.bucket, Restore: &pb.Restore{}}
	w.checkPreview(q)
	begun := w.apply(&record.Command{Body: &record.Command_CopyPast{CopyPast: q}})
	if begun.Kind != 0 {
		if len(before) > 0 {
			w.Fail("restore", "second %d can be read, and not restored: %s", second, begun.Detail)
		}
		return
	}
	for range maxRounds {
		w.now += w.rng.Int64N(300)
		if w.history == lossless && w.chance(0.2) {
			name := seeded.Pick(w.rng, names...)
			w.put(w.bucket, name)
			want[name] = w.readAll(w.bucket, nil)[name]
		}
		step := &record.CopyPrefixStep{Job: begun.Version, Count: seeded.Pick[uint32](w.rng, 1, 2, 8)}
		if r := w.apply(&record.Command{Body: &record.Command_CopyPrefixStep{CopyPrefixStep: step}}).GetPrefixStep(); r.GetDone() || r.GetStale() {
			break
		}
	}
	w.checkRestored(begun.Version, before, want)
}

func (w *secondsWorld) checkRestored(job *pb.Version, before []*state.Stored, want map[string]object) {
	jobs, err := state.ListPrefixJobs(w.table, &pb.PrefixListRequest{Job: job})
	if w.Require(err); w.history == skewed && jobs.Jobs[0].Copy.Lapsed {
		return // The job's own write has revealed that the clock went back.
	}
	w.Counts["second restored"]++
	if got := w.readAll(w.bucket, nil); !maps.EqualFunc(got, want, func(x, y object) bool { return x.content() == y.content() }) {
		w.Fail("restore", "the job %v leaves %+v, not %+v", jobs, got, want)
	}
	for _, v := range before {
		if kept, err := state.FindVersion(w.table, w.bucket, v.Name, protocol.PositionOf(state.FirstVersion(v.Object))); kept == nil {
			w.Fail("restore", "version %s of %s is gone: %v", state.VersionID(v.Object), v.Name, err)
		}
	}
}
