package past

import (
	"maps"
	"regexp"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// excusedRefusals are those about other jobs, which a preview does not look at.
var excusedRefusals = regexp.MustCompile(`changes the same objects|are running, which is the limit`)

// outcome is what a restore has done, or what its preview says.
type outcome struct {
	restored, bytes, deleted, unchanged uint64
	leftOut                             [5]uint64
}

func (o *outcome) addLeftOut(l *pb.LeftOut) {
	for i, n := range []uint64{l.GetTags(), l.GetAcl(), l.GetOwner(), l.GetRetention(), l.GetLegalHold()} {
		o.leftOut[i] += n
	}
}

// checkPreview compares the preview of a restore with that restore, which runs undisturbed in a copy of the cluster.
func (w *world) checkPreview(q *pb.CopyPastRequest) {
	if q.GetRestore() == nil || w.Failure != "" {
		return
	}
	foreseen, changes, refusal := w.preview(q)
	twin := &world{Result: seeded.Result{Counts: map[string]int{}}, open: w.open}
	twin.load(w.CopyRows(w.table))
	apply := func(c *record.Command) *record.Result {
		c.NowUnixMs, c.LedTerm, c.LedMs = w.now+w.skew, w.term, uint64(w.now-w.ledFrom)
		return twin.Apply(twin.m, w.term, 0, c)
	}
	begun := apply(&record.Command{Body: &record.Command_CopyPast{CopyPast: q}})
	if begun == nil {
		return
	}
	if begun.Kind != 0 && q.Restore.Undo != "" {
		// A preview names no undo snapshot, so it must agree with the restore that takes none.
		plain := proto.CloneOf(q)
		plain.Restore.Undo = ""
		w.checkPreview(plain)
		return
	}
	if begun.Kind != 0 {
		if refusal == nil && !excusedRefusals.MatchString(begun.Detail) {
			w.Fail("preview", "%v has a preview, but is refused: %s", q, begun.Detail)
		}
		return
	}
	for range maxRounds {
		step := apply(&record.Command{Body: &record.Command_CopyPrefixStep{CopyPrefixStep: &record.CopyPrefixStep{Job: begun.Version, Count: 8}}})
		if step.GetPrefixStep().GetDone() || step.GetPrefixStep().GetStale() {
			break
		}
	}
	jobs, err := state.PrefixJobs(twin.table, true)
	w.Require(err)
	for _, job := range jobs {
		if state.VersionFromPB(job.Upto) != state.VersionFromPB(begun.Version) || job.State != record.PrefixJob_DONE {
			continue
		}
		done := outcome{restored: job.Objects, bytes: job.Bytes, deleted: job.Copy.Deleted, unchanged: job.Copy.Skipped}
		done.addLeftOut(job.Copy.LeftOut)
		if changed := listChanges(w.readAll(q.Bucket, nil), twin.readAll(q.Bucket, nil)); refusal != nil || done != foreseen || !maps.Equal(changed, changes) {
			w.Fail("preview", "%v has done %+v %v; its preview says %+v %v, %v", q, done, changed, foreseen, changes, refusal)
		}
		w.Counts["preview compared"]++
	}
}

// preview reads all pages of a preview, in small ones.
func (w *world) preview(restore *pb.CopyPastRequest) (sum outcome, changes map[string]pb.RestoreStep_Action, err error) {
	q := &pb.RestorePreviewRequest{Bucket: restore.Bucket, Prefix: restore.Prefix, At: restore.At}
	changes = map[string]pb.RestoreStep_Action{}
	for range maxRounds {
		page, err := state.PreviewRestore(w.table, q, w.now+w.skew, 1+w.numbers%3)
		if err != nil {
			return sum, nil, err
		}
		sum.addLeftOut(page.LeftOut)
		for _, s := range page.Steps {
			switch {
			case s.Action == pb.RestoreStep_UNCHANGED:
				sum.unchanged++
			case s.Action == pb.RestoreStep_RESTORE:
				sum.restored, sum.bytes, changes[s.Name] = sum.restored+1, sum.bytes+s.Size, s.Action
			case !restore.Restore.KeepsNew:
				sum.deleted, changes[s.Name] = sum.deleted+1, s.Action
			}
		}
		if q.After = page.Next; q.After == nil {
			break
		}
		if q.After.EqualBytes > 0 {
			w.Counts["preview paused in an object"]++
		}
	}
	return sum, changes, nil
}

func listChanges(before, after map[string]object) map[string]pb.RestoreStep_Action {
	changes := map[string]pb.RestoreStep_Action{}
	for _, name := range names {
		if _, exists := after[name]; exists && before[name] != after[name] {
			changes[name] = pb.RestoreStep_RESTORE
		} else if before[name] != after[name] {
			changes[name] = pb.RestoreStep_DELETE
		}
	}
	return changes
}
