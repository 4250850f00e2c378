package past

import (
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// job is a point-in-time restore or copy. Objects keep their names.
type job struct {
	kind             string
	id, at           protocol.Version
	from, to, prefix string
	// deletes is set if the job removes the objects that did not exist at the restore point.
	deletes bool
	// isPinned is set if a snapshot pins the version that the job reads, so that the version must not expire.
	isPinned bool
	// contested has the names that others have changed since the job began. Clones of the model share it, so it is
	// replaced, never changed.
	contested []string
}

// content returns the properties that a copy of the object preserves.
func (o object) content() object {
	o.version, o.modified = protocol.Version{}, 0
	return o
}

// beginJob restores a prefix, or copies an earlier state of it to either bucket.
func (w *world) beginJob(bucket string) {
	at := w.pickMoment().version
	if s := seeded.Pick(w.rng, w.snapshots...); s.name != "" && w.chance(0.5) {
		bucket, at = s.bucket, s.at
	}
	j := job{kind: "copy of the past", at: at, from: bucket, to: seeded.Pick(w.rng, buckets...), prefix: seeded.Pick(w.rng, "", "a", "a/")}
	j.isPinned = slices.ContainsFunc(w.snapshots, func(s snapshot) bool { return s.bucket == bucket && s.at == at })
	q := &pb.CopyPastRequest{Bucket: bucket, Prefix: j.prefix, At: state.VersionToPB(at), ToBucket: j.to, ToPrefix: j.prefix}
	if w.chance(0.7) {
		q.ToBucket, q.Restore = bucket, &pb.Restore{KeepsNew: w.chance(0.3)}
		j.kind, j.to, j.deletes = "restore", bucket, !q.Restore.KeepsNew
		if len(w.snapshots) < maxSnapshots && w.chance(0.5) {
			q.Restore.Undo = w.newName("undo")
		}
	}
	isReadable := state.CheckReadable(w.table, w.cluster(), bucket, at) == nil
	if !w.startJob(j, &record.Command{Body: &record.Command_CopyPast{CopyPast: q}}) {
		return
	}
	if !isReadable {
		w.Fail("job", "a job reads %s at %s, which cannot be read", bucket, at)
	}
	if undo := q.Restore.GetUndo(); undo != "" {
		s, err := state.FindSnapshot(w.table, bucket, undo)
		w.Require(err)
		w.addSnapshot(snapshot{bucket: bucket, name: undo, at: state.VersionFromPB(s.GetAt())})
	}
}

// deleteAndRestore deletes a bucket with its objects and snapshots, and restores it to the version before the deletion.
func (w *world) deleteAndRestore(bucket string) {
	if _, isScheduled := w.schedules[bucket]; isScheduled || len(w.jobs) > 0 {
		return
	}
	for i, s := range slices.Backward(slices.Clone(w.snapshots)) {
		if s.bucket == bucket {
			w.deleteSnapshot(i)
		}
	}
	j := job{kind: "restore of a deleted bucket", at: w.m.Version(), from: bucket, to: bucket, deletes: true}
	for _, v := range w.versions(bucket) {
		w.deleteItems(bucket, &pb.DeleteItem{Name: v.Name, VersionId: state.VersionID(v.Object)})
	}
	if w.apply(&record.Command{Body: &record.Command_DeleteBucket{DeleteBucket: &pb.BucketDeleteRequest{Bucket: bucket}}}).Kind == 0 {
		w.startJob(j, &record.Command{Body: &record.Command_CopyPast{CopyPast: &pb.CopyPastRequest{
			Bucket: bucket, At: state.VersionToPB(j.at), ToBucket: bucket, Restore: &pb.Restore{},
		}}})
	}
}

func (w *world) startJob(j job, c *record.Command) (accepted bool) {
	w.checkPreview(c.GetCopyPast())
	r := w.apply(c)
	if r.Kind == 0 {
		j.id = state.VersionFromPB(r.Version)
		w.jobs = append(w.jobs, j)
	}
	return r.Kind == 0
}

// followJobs runs after each command that has advanced the log version.
func (w *world) followJobs(c *record.Command) {
	var running []job
	for _, j := range w.jobs {
		before, now := w.moments[len(w.moments)-2].buckets[j.to], w.moments[len(w.moments)-1].buckets[j.to]
		changed := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return before[name] == now[name] })
		if state.VersionFromPB(c.GetCopyPrefixStep().GetJob()) != j.id {
			j.contested = slices.Concat(j.contested, changed)
		} else if w.checkStep(j, changed, before, now); w.checkEnd(j, now) {
			continue
		}
		running = append(running, j)
	}
	w.jobs = running
}

