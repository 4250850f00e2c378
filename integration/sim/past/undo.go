package past

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	undoSteps = 250
	// maxUndoPages bounds the pages of a preview, and the steps of a job.
	maxUndoPages = 2000
	expirer      = "lifecycle"
)

// keys are the senders. The first one makes about half of all changes.
var keys = []string{access.MakeID([10]byte{1}), access.MakeID([10]byte{2}), access.MakeID([10]byte{3})}

// undoWorld is a world in which several senders change one bucket, and are undone.
type undoWorld struct {
	secondsWorld
	hasTrash, hasVersioning, losesVersions, hasQuota bool
	// onlyExpires is set if no sender removes a version. The warning about that would hide a loss by a lifecycle rule.
	onlyExpires bool

	events map[string][]event
	tagged []instant
	// places has the place of each name's versions in their order, and damaged the last time that one left or came back.
	places  map[string][]protocol.Version
	damaged map[string]instant
	// starters has the sender of each job. restoredTo has the restore point of each plain restore.
	starters   map[protocol.Version]string
	restoredTo map[protocol.Version]protocol.Version
	// undoing is the running undo, and blurred has the names in which an undo could not know what the oracle knows.
	undoing undoQuery
	blurred map[string]bool
	// differs is set if the running undo has added such a name.
	differs bool
}

// RunUndo runs one seed of undos. The seed decides whether the bucket has a trash, versioning, object lock or a quota, and
// whether it loses versions. The checkers are:
//
//   - preview: each page of a preview lists what the oracle says.
//   - undo: each change of a job is what the oracle says at that moment, also while others write. When the job is done,
//     nothing is left to take back, and its counters equal the preview.
//   - tags: no tag that the senders have set since the restore point is left, and no tag shields content.
//   - loss: where versions are missing, an undo still changes no name that the oracle leaves alone. It reports each name
//     that does not end as the oracle says.
//   - versions: an undo removes no object version.
func RunUndo(seed uint64, open seeded.Open) seeded.Result {
	kind := seed % 6
	w := &undoWorld{
		secondsWorld: secondsWorld{world: newWorld(seed, open), bucket: buckets[0]},
		hasTrash:     kind <= 2, hasVersioning: kind > 0, losesVersions: kind == 2 || kind == 3, hasQuota: kind == 5,
		events: map[string][]event{}, places: map[string][]protocol.Version{}, damaged: map[string]instant{}, blurred: map[string]bool{},
		starters: map[protocol.Version]string{}, restoredTo: map[protocol.Version]protocol.Version{},
	}
	w.onlyExpires = w.losesVersions && seed/6%2 == 1
	w.beginUndos()
	if w.hasTrash && seed/6%2 == 1 {
		w.setAmpleQuota(w.bucket)
	}
	for step := 0; step < undoSteps && w.Failure == ""; step++ {
		switch n := w.rng.IntN(100); {
		case n < 12:
			w.undo()
		case n < 14:
			w.restoreSnapshot()
		case n < 16 && w.hasQuota:
			quota := seeded.Pick[uint64](w.rng, 0, 1, 1000)
			w.update(&pb.BucketChange{QuotaObjects: &quota})
		default:
			w.changeBucket()
		}
	}
	w.Require(state.Check(w.table))
	return w.Result
}

func (w *undoWorld) beginUndos() {
	w.level = state.FeatureLevel
	w.upgrade()
	w.finishWork() // It counts the usage, which quotas need.
	w.setTrash(w.bucket, w.hasTrash)
	rules := []lifecycle.Rule{{ID: "old", Prefix: "a/", Days: 1}}
	switch {
	case w.onlyExpires:
		rules = []lifecycle.Rule{{ID: "few", NewerVersions: 1, ExpiredMarkers: true}}
	case w.losesVersions:
		rules = append(rules, lifecycle.Rule{ID: "few", Prefix: "b", NewerVersions: 3})
	}
	change := &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: w.encodeRules(rules)}}}
	if w.hasVersioning {
		change.Versioning = pb.Versioning_VERSIONING_ENABLED
	}
	if w.hasQuota {
		change.ObjectLock, change.DefaultRetention = true, &pb.DefaultRetention{Mode: pb.LockMode_LOCK_MODE_COMPLIANCE, Years: 1}
	}
	w.create(change)
	for _, name := range names {
		w.events[name] = []event{{}}
	}
	w.observe = w.noteEvents
	for _, w.forKey = range keys {
		w.put(buckets[1], "a/1")
	}
}

