package export

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	snapshotPrefix = "export-"
	snapshotDigits = 8
	// releaseTimeout bounds the deletion of the snapshot after a run was canceled.
	releaseTimeout = 10 * time.Second
)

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
		if b.Name != protocol.GatewayBucket && b.Name != protocol.BackupBucket {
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

func (w *writer) exportBuckets(ctx context.Context, live []string) error {
	previous, err := w.loadPrevious(ctx)
	if err != nil {
		return err
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append(previous, live...)))) {
		if len(w.Config.Buckets) > 0 && !slices.Contains(w.Config.Buckets, name) {
			w.skipBucket(ctx, name)
			continue
		}
		err := w.updateBucket(ctx, name)
		if _, onlyBucket := errors.AsType[bucketError](err); onlyBucket && ctx.Err() == nil {
			if _, down := w.Client.Status(ctx); down != nil { // Every further bucket would wait for a timeout.
				return down
			}
			w.run.Problems++
			w.problemf(name, "the bucket is not exported: %v", err)
		} else if err != nil {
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

func (w *writer) skipBucket(ctx context.Context, name string) {
	if b, exported := w.buckets[name]; b.Incomplete > 0 {
		w.problemf(name, "the bucket was not chosen, and its copy of run %d lacks %s; export it again", b.Run, text.Count(b.Incomplete, "version"))
	} else if exported {
		w.warnf(name, "the bucket was not chosen, so the export keeps its copy of run %d, from %s", b.Run, b.Time.Format(time.RFC3339))
	}
	if _, err := w.Client.Snapshot(ctx, name, w.snapshotName()); err == nil { // of a killed run
		w.releaseSnapshot(ctx, name)
	}
}

func (w *writer) updateBucket(ctx context.Context, name string) error {
	w.count(func(p *Progress) { *p = Progress{Bucket: name} })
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
	return w.copyBucket(ctx, name)
}

// dropBucket ends all entries of a deleted bucket. Its catalog goes when the last run that has the bucket has expired.
func (w *writer) dropBucket(ctx context.Context, name string) error {
	_, c, err := w.exportBucket(ctx, name, nil)
	if err != nil {
		return err
	}
	if _, exported := w.buckets[name]; exported {
		w.warnf(name, "the bucket was deleted; run %d is the last that has it, and expires after --keep", w.manifest.Runs.last().Number)
	}
	delete(w.buckets, name)
	if w.catalogs[name], w.updated[w.folderOf(name)] = c, true; len(c.Pages)+len(c.Gaps) == 0 {
		delete(w.catalogs, name)
	}
	return nil
}

func (w *writer) copyBucket(ctx context.Context, name string) error {
	snapshot, err := w.takeSnapshot(ctx, name)
	if err == nil || ctx.Err() != nil {
		defer w.releaseSnapshot(ctx, name)
	}
	if err != nil {
		return bucketError{fmt.Errorf("cannot take a snapshot: %w", err)}
	}
	from := &source{client: w.Client, bucket: name, snapshot: snapshot}
	settings, clusterEncrypts, err := from.readSettings(ctx)
	if err != nil {
		return bucketError{err}
	}
	if err := w.checkClearText(clusterEncrypts); err != nil {
		return err
	}
	b, c, err := w.exportBucket(ctx, name, from)
	if err != nil {
		return err
	}
	b.Name, b.Run, b.At, b.Time, b.Settings = name, w.run.Number, snapshot.At, from.time(), settings
	w.buckets[name], w.catalogs[name], w.updated[w.folderOf(name)] = b, c, true
	w.count(func(p *Progress) { p.Versions, p.Bytes, p.Done = b.Versions, b.Bytes, true })
	return nil
}

// snapshotName is the same in all runs of an export, so that each finds the snapshot of a killed one.
func (w *writer) snapshotName() string { return snapshotPrefix + w.ID()[:snapshotDigits] }

// IsSnapshotName reports whether name has the form of an export's temporary snapshot.
func IsSnapshotName(name string) bool {
	id, found := strings.CutPrefix(name, snapshotPrefix)
	return found && len(id) == snapshotDigits && strings.Trim(id, "0123456789abcdef") == ""
}

func (w *writer) takeSnapshot(ctx context.Context, bucket string) (client.Snapshot, error) {
	past, err := w.Client.Past(ctx, bucket)
	if err != nil {
		return client.Snapshot{}, err
	}
	others := 0
	for _, s := range past.Snapshots {
		switch {
		case s.Name == w.snapshotName():
			if _, err := w.Client.DeleteSnapshot(ctx, bucket, s.Name); err != nil {
				return client.Snapshot{}, err
			}
		case IsSnapshotName(s.Name):
			w.warnf(bucket, "snapshot %s seems to belong to an export to another target; unless that is running, delete it with `ashlar snapshot rm`", s.Name)
		default:
			others++
		}
	}
	if others > 0 {
		w.warnf(bucket, "the bucket has %s, and snapshots are not exported", text.Count(others, "snapshot"))
	}
	return w.Client.CreateSnapshot(ctx, bucket, w.snapshotName())
}

func (w *writer) releaseSnapshot(ctx context.Context, bucket string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if _, err := w.Client.DeleteSnapshot(ctx, bucket, w.snapshotName()); err != nil && !errors.Is(err, client.ErrNotFound) {
		w.warnf(bucket, "snapshot %s takes space until the next run, or `ashlar snapshot rm`, deletes it: %v", w.snapshotName(), err)
	}
}
