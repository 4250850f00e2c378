package movein

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// begin prepares a new or an unfinished move for clients. It lists MinIO's objects only if MinIO may have run since the last start.
func (r *run) begin(ctx context.Context) error {
	store, now, err := open(ctx, r.cfg.Source)
	if err != nil {
		return r.refuseUnreadable(ctx, err)
	}
	r.store = store
	if now.Missing > 0 {
		r.log.Warn("some of MinIO's drives are missing; their data is rebuilt from parity", "missing", now.Missing)
	}
	rec := r.record
	hasRun := rec.Phase != "" && now.showsRunSince(rec.Seen)
	plan := rec.Batch
	if hasRun && now.Missing <= rec.Seen.Missing {
		plan = "" // MinIO may have replaced its objects.
	}
	if err := r.checkDeletions(ctx, now); err != nil {
		return err
	}
	if hasRun && rec.Phase == servingBoth {
		if err := r.checkNewSafeguards(ctx, store); err != nil {
			return err
		}
	}
	if hasRun {
		if err := r.acceptRun(ctx, now); err != nil {
			return err
		}
	}
	if rec.Phase == servingBoth {
		return r.openMove(ctx)
	}
	if mayDiffer := rec.MayBeRepaired || rec.Total == nil; mayDiffer && !rec.IsFreed && !hasRun {
		rec.Seen.Fingerprint = ""
		rec.Total = nil
	}
	rec.MayBeRepaired = false
	rec.noteStart(now)
	return r.takeOver(ctx, plan)
}

func (r *run) openMove(ctx context.Context) (err error) {
	r.move, err = moving.Open(ctx, moving.Config{Client: r.client, Store: r.store, Passed: r.record.Passed.Last.position(), FinishEarly: r.finishEarly})
	return err
}

func (r *record) noteStart(now sourceState) {
	r.Seen.LastStart = now.LastStart
	r.Seen.Missing = now.Missing
	r.Seen.Drives = now.Drives
}

// takeOver imports the users and the settings. It is not repeated once clients were served, who may have deleted some. plan is
// the interrupted deletion of release 0.7, or "".
func (r *run) takeOver(ctx context.Context, plan string) error {
	rec := r.record
	if err := r.takeOverSettings(ctx, r.store); err != nil {
		return err
	}
	rec.Format = movingFormat
	if err := r.enter(ctx, copying); err != nil {
		return err
	}
	if err := r.openMove(ctx); err != nil {
		return err
	}
	var out outcome
	if err := r.runImport(ctx, minioimport.Move{Import: s3.Import{OnlySettings: true}}, &out); err != nil {
		return r.explainFailedStart(ctx, err)
	}
	if err := r.checkStoredRules(ctx); err != nil { // It comes first, because only its choice is recorded.
		return err
	}
	if skip := r.skipChoice(out.lost); out.lost.count > 0 && r.choice != skip {
		return r.refuseLostSettings(out.lost, skip)
	}
	if err := r.adoptPlanned(ctx, plan); err != nil {
		return r.explainFailedStart(ctx, err)
	}
	rec.Problems = out.Lost + out.LeftOut
	rec.HasGaps, rec.HasUncountedGaps = out.lacksObjects, out.lacksObjects
	rec.IsPaused = r.choice == movestatus.Pause
	if err := r.enter(ctx, servingBoth); err != nil {
		return err
	}
	r.log.Info("MinIO's users and settings have moved in; its objects are served at once, and are copied meanwhile", "folders", r.where())
	return nil
}

func (r *run) enter(ctx context.Context, next phase) error {
	r.record.Phase = next
	return r.explainFailedStart(ctx, r.record.save(ctx, r.client))
}

func (r *run) refuseLostSettings(lost losses, skip string) error {
	choices := []string{
		"If you can fix the cause, start again.",
		offer("serve without these items, which stay in MinIO's files", skip),
		r.describeWayBack(),
	}
	if !HasFreed(r.disks()) {
		choices = append(choices, "If only MinIO can read them, or a bucket needs another name, "+OnlineImport+".")
	}
	return refuse(fmt.Sprintf("the move from MinIO cannot begin, because %s cannot be copied; the log has the full list:\n  %s",
		text.Count(lost.count, "item"), strings.Join(lost.examples, "\n  ")), choices...)
}

// explainFailedStart passes on the errors after which the server tries again by itself.
func (r *run) explainFailedStart(ctx context.Context, err error) error {
	if kind := protocol.KindOf(err); err == nil || ctx.Err() != nil || kind == protocol.Unavailable || kind == protocol.NotLeader || kind == protocol.Busy {
		return err
	}
	return refuse("MinIO's users and settings cannot be stored: "+err.Error(), "Fix the cause, for example by adding free space, and start again.", r.describeWayBack())
}