func (w *undoWorld) update(change *pb.BucketChange) {
	w.mustApply(&record.Command{Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{Bucket: w.bucket, Change: change}}})
}

// changeBucket lets some sender, or the leader, do something.
func (w *undoWorld) changeBucket() {
	w.now += w.rng.Int64N(1000)
	w.forKey = seeded.Pick(w.rng, keys[0], keys[0], keys[1], keys[2])
	name := seeded.Pick(w.rng, names...)
	switch n := w.rng.IntN(100); {
	case n < 35:
		w.put(w.bucket, name)
	case n < 39:
		for range 8 { // more than one step reads
			w.put(w.bucket, name)
		}
	case n < 52:
		w.deleteItems(w.bucket, &pb.DeleteItem{Name: name}, &pb.DeleteItem{Name: seeded.Pick(w.rng, names...)})
	case n < 54 && w.undoing.who == nil:
		q := &pb.DeleteRequest{Bucket: w.bucket, Items: []*pb.DeleteItem{{Name: name}}, AlwaysMarks: true}
		w.apply(&record.Command{Body: &record.Command_Delete{Delete: q}})
	case n < 62:
		w.tag(w.bucket, name, &pb.Meta{Key: w.forKey, Value: strconv.Itoa(len(w.tagged))})
		w.tagged = append(w.tagged, instant{w.m.Version(), w.now})
	case n < 66:
		w.rename(name)
	case n < 70:
		w.undelete(w.bucket)
	case n < 82 && w.onlyExpires:
		w.expire()
	case n < 80 && (w.losesVersions || w.hasQuota):
		w.purge(w.bucket)
	case n < 82 && w.losesVersions:
		w.setVersioning(w.bucket)
	case w.undoing.who != nil:
	case n < 86:
		w.runPrefixJob()
	case n < 87:
		w.now += lifecycle.DayMs
		w.expire()
	case n < 92:
		w.expire()
	default:
		w.lead()
	}
}

func (w *undoWorld) rename(name string) {
	from := seeded.Pick(w.rng, names...)
	if source := w.show(from); source.content != "" && from != name {
		content := w.newName("renamed")
		w.apply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
			Bucket: w.bucket, Name: name, Size: uint64(len(content)), Inline: []byte(content), ContentType: "text/" + content,
			Removes:      &pb.ObjectVersion{Bucket: w.bucket, Name: from, Version: state.VersionToPB(source.version)},
			Precondition: &pb.Precondition{Kind: pb.Precondition_IF_BOTH},
		}}})
	}
}

// runPrefixJob copies a prefix into the bucket, moves one out of it, or deletes one.
func (w *undoWorld) runPrefixJob() {
	w.put(buckets[1], seeded.Pick(w.rng, names...))
	copyPrefix := func(q *pb.CopyPrefixRequest) *record.Command {
		return &record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: q}}
	}
	w.runJob(w.apply(seeded.Pick(w.rng,
		copyPrefix(&pb.CopyPrefixRequest{Bucket: buckets[1], Prefix: "a/", ToBucket: w.bucket, ToPrefix: "a/"}),
		copyPrefix(&pb.CopyPrefixRequest{Bucket: w.bucket, Prefix: "a/", ToBucket: buckets[1], ToPrefix: "out/", Moves: true}),
		&record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: w.bucket, Prefix: "a"}}},
	)), 0)
}

