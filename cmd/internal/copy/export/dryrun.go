package export

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Preview is what a run would do.
type Preview struct {
	DryRun bool `json:"dry_run"`
	// Buckets counts as sent what was written since a bucket's last copy. A run may find some of it in the target.
	Buckets []Progress `json:"buckets,omitempty"`
	// Keep is the period that the run would apply, or empty if no run can expire.
	Keep        string  `json:"keep,omitempty"`
	ExpiredRuns []int64 `json:"expired_runs"`
	KeptRuns    int     `json:"kept_runs"`
}

// DryRun makes the checks of Write or Prune, and changes neither the target nor the cluster. It assumes that the run
// would be complete, and that a shorter period is accepted.
func DryRun(ctx context.Context, cfg Config, pruneOnly bool) (Preview, error) {
	p := Preview{DryRun: true, ExpiredRuns: []int64{}}
	w, status, err := newWriter(ctx, cfg)
	if err != nil {
		return p, err
	}
	if pruneOnly {
		err = w.openChecked(ctx)
	} else {
		p.Buckets, err = w.previewBuckets(ctx, status)
	}
	if err != nil {
		return p, err
	}
	if w.choosePeriod(status, pruneOnly) != nil {
		w.keep = cfg.Keep
		w.warnf("", "--keep %s shortens this export's period, so the real run needs --accept-shorter-keep", text.Duration(w.keep))
	}
	next := w.manifest
	if !pruneOnly {
		next.Runs = append(slices.Clone(next.Runs), Run{Number: next.Runs.last().Number + 1, ElapsedMs: int64(status.GetElapsedMs())})
	}
	kept, err := w.unexpired(ctx, next, status)
	for _, run := range next.Runs {
		if !slices.ContainsFunc(kept, func(k Run) bool { return k.Number == run.Number && k.Expired == run.Expired }) {
			p.ExpiredRuns = append(p.ExpiredRuns, run.Number)
		}
	}
	if w.keep != forever {
		p.Keep = text.Duration(w.keep)
	}
	p.KeptRuns = len(kept)
	return p, err
}

func (w *writer) previewBuckets(ctx context.Context, status *pb.ClusterStatus) (buckets []Progress, err error) {
	live, isNew, err := w.checkRun(ctx, status)
	if isNew {
		w.Reader = newReader(w.Target, w.Keys)
	} else if err == nil {
		_, err = w.loadPrevious(ctx)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(w.buckets)) {
		if w.isChosen(name) && !slices.Contains(live, name) {
			w.warnf(name, "the cluster does not have this bucket, so it would expire with run %d", w.manifest.Runs.last().Number)
		}
	}
	for _, name := range slices.DeleteFunc(live, func(name string) bool { return !w.isChosen(name) }) {
		switch p, err := w.previewBucket(ctx, name); {
		case errors.Is(err, client.ErrUnauthorized):
			w.warnf(name, "a dry run is not exempt from the bucket's policy, and cannot count its objects: %v", err)
		case errors.Is(err, client.ErrIncomplete):
			w.warnf(name, "the real run would leave the bucket out, and be incomplete: %v", err)
		case err != nil:
			return nil, err
		case p.Done:
			buckets = append(buckets, p)
		}
	}
	return buckets, nil
}

// previewBucket does not set Done for a published snapshot.
func (w *writer) previewBucket(ctx context.Context, name string) (Progress, error) {
	if b, err := w.Client.Bucket(ctx, name); err != nil || b.Shows != (client.SnapshotRef{}) {
		return Progress{}, err
	}
	p := Progress{Bucket: name, Done: true}
	for v, err := range w.Client.ListVersions(ctx, name) {
		if err != nil {
			return p, err
		}
		p.Versions++
		p.Bytes += v.Size
		if !v.DeleteMarker && (w.compareAll || w.buckets[name].At.Less(v.Version)) {
			p.Sent++
			p.SentBytes += v.Size
		}
	}
	return p, nil
}
