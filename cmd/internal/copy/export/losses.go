package export

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/lastrun"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
)

// A file that a kept run needs and that nothing can replace is a loss. Each run fails for it until the file is back, those
// runs have expired, or the operator has accepted the loss. The operator does that in the cluster's record, and the next
// run notes it in the manifest. So a missing record, or that of another disk at the same path, accepts nothing.

// isAccepted reports whether the operator has accepted a loss that this run has found. Old manifests name no run.
func (m *manifest) isAccepted(lostIn int64) bool { return m.AcceptedRun > 0 && lostIn <= m.AcceptedRun }

// updateLosses changes the manifest in memory, for the next commit.
func (w *writer) updateLosses(ctx context.Context) error {
	dismissed, err := lastrun.FindDismissed(ctx, w.Client, w.Target.Name())
	if err != nil && !refusesRecord(err) {
		return err
	}
	for i := range w.manifest.Runs {
		run := &w.manifest.Runs[i]
		if slices.Contains(dismissed, run.Time.UnixMilli()) {
			w.manifest.AcceptedRun = max(w.manifest.AcceptedRun, run.Number)
		}
		run.LostIn = w.dateLoss(run.Buckets, run.LostIn)
		if run.Identities != nil {
			run.IdentitiesLostIn = w.dateLoss(*run.Identities, run.IdentitiesLostIn)
		}
	}
	return nil
}

// dateLoss returns the first run that has found a file of a run lost, or zero if it has an intact copy.
func (w *writer) dateLoss(file Ref, lostIn int64) int64 {
	if !slices.Contains(w.lostRunFiles, file) {
		return 0
	}
	return cmp.Or(lostIn, w.run.Number)
}

// findUnacceptedLosses calls found for each lost file of a bucket that a kept run needs, unless all were accepted.
func (r *Reader) findUnacceptedLosses(ctx context.Context, bucket string, found func(Entry)) error {
	if r.manifest.isAccepted(r.manifest.Catalogs[bucket].LostIn) {
		return nil
	}
	runs := r.manifest.runsOf(bucket)
	var files distinctFiles
	for e, err := range r.entriesOfIncompleteNames(ctx, bucket) {
		if err != nil {
			return err
		}
		if e.Lost && runs.need(e) && files.add(e) {
			found(e)
		}
	}
	return nil
}

// reportLosses needs the committed manifest, from which the expired runs are gone.
func (w *writer) reportLosses(ctx context.Context) error {
	remedy := fmt.Sprintf("Runs fail until the files are back or no kept run needs them. To accept the loss, wait for the end of this run, and run `%s`",
		advice.Join("ashlar", "export", "forget", lastrun.Label(w.Target.Name()), "--warnings"))
	// A loss that has counted as a problem of this run only gets its remedy.
	report := func(hasCounted bool, bucket, loss string) {
		w.notify(Notice{Bucket: bucket, Problem: !hasCounted, Text: loss + ". " + remedy})
	}
	// Runs with equal identities share a file, so this run may have written a lost one again.
	skipped := runList{w.manifest.Runs.last()}.refs()
	for _, run := range w.manifest.Runs {
		if run.IdentitiesLostIn > 0 && !w.manifest.isAccepted(run.IdentitiesLostIn) && !slices.Contains(skipped, *run.Identities) {
			skipped = append(skipped, *run.Identities)
			w.lostFiles++
			report(false, "", fmt.Sprintf("the keys and identities of run %d cannot be restored, because both copies of %q are missing or damaged",
				run.Number, run.Identities.File))
		}
		if run.LostIn > 0 && !w.manifest.isAccepted(run.LostIn) {
			w.lostFiles++
			report(w.lastRunDamaged && run.Number+1 == w.run.Number, "",
				fmt.Sprintf("run %d cannot be restored, because both copies of %q are missing or damaged", run.Number, run.Buckets.File))
		}
	}
	for _, bucket := range w.Catalogs() {
		var count int64
		var first string
		err := w.findUnacceptedLosses(ctx, bucket, func(e Entry) {
			count++
			first = cmp.Or(first, e.Location())
		})
		if err != nil && !isUnreadable(err) { // A run that copies the bucket reports its damaged catalog.
			return err
		}
		if count == 0 {
			continue
		}
		w.lostFiles += count
		report(w.manifest.Catalogs[bucket].LostIn == w.run.Number, bucket,
			fmt.Sprintf("the target has lost %s that the cluster cannot replace, such as %q; `ashlar export verify` lists them", text.Count(count, "file"), first))
	}
	return nil
}