func (w *undoWorld) restoreSnapshot() {
	w.forKey = seeded.Pick(w.rng, keys...)
	if len(w.snapshots) == 0 {
		w.createSnapshot(w.bucket)
		return
	}
	at := w.snapshots[0].at
	begun := w.apply(&record.Command{Body: &record.Command_CopyPast{CopyPast: &pb.CopyPastRequest{
		Bucket: w.bucket, At: state.VersionToPB(at), ToBucket: w.bucket, Restore: &pb.Restore{},
	}}})
	if begun.Kind == 0 {
		w.restoredTo[state.VersionFromPB(begun.Version)] = at
		w.runJob(begun, 0)
		w.Counts["snapshot restored"]++
	}
	w.deleteSnapshot(0)
}

// runJob steps a job to its end, unless it was refused. Others write between two steps with this probability.
func (w *undoWorld) runJob(begun *record.Result, busy float64) *pb.PrefixJobInfo {
	if begun.Kind != 0 {
		return nil
	}
	w.starters[state.VersionFromPB(begun.Version)] = w.forKey
	for range maxUndoPages {
		jobs, err := state.ListPrefixJobs(w.table, &pb.PrefixListRequest{Job: begun.Version})
		if w.Require(err); w.Failure != "" {
			return nil
		}
		j, count := jobs.Jobs[0], seeded.Pick[uint32](w.rng, 1, 1, 2, 8)
		if j.State != "running" {
			return j
		}
		if w.chance(busy) {
			w.changeBucket()
		}
		step := &record.Command{Body: &record.Command_CopyPrefixStep{CopyPrefixStep: &record.CopyPrefixStep{Job: j.Job, Count: count}}}
		if j.Copy == nil {
			step.Body = &record.Command_DeletePrefixStep{DeletePrefixStep: &record.DeletePrefixStep{Job: j.Job, Cursor: j.Cursor, Count: count}}
		}
		w.forKey = ""
		w.apply(step)
	}
	w.Fail("undo", "job %v does not end", begun.Version)
	return nil
}

func (w *undoWorld) show(name string) shown {
	v, err := state.FindVersion(w.table, w.bucket, name, "")
	if w.Require(err); v == nil {
		return shown{}
	}
	s := shown{state.VersionFromPB(v.Version), v.ContentType, map[string]int{}}
	for _, tag := range v.Attributes.GetTags().GetTags() {
		s.tags[tag.Key], err = strconv.Atoi(tag.Value)
		w.Require(err)
	}
	return s
}

// noteEvents records what a command has done to each name.
func (w *undoWorld) noteEvents(c *record.Command) {
	now := instant{w.m.Version(), w.now}
	job := state.VersionFromPB(c.GetCopyPrefixStep().GetJob()).Max(state.VersionFromPB(c.GetDeletePrefixStep().GetJob()))
	by, isUndo := w.forKey, !job.IsZero() && job == w.undoing.upto
	switch {
	case c.GetExpire() != nil:
		by = expirer
	case !job.IsZero():
		by = w.starters[job]
	}
	for _, name := range names {
		events, after := w.events[name], w.show(name)
		last := len(events) - 1
		before := events[last].after
		if before.version == after.version && before.equals(after) {
			continue
		}
		e := event{instant: now, by: by, after: after, isTag: before.version == after.version, follows: last}
		if at, isRestore := w.restoredTo[job]; isRestore {
			for !events[e.follows].isBefore(at) {
				e.follows--
			}
			if then := events[e.follows].after; !then.equals(after) {
				w.Fail("tags", "a restore has made %s %v; it was %v", name, after, then)
			}
		}
		if isUndo {
			e.follows = w.checkChange(name, after, e.isTag)
		}
		w.events[name] = append(events, e)
	}
	w.noteDamage(now, isUndo, c.GetUndelete().GetKeepId())
}

