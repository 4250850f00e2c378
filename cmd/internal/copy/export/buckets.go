package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func isInternal(bucket string) bool {
	return bucket == protocol.GatewayBucket || bucket == protocol.BackupBucket
}

// listBuckets returns the cluster's buckets without the internal ones, and checks that the chosen ones are among them.
func (w *writer) listBuckets(ctx context.Context) (names []string, err error) {
	if len(w.Config.Buckets) == 0 {
		var ans pb.BucketListAnswer
		if err := w.Client.Ask(ctx, protocol.PathBucketList, &pb.BucketListRequest{Limit: 1, AskHidden: true}, &ans); err != nil {
			return nil, err
		}
		if ans.GetHasHidden() {
			return nil, protocol.Errorf(protocol.Unauthorized, "the cluster has buckets that this key does not see; export with an operator's login")
		}
	}
	for b, err := range w.Client.ListBuckets(ctx) {
		if err != nil {
			return nil, err
		}
		if !isInternal(b.Name) {
			names = append(names, b.Name)
		}
	}
	for _, name := range w.Config.Buckets {
		if !slices.Contains(names, name) {
			return nil, protocol.Errorf(protocol.NoSuchBucket, "there is no bucket %q to export; `ashlar bucket list` shows the names", name)
		}
	}
	return names, nil
}

// loadPrevious returns the buckets that the last run has, or that interrupted runs have written to.
func (w *writer) loadPrevious(ctx context.Context) (names []string, err error) {
	if maps.Copy(w.catalogs, w.manifest.Catalogs); len(w.manifest.Runs) > 0 {
		buckets, err := w.Reader.Buckets(ctx, w.manifest.Runs.last())
		if isDamage(err) {
			w.lastRunDamaged = true
			w.problemf("", "run %d cannot be restored: %v", w.manifest.Runs.last().Number, err)
		} else if err != nil {
			return nil, err
		}
		for _, b := range buckets {
			w.buckets[b.Name] = b
		}
	}
	if w.journals, err = w.listJournals(ctx); err != nil {
		return nil, err
	}
	names = w.Catalogs()
	for _, folder := range slices.Sorted(maps.Keys(w.journals)) {
		records, err := w.readSegment(ctx, w.journals[folder][0])
		if err != nil {
			return nil, err
		}
		if len(records) > 0 {
			names = append(names, records[0].Bucket)
		}
	}
	return names, nil
}

func (w *writer) isChosen(bucket string) bool {
	return len(w.Config.Buckets) == 0 || slices.Contains(w.Config.Buckets, bucket)
}

func (w *writer) exportBuckets(ctx context.Context, atStart *pb.ClusterStatus, live []string) error {
	previous, err := w.loadPrevious(ctx)
	if err == nil {
		err = w.fillReserve(ctx)
	}
	if errors.Is(err, target.ErrFull) {
		w.targetFull = err
		return nil
	} else if err != nil {
		return err
	}
	var chosen []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append(previous, live...)))) {
		if w.isChosen(name) {
			chosen = append(chosen, name)
		} else {
			w.skipBucket(name)
		}
	}
	for i, name := range chosen {
		if err := ignoreFull(w.checkpoint(ctx, atStart, chosen[i:], len(chosen))); err != nil {
			return err
		}
		if err := w.noteFailure(ctx, name, w.updateBucket(ctx, name)); err != nil {
			return err
		}
	}
	for _, name := range w.Catalogs() {
		if w.lastRunDamaged && !w.updated[w.folderOf(name)] {
			return protocol.Errorf(protocol.Corrupt, "this run must copy bucket %s, because the last run's list of buckets is damaged; export all buckets", name)
		}
	}
	return nil
}

// noteFailure reports the error of a bucket as a problem, or returns it if it ends the run.
func (w *writer) noteFailure(ctx context.Context, name string, err error) error {
	switch _, ofSource := errors.AsType[bucketError](err); {
	case err == nil || ctx.Err() != nil:
		return err
	case errors.Is(err, target.ErrFull): // The next bucket may need less space.
		w.targetFull = cmp.Or(w.targetFull, err)
	case errors.Is(err, target.ErrReadOnly), errors.Is(err, target.ErrBadName): // If that concerns the whole target, the commit fails.
	case !ofSource && isUnavailable(err):
	case !ofSource:
		return err
	default:
		if _, down := w.Client.Status(ctx); down != nil { // Every further bucket would wait for a timeout.
			return down
		}
	}
	w.run.Problems++
	w.problemf(name, "the bucket is not exported: %v", err)
	return nil
}

