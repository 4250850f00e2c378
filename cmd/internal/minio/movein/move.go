package movein

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
)

var (
	errPaused = errors.New("the move from MinIO is paused")
	// errMinIOHasRun is certain, unlike miniofolder.ErrRunning of an open store, which a failing drive can cause too.
	errMinIOHasRun = errors.New("MinIO has run during the move")
)

// advance is one attempt to finish the move. It begins with the stored record, so it may be canceled or fail anywhere.
func (r *run) advance(ctx context.Context) error {
	for _, step := range []func(context.Context) error{
		r.reload, r.restoreCodeDelay, r.applyChoice, r.openSource, r.noteFingerprint, r.finishEmptied,
		r.checkSpace, r.copyRest, r.retryFailed, r.checkCount,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return r.end(ctx)
}

// reload also learns of a cursor that was saved although the write seemed to fail.
func (r *run) reload(ctx context.Context) error {
	rec, err := loadRecord(ctx, r.client)
	if err != nil {
		return err
	}
	r.record = rec
	return r.move.Pass(ctx, rec.Passed.Last.position())
}

// openSource finds MinIO's drives again, of which one may have failed since the last attempt.
func (r *run) openSource(ctx context.Context) error {
	store, now, err := open(ctx, r.cfg.Source)
	if errors.Is(err, miniofolder.ErrRunning) || err == nil && now.showsRunSince(r.record.Seen) {
		return errMinIOHasRun
	}
	if err != nil {
		return err
	}
	status, err := r.client.Status(ctx)
	if err != nil {
		return err
	}
	r.store = store
	// The import reads the store that serves clients, whose cache of large folders is kept while its drives stay the same.
	if served := r.move.Store(); served.CheckStopped() != nil || !slices.Equal(served.Layout().Folders, store.Layout().Folders) {
		r.move.ReplaceStore(store)
	}
	r.redundancy = readRedundancy(status)
	seen := &r.record.Seen
	if seen.LastStart == now.LastStart && seen.Missing == now.Missing {
		return nil
	}
	seen.LastStart = now.LastStart
	seen.Missing = now.Missing
	return r.record.save(ctx, r.client)
}

// noteFingerprint lets a later start tell whether MinIO has changed its data.
func (r *run) noteFingerprint(ctx context.Context) error {
	if r.record.Seen.Fingerprint != "" {
		return nil
	}
	r.show(movestatus.Counting)
	if err := r.renewFingerprint(ctx); err != nil {
		return err
	}
	return r.record.save(ctx, r.client)
}

func (r *run) renewFingerprint(ctx context.Context) (err error) {
	seen := &r.record.Seen
	if seen.Fingerprint, seen.Visible, err = r.store.Fingerprints(ctx); err != nil {
		return err
	}
	return r.store.CheckStopped()
}

// copyRest moves the cursor to the end, and frees the originals if that was chosen.
func (r *run) copyRest(ctx context.Context) error {
	if r.record.IsPaused && r.until == nil {
		return errPaused
	}
	b := &batcher{run: r}
	if err := r.prepareFreeing(ctx); err != nil {
		return err
	}
	r.show(movestatus.Copying)
	if err := r.checkPassedCopies(ctx); err != nil {
		return err
	}
	if err := b.resumeFreeing(ctx); err != nil {
		return err
	}
	if err := b.importAll(ctx); err != nil {
		return err
	}
	if r.until != nil {
		return errPaused
	}
	return r.finishBuckets(ctx, func(string) bool { return true })
}

// finishBuckets ends the move of the passed buckets that have no failed name.
func (r *run) finishBuckets(ctx context.Context, isPassed func(bucket string) bool) error {
	for _, bucket := range r.move.Buckets() {
		if !isPassed(bucket) || len(r.move.Kept(bucket)) > 0 {
			continue
		}
		if err := r.move.Finish(ctx, bucket); err != nil {
			return err
		}
		r.log.Info("a bucket has moved in from MinIO", "bucket", bucket)
	}
	return nil
}

// checkCount notices originals that are gone although the cursor has not passed them.
func (r *run) checkCount(context.Context) error {
	rec := r.record
	missing := rec.countUnpassed() - rec.Troubled
	if rec.HasUncountedGaps || missing <= 0 {
		return nil
	}
	var lost losses
	lost.add(text.Count(missing, "object version"), "neither in MinIO's folders nor recorded as copied")
	skip := r.skipChoice(lost)
	if r.choice == skip {
		rec.Problems += int(missing)
		return nil
	}
	mend := "if a part of MinIO's folders was not mounted, mount it, end the move, and copy that part with `ashlar import DIR BUCKET/PREFIX`"
	if rec.IsFreed {
		mend = "if older metadata was restored, restore the newest backup; " + mend
	}
	return &blockage{needsOperator: true, Trouble: movestatus.Trouble{
		Why: fmt.Sprintf("%s that MinIO had cannot be found", text.Count(missing, "object version")), Evidence: lost.examples,
		Steps: []movestatus.Step{
			{Text: mend},
			{Text: "end the move without them", Choice: skip, LosesData: true},
		},
	}}
}

func (r *run) end(ctx context.Context) error {
	buckets, err := r.store.Buckets(ctx)
	if err != nil {
		return err
	}
	if r.move.IsActive() {
		return fmt.Errorf("these buckets have not moved: %s", nameBuckets(r.move.Buckets()))
	}
	for _, bucket := range buckets { // A crash may have left the marks of a bucket that has moved.
		if err := r.move.Finish(ctx, bucket); err != nil {
			return err
		}
	}
	rec := r.record
	if rec.IsFreed || rec.HasGaps {
		// A later start of MinIO must not make deletions or repairs look like its own change. The new fingerprint can cover
		// files that were never copied, so it must not become Complete.
		if err := r.renewFingerprint(ctx); err != nil {
			return err
		}
	} else if rec.countUnpassed() == 0 {
		rec.Complete = rec.Seen.Fingerprint
	}
	if err := r.store.CheckStopped(); err != nil {
		return err
	}
	rec.end()
	return rec.save(ctx, r.client)
}