func (w *undoWorld) noteDamage(now instant, isUndo, putsBack bool) {
	places := map[string][]protocol.Version{}
	for _, v := range w.versions(w.bucket) {
		places[v.Name] = append(places[v.Name], state.FirstVersion(v.Object))
	}
	for _, name := range names {
		hasLost := slices.ContainsFunc(w.places[name], func(v protocol.Version) bool { return !slices.Contains(places[name], v) })
		if hasLost && isUndo && w.hasVersioning {
			w.Fail("versions", "an undo has removed a version of %s", name)
		}
		if hasLost || putsBack && len(places[name]) != len(w.places[name]) {
			w.damaged[name] = now
		}
	}
	w.places = places
}

// isExact reports whether the running undo can know all changes of a name.
func (w *undoWorld) isExact(name string) bool {
	isComplete := !pointintime.Is(w.undoing.at) || w.damaged[name].isBefore(w.undoing.at)
	return isComplete && !w.blurred[name]
}

// checkChange checks a change of the running undo, and returns the index of the event that it restores.
func (w *undoWorld) checkChange(name string, after shown, isTag bool) int {
	v := w.undoing.judge(w.events[name])
	switch {
	case w.undoing.hasTheirTag(after, w.tagged):
		w.Fail("tags", "%+v has made %s %v, after %+v", w.undoing, name, after, w.events[name])
	case isTag && v.result.content == after.content:
		w.Counts["tags taken back"]++
	case v.acts && v.result.content == after.content:
		w.Counts["name taken back"]++
	case w.isExact(name) || !v.acts && !w.blurred[name]:
		w.Fail("undo", "%+v has made %s %v; the oracle says %+v of %+v", w.undoing, name, after, v, w.events[name])
	default:
		w.differs = w.differs || !w.blurred[name]
		w.blurred[name] = true
		w.Counts["name taken back differently"]++
	}
	return v.restored
}

func (w *undoWorld) undo() {
	w.now += w.rng.Int64N(1000)
	since := w.now - w.rng.Int64N(seeded.Pick[int64](w.rng, 5000, 20_000, 90_000))
	past, err := state.PastVersion(w.table, &pb.PastVersionRequest{Bucket: w.bucket, UnixMs: since, AcceptsIncomplete: true})
	if protocol.KindOf(err) == protocol.BeyondHorizon {
		return
	}
	w.Require(err)
	who := seeded.Pick(w.rng, keys[:1], keys[:1], keys[:1], keys[1:2], keys[2:], keys[:2], []string{expirer})
	w.undoing = undoQuery{who: who, at: state.VersionFromPB(past.GetAt()), upto: w.m.Version()}
	defer func() { w.undoing, w.differs = undoQuery{}, false }()
	steps, err := w.previewUndo()
	w.forKey = seeded.Pick(w.rng, keys[0], keys[2], keys[2], keys[2])
	begun := w.apply(&record.Command{Body: &record.Command_Undo{Undo: &pb.CopyPastRequest{
		Bucket: w.bucket, At: past.GetAt(), ToBucket: w.bucket, Restore: &pb.Restore{Who: who},
	}}})
	if protocol.Kind(begun.Kind) != protocol.KindOf(err) {
		w.Fail("preview", "the preview gives %v, and the undo %v", err, begun)
	}
	if begun.Kind != 0 {
		w.Counts["undo refused as "+protocol.Kind(begun.Kind).String()]++
		return
	}
	verdicts, lengths := map[string]verdict{}, map[string]int{}
	for _, name := range names {
		verdicts[name], lengths[name] = w.undoing.judge(w.events[name]), len(w.events[name])
		w.checkStep(name, steps[name], verdicts[name])
	}
	w.undoing.upto = state.VersionFromPB(begun.Version)
	busy := seeded.Pick(w.rng, 0, 0, 0.4)
	j := w.runJob(begun, busy)
	if j.GetState() != "done" {
		w.Fail("undo", "the job ends as %v", j)
		return
	}
	for _, name := range names {
		// The job changes a name only once. After that, and after another's change, only checkChange applies.
		if len(w.events[name]) == lengths[name] {
			w.checkUntouched(name, verdicts[name], j)
		}
	}
	if w.differs && j.Copy.Undo.Purged != pb.UndoJob_FOR_GOOD {
		w.Fail("loss", "%v has changed a name otherwise than the oracle says, and reports nothing: %v %+v", j, w.blurred, w.events)
	}
	if busy == 0 {
		w.checkCounters(j, steps)
	} else if j.Kept > 0 {
		w.Counts["name changed again"]++
	}
}

