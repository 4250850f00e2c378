package movein

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
)

// begin brings the record up to date with MinIO's folders. It lists them only for what the record lacks, or if they may
// have changed.
func (r *run) begin(ctx context.Context, now sourceState) error {
	rec := r.record
	if err := r.checkDeletions(ctx, now); err != nil {
		return err
	}
	hasRun := rec.Phase != "" && now.LastStart != rec.Seen.LastStart
	switch {
	case !hasRun:
	case rec.IsFreed:
		if err := r.acceptRunOnRemainder(now); err != nil {
			return err
		}
	case rec.Seen.Fingerprint == "": // Nothing was copied.
		*rec = record{Format: recordFormat, Accepted: rec.Accepted, version: rec.version}
	default:
		if err := r.noteChanges(ctx, true); err != nil {
			return err
		}
		// An operator who has gone back to MinIO must choose again.
		rec.stopFreeing()
	}
	isOfEarlierRelease := rec.Total == nil && rec.Seen.Fingerprint != ""
	if mayDiffer := rec.MayBeRepaired || isOfEarlierRelease; mayDiffer && !rec.IsFreed && !hasRun {
		if err := r.noteChanges(ctx, false); err != nil {
			return err
		}
	}
	if rec.MayBeRepaired && rec.IsFreed && (r.cfg.Choice == "" || r.cfg.Choice != rec.Offered) {
		rec.Phase = copying // No fingerprint shows a repair, so the pass is repeated from its first loss.
	}
	if r.cfg.Choice == r.keepOriginalsChoice() {
		rec.stopFreeing()
	}
	rec.MayBeRepaired = false
	rec.Seen.LastStart = now.LastStart
	rec.Seen.Missing = now.Missing
	if now.Missing > 0 {
		r.log.Warn("some of MinIO's drives are missing; their data is rebuilt from parity", "missing", now.Missing)
	}
	if err := r.checkSize(ctx); err != nil {
		return err
	}
	if rec.Phase != "" { // The next step may need the variable for a choice of its own.
		if err := r.enter(ctx, rec.Phase); err != nil {
			return err
		}
	}
	if err := r.takeOverSettings(ctx, r.store); err != nil {
		return err
	}
	if err := r.enter(ctx, cmp.Or(rec.Phase, copying)); err != nil || rec.Seen.Fingerprint != "" {
		return err
	}
	return r.noteChanges(ctx, false)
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
	if r.cfg.Choice != skip {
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
	return r.enter(ctx, copying)
}

// acceptRunOnRemainder needs a choice, because a shrinking source has no fingerprint that would show what MinIO has done.
func (r *run) acceptRunOnRemainder(now sourceState) error {
	keep := choiceFor("keep", r.client.Cluster(), now.LastStart)
	hasLostDrive := now.Missing > r.record.Seen.Missing
	switch {
	case r.cfg.Choice == keep:
	case hasLostDrive:
		return refuse(r.describeMissing(now)+", and the move has freed some of MinIO's files",
			"Mount what is missing, and start again.",
			offer("go on with the other drives, and free no more originals", keep), r.describeWayBack())
	default:
		return refuse("MinIO may have run on "+r.where()+", or the folders were copied, after the move had freed some of MinIO's files",
			offer("go on, and also copy what MinIO has stored since; objects, users and keys that were deleted there stay in Ashlar", keep),
			r.describeWayBack())
	}
	if hasLostDrive {
		r.record.stopFreeing()
	}
	r.record.restart()
	return nil
}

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

// keepOriginalsChoice is the choice to go on without freeing.
func (r *run) keepOriginalsChoice() string { return choiceFor("keep", r.client.Cluster(), "originals") }

func (r *run) offerToKeepOriginals() string {
	return offer("go on without freeing, if the rest fits", r.keepOriginalsChoice())
}

// noteChanges records the fingerprint of MinIO's folders, and restarts the move if it had another one.
func (r *run) noteChanges(ctx context.Context, hasRun bool) error {
	now, err := r.readSource(ctx)
	switch seen := r.record.Seen.Fingerprint; {
	case err != nil:
		return err
	case seen == "" || seen == now.Fingerprint:
	case hasRun: // Resuming would keep the objects, buckets and users that MinIO has deleted.
		return refuse("MinIO's data in "+r.where()+" has changed since an unfinished move began; Ashlar has served none of its partial copy",
			offerAgain(r.client.Cluster()), r.describeWayBack())
	default: // Files were only repaired.
		r.record.restart()
	}
	r.record.Seen = now
	return nil
}

// readSource returns record.Seen with a new fingerprint.
func (r *run) readSource(ctx context.Context) (now sourceState, err error) {
	now = r.record.Seen
	if err := r.fingerprint(ctx, r.store, &now); err != nil {
		return now, r.refuseUnreadable(ctx, err)
	}
	return now, nil
}

// checkSize counts MinIO's objects unless that is done, and records the choices that let a large move begin.
func (r *run) checkSize(ctx context.Context) error {
	rec := r.record
	isNew := rec.Phase == ""
	free := r.freeChoice(r.store, rec.Seen)
	beginsFreeing := r.cfg.Choice == free && !rec.FreesOnTheWay
	if beginsFreeing && !isNew {
		rec.restart() // The originals that are copied already are freed first.
	}
	if isNew { // MinIO may have run since an earlier count.
		rec.Total = r.checked
	}
	if rec.Total == nil {
		mayRefuse := isNew && r.cfg.Choice != anyway
		total, err := survey{
			Mover: r.Mover, store: r.store, log: r.log, redundancy: r.redundancy, free: free,
			checksSpace: mayRefuse || beginsFreeing, checksKey: mayRefuse, credit: r.credit,
		}.run(ctx)
		if err != nil {
			return err
		}
		rec.Total = &total
	}
	rec.FreesOnTheWay = rec.FreesOnTheWay || beginsFreeing
	if beginsFreeing || isNew && r.cfg.Choice == anyway { // With a record, the next start can have another choice.
		return r.enter(ctx, copying)
	}
	return nil
}

// freeChoice is the choice to free on the way. It ends when MinIO runs again.
func (m *Mover) freeChoice(store *miniofolder.Store, now sourceState) string {
	return choiceFor("free", store.Layout().ID, now.LastStart, m.drives())
}