func (w *writer) skipBucket(name string) {
	if b, exported := w.buckets[name]; b.Incomplete > 0 {
		w.problemf(name, "the bucket was not chosen, and its copy of run %d has %s; export it again",
			b.Run, text.Count(b.Incomplete, "incomplete version"))
	} else if exported {
		w.warnf(name, "the bucket was not chosen, so the export keeps its copy of run %d, from %s", b.Run, b.Time.Format(time.RFC3339))
	}
}

func (w *writer) updateBucket(ctx context.Context, name string) error {
	w.count(func(p *Progress) { *p = Progress{Bucket: name} })
	if err := w.verifyShare(ctx, name); err != nil {
		return err
	}
	afterVerifying := w.progress
	// A bucket that the listing lacks may only be hidden from this key.
	switch b, err := w.Client.Bucket(ctx, name); {
	case err != nil:
		return bucketError{err}
	case b.Shows != client.SnapshotRef{} && len(w.Config.Buckets) > 0:
		return bucketError{errors.New("it is a published snapshot; fork that snapshot with `ashlar bucket fork --at`, and export the fork")}
	case b.Shows != client.SnapshotRef{}:
		w.warnf(name, "the bucket is a published snapshot, and snapshots are not exported")
		return w.dropBucket(ctx, name)
	case b.State == client.BucketAbsent:
		return w.dropBucket(ctx, name)
	case b.UnfinishedFork != client.UnfinishedFork{}:
		return bucketError{errors.New("it is an unfinished fork; wait for its job, or delete it")}
	}
	if err := w.warnOfUserSnapshots(ctx, name); err != nil {
		return bucketError{err}
	}
	for attempt := 1; ; attempt++ {
		if err := w.copyBucket(ctx, name, attempt < maxSnapshotAttempts); !errors.Is(err, errSourceChanged) {
			return err
		}
		w.count(func(p *Progress) { *p = afterVerifying })
	}
}

// dropBucket ends all entries of a deleted bucket. Its catalog goes when the last run that has the bucket has expired.
func (w *writer) dropBucket(ctx context.Context, name string) error {
	_, c, err := w.exportBucket(ctx, name, nil)
	if err != nil {
		return err
	}
	if before, exported := w.buckets[name]; exported {
		w.noteShrinkage(before, 0)
		w.warnf(name, "the bucket was deleted; run %d is the last that has it, and expires after --keep", w.manifest.Runs.last().Number)
	}
	delete(w.buckets, name)
	if w.catalogs[name], w.updated[w.folderOf(name)] = c, true; len(c.Pages)+len(c.Gaps) == 0 {
		delete(w.catalogs, name)
	}
	return nil
}

func (w *writer) copyBucket(ctx context.Context, name string, mayRetry bool) error {
	before, err := w.Client.Usage(ctx, name)
	if err != nil {
		return bucketError{err}
	}
	snapshot, err := w.takeSnapshot(ctx, name)
	if err == nil || ctx.Err() != nil || protocol.KindOf(err) == protocol.UnknownOutcome {
		defer w.releaseSnapshot(ctx, name, w.snapshotName())
	}
	withoutSnapshot := err
	if allowsLiveRead(err) {
		snapshot = client.Snapshot{At: before.Version, Created: time.Now()}
	} else if err != nil {
		return bucketError{fmt.Errorf("cannot take a snapshot: %w", err)}
	}
	from := &source{client: w.Client, bucket: name, snapshot: snapshot, before: before, mayRetry: mayRetry}
	from.freezesAttributes = from.hasSnapshot() && w.keepsOldAttributes
	settings, clusterEncrypts, err := from.readSettings(ctx)
	if err != nil {
		return bucketError{err}
	}
	if from.settingsChanged && mayRetry { // Nothing has been read yet, so this is cheap for a bucket of any size.
		return errSourceChanged
	}
	if err := w.checkClearText(clusterEncrypts); err != nil {
		return err
	}
	b, c, err := w.exportBucket(ctx, name, from)
	if err != nil {
		return err
	}
	if withoutSnapshot != nil {
		w.warnf(name, "the bucket was read without a snapshot, so objects that changed meanwhile may be missing: %v", withoutSnapshot)
		after, err := w.Client.Usage(ctx, name)
		b.Inexact = b.Inexact || err != nil || after.Version != before.Version
	}
	w.noteShrinkage(w.buckets[name], b.Objects)
	b.Name, b.Run, b.At, b.Time, b.Settings = name, w.run.Number, snapshot.At, from.time(), settings
	w.buckets[name], w.catalogs[name], w.updated[w.folderOf(name)] = b, c, true
	w.reportCopied(b)
	return nil
}