// adoptPlanned gives Ashlar the names whose originals release 0.7 may have half deleted. Its cursor stayed before the first loss.
func (r *run) adoptPlanned(ctx context.Context, plan string) error {
	for _, folder := range r.cfg.Source.Folders {
		drives := slices.Repeat([]string{folder}, r.drives()) // Only the names are read.
		if plan == "" || isGone(planPath(drives, plan)) {
			continue
		}
		err := readPlan(ctx, drives, plan, func(e planEntry) error {
			if e.Object.Bucket == "" {
				return nil
			}
			return r.move.Adopt(ctx, e.Object.Bucket, string(e.Object.Name))
		})
		if !errors.Is(err, errPlanOutdated) {
			return err
		}
	}
	return nil
}

// checkDeletions refuses metadata that is older than the last deletion of originals, because neither store may have those
// objects. No count of MinIO's folders can show that, since it covers only what remains.
func (r *run) checkDeletions(ctx context.Context, now sourceState) error {
	rec := r.record
	marked := countMarkedDeletions(r.cfg.Source.Folders)
	if marked <= rec.Deletions {
		return nil
	}
	unknown := text.Count(marked-rec.Deletions, "deletion")
	skip := choiceFor("skip", r.client.Cluster(), "deletions", marked, rec.Deletions)
	if r.choice != skip {
		return refuse("Ashlar's metadata is older than the last "+unknown+" of MinIO's files in "+r.where()+", so it may lack objects whose originals are gone",
			"Restore the newest backup of the metadata, or bring back the drives that had it, and start again.",
			offer("go on, and LOSE those objects for good", skip), r.describeWayBack())
	}
	r.log.Error("the move from MinIO goes on without the freed objects that the metadata lacks, as was chosen", "unrecorded", unknown)
	if rec.Phase == "" {
		rec.Seen = now
	}
	rec.IsFreed = true
	rec.Deletions = marked
	rec.restart()
	return r.enter(ctx, rec.Phase)
}

// acceptRun records that MinIO may have run during the move. That needs a choice, unless the fingerprint shows no change. A source
// that is being freed has no such fingerprint.
func (r *run) acceptRun(ctx context.Context, now sourceState) error {
	rec := r.record
	isUnchanged := false
	switch {
	case rec.IsFreed:
	case rec.Seen.Fingerprint == "" && rec.Format == recordFormat: // Nothing was imported.
		*rec = record{Format: recordFormat, Accepted: rec.Accepted, version: rec.version}
		return nil
	case rec.Seen.Fingerprint != "":
		read := rec.Seen
		if err := r.fingerprint(ctx, r.store, &read); err != nil {
			return r.refuseUnreadable(ctx, err)
		}
		isUnchanged = read.Fingerprint == rec.Seen.Fingerprint
	}
	if !isUnchanged {
		if err := r.checkChoiceAboutRun(ctx, now); err != nil {
			return err
		}
		rec.restart()
	}
	if !isUnchanged && !rec.IsFreed {
		rec.Seen.Fingerprint = ""
	}
	// An operator who has gone back to MinIO must choose again.
	if !rec.IsFreed || now.Missing > rec.Seen.Missing {
		rec.stopFreeing()
	}
	rec.noteStart(now)
	return r.enter(ctx, rec.Phase) // The next step may need the variable for a choice of its own.
}

func (r *run) checkChoiceAboutRun(ctx context.Context, now sourceState) error {
	rec := r.record
	keep := choiceFor("keep", r.client.Cluster(), now.LastStart)
	switch {
	case !rec.IsFreed && rec.Phase != servingBoth: // Resuming would keep the objects, buckets and users that MinIO has deleted.
		return r.refuseUnserved(ctx)
	case r.choice == keep:
		return nil
	case !rec.IsFreed:
		return refuse("MinIO has run on "+r.where()+" during an unfinished move, and may have changed objects, settings or users; both stores are intact",
			offer(goOnAfterRun, keep), offerAgain(r.client.Cluster()),
			"To stay with MinIO, start it again. It lacks what clients have written to Ashlar.")
	case now.Missing > rec.Seen.Missing:
		return refuse(r.describeMissing(now)+", and the move has freed some of MinIO's files",
			"Mount what is missing, and start again.",
			offer("go on with the other drives, and free no more originals", keep), r.describeWayBack())
	}
	return refuse("MinIO may have run on "+r.where()+", or the folders were copied, after the move had freed some of MinIO's files",
		offer(goOnAfterRun, keep), r.describeWayBack())
}

const goOnAfterRun = "go on, with MinIO's changes only to the names that have not moved yet, and leave its other changes in its files, including new objects whose names the move has passed"

func (r *run) describeMissing(now sourceState) string {
	cause := "MinIO's data lacks " + text.Count(now.Missing, "drive")
	folders := slices.DeleteFunc(slices.Clone(r.cfg.Source.Folders), func(folder string) bool {
		return slices.Contains(r.store.Layout().Folders, folder)
	})
	if len(folders) == 0 {
		return cause
	}
	return cause + " (" + strings.Join(folders, " ") + ")"
}