// previewUndo returns the action and the reason for each name that the preview lists.
func (w *undoWorld) previewUndo() (map[string]string, error) {
	steps := map[string]string{}
	q := &pb.RestorePreviewRequest{Bucket: w.bucket, At: state.VersionToPB(w.undoing.at), Who: w.undoing.who}
	for range maxUndoPages {
		page, err := state.PreviewRestore(w.table, q, w.now, seeded.Pick(w.rng, 1, 3, 100))
		if err != nil {
			return nil, err
		}
		for _, s := range page.Steps {
			steps[s.Name] += fmt.Sprint(s.Action, " ", s.Reason)
			w.Counts[s.Action.String()]++
			w.Counts[s.Reason.String()]++
		}
		if q.After = page.Next; q.After == nil {
			return steps, nil
		}
	}
	w.Fail("preview", "the preview does not end")
	return nil, nil
}

func (w *undoWorld) checkStep(name, got string, v verdict) {
	current := w.show(name)
	want, withTags := v.step(current), fmt.Sprint(pb.RestoreStep_RESTORE, " ", v.reason)
	got = strings.Replace(got, pb.RestoreStep_DROPS_ATTRIBUTES.String(), pb.RestoreStep_NONE.String(), 1)
	if keepsContent := current.content != "" && v.result.content == current.content; keepsContent {
		// The senders may also have changed tags by a restore, which the oracle does not follow.
		wasTagged := slices.ContainsFunc(w.events[name], func(e event) bool { return e.isTag })
		if w.undoing.hasTheirTag(current, w.tagged) || wasTagged && got == withTags {
			want = withTags
		}
	}
	switch {
	case got == want:
		w.Counts["step compared"]++
	case w.isExact(name):
		w.Fail("preview", "%+v would do %q with %s; the oracle says %q of %+v", w.undoing, got, name, want, w.events[name])
	default:
		w.Counts["step with missing versions: "+got+" for "+want]++
	}
}

// checkUntouched checks a name that nobody has changed while the job ran.
func (w *undoWorld) checkUntouched(name string, v verdict, j *pb.PrefixJobInfo) {
	isReported := !w.isExact(name) && (j.Copy.Undo.Lost > 0 || j.Copy.Undo.Purged == pb.UndoJob_FOR_GOOD)
	current := w.show(name)
	switch {
	case v.result.content == current.content && !w.undoing.hasTheirTag(current, w.tagged), isReported, w.blurred[name]:
	case slices.ContainsFunc(j.Copy.Failures, func(f *pb.CopyFailure) bool { return f.Name == name && protocol.Kind(f.Kind) == protocol.QuotaExceeded }):
		w.Counts["quota exceeded"]++
	default:
		w.Fail("loss", "%v leaves %s as it was; the oracle says %+v of %+v", j, name, v, w.events[name])
	}
}

func (w *undoWorld) checkCounters(j *pb.PrefixJobInfo, steps map[string]string) {
	count := func(word string) (n uint64) {
		for _, name := range names {
			n += uint64(strings.Count(steps[name], word))
		}
		return n
	}
	undo := j.Copy.Undo
	got := []uint64{j.Objects + j.Copy.Failed, j.Copy.Deleted, j.Copy.Skipped, undo.Stayed, undo.Lost, undo.Retagged, j.Kept}
	want := []uint64{count("RESTORE"), count("DELETE"), count("UNCHANGED"), count("BY_OTHER"), count("VERSION_GONE"), count(" ATTRIBUTES"), 0}
	if !slices.Equal(got, want) {
		w.Fail("undo", "the job is %v after the preview %v", j, steps)
	}
}