func (w *world) checkStep(j job, changed []string, before, now map[string]object) {
	past := w.momentAt(j.at).buckets[j.from]
	for _, name := range changed {
		_, exists := now[name]
		mustStay := j.id.Less(before[name].version) && !w.mayCover(j, name)
		switch {
		case !strings.HasPrefix(name, j.prefix) || mustStay:
			w.Fail("job", "%+v has changed %s, which was %+v", j, name, before[name])
		case now[name].content() != past[name].content() || !exists && !j.deletes:
			w.Fail("job", "%+v has made %s %+v; it was %+v then", j, name, now[name], past[name])
		case !exists:
			w.Counts["deleted by a restore"]++
		}
	}
}

// mayCover reports whether the last step may supersede an old version that a client has made current since the job
// began. The restore of a deleted bucket puts versions back at their positions in the history, so those that are newer
// cover it. Below feature level 9, that restore spares no version from before its restore point.
func (w *world) mayCover(j job, name string) bool {
	if !strings.HasPrefix(j.kind, "restore") || !w.hasComeBack(j.to, j.at) {
		return false
	}
	key := objectName{j.to, name}
	position := w.moments[len(w.moments)-2].newest[key]
	if w.m.Level() < 9 {
		return !j.at.Less(position)
	}
	return position.Less(w.momentAt(j.at).newest[key])
}

// checkEnd reports whether a job has ended.
func (w *world) checkEnd(j job, now map[string]object) (hasEnded bool) {
	rows, err := state.PrefixJobs(w.table, true)
	w.Require(err)
	at := slices.IndexFunc(rows, func(row *record.PrefixJob) bool { return state.VersionFromPB(row.Upto) == j.id })
	if at < 0 {
		w.Fail("job", "%+v has no row", j)
		return true
	}
	switch row := rows[at]; {
	case row.State == record.PrefixJob_RUNNING:
		return false
	case row.Copy.Lapsed && !j.isPinned:
		w.Counts["job lapsed"]++
		return true
	case row.State == record.PrefixJob_CANCELED && w.hasComeBack(j.to, j.id):
		return true
	case row.State != record.PrefixJob_DONE || row.Copy.Failed > 0:
		w.Fail("job", "%+v has ended as %v", j, row)
	default:
		w.Counts[j.kind+" done"]++
		w.Counts["later write spared"] += int(row.Kept)
	}
	past := w.momentAt(j.at).buckets[j.from]
	due := names
	if !j.deletes {
		due = slices.Sorted(maps.Keys(past))
	}
	for _, name := range due {
		got := now[name].content()
		if past[name].tags == "" && !strings.HasPrefix(j.kind, "restore") { // A copy asks only for the tags that its source has.
			got.tags = ""
		}
		if strings.HasPrefix(name, j.prefix) && !slices.Contains(j.contested, name) && got != past[name].content() {
			w.Fail("job", "%+v is done, and %s is %+v; it was %+v then", j, name, now[name], past[name])
		}
	}
	return true
}

// hasComeBack reports whether an undelete or a restore has recreated a deleted bucket since a version. The rules of access
// that return with it end its jobs.
func (w *world) hasComeBack(bucket string, since protocol.Version) bool {
	row, err := state.BucketRow(w.table, bucket)
	w.Require(err)
	return row.Returned != nil && since.Less(state.VersionFromPB(row.Created))
}
