package movein

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/internal/miniofolder"
)

// begin brings the record up to date with MinIO's folders. It lists them only for what the record lacks, or if they may
// have changed.
func (r *run) begin(ctx context.Context, now sourceState) error {
	rec := r.record
	hasRun := rec.Phase != "" && now.LastStart != rec.Seen.LastStart
	// The record may be from a backup.
	rec.IsFreed = rec.IsFreed || rec.Phase != "" && HasFreed(r.disks())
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
		rec.FreesOnTheWay = false
	}
	isOfEarlierRelease := rec.Total == nil && rec.Seen.Fingerprint != ""
	if mayDiffer := rec.MayBeRepaired || isOfEarlierRelease; mayDiffer && !rec.IsFreed && !hasRun {
		if err := r.noteChanges(ctx, false); err != nil {
			return err
		}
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
	if err := r.takeOverSettings(ctx, r.store); err != nil {
		return err
	}
	if err := r.enter(ctx, cmp.Or(rec.Phase, copying)); err != nil || rec.Seen.Fingerprint != "" {
		return err
	}
	return r.noteChanges(ctx, false)
}

// acceptRunOnRemainder needs a choice, because a shrinking source has no fingerprint that would show what MinIO has done.
func (r *run) acceptRunOnRemainder(now sourceState) error {
	keep := choiceFor("keep", r.client.Cluster(), now.LastStart)
	if r.cfg.Choice != keep {
		return refuse("MinIO may have run on "+r.where()+", or the folders were copied, after the move had freed some of MinIO's files",
			offer("go on, and also copy what MinIO has stored since; objects, users and keys that were deleted there stay in Ashlar", keep),
			r.describeWayBack())
	}
	r.record.restart()
	return nil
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
	if rec.Total == nil && isNew {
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
