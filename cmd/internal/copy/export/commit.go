package export

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A checkpoint commits the buckets that a run has copied so far. It rewrites the manifest, which grows with the number
// of buckets, so a run of many small buckets makes only maxCheckpoints, and one more per maxUncommitted.
const (
	maxCheckpoints = 32
	maxUncommitted = time.Minute
)

// checkpoint commits the run as unfinished, if that is due. remaining has the buckets that it has yet to copy, out of total.
func (w *writer) checkpoint(ctx context.Context, atStart *pb.ClusterStatus, remaining []string, total int) error {
	isDue := len(w.uncommitted)*maxCheckpoints >= total || time.Since(w.checkpointed) >= maxUncommitted
	if len(w.uncommitted) == 0 || !isDue || w.lastRunDamaged {
		return nil
	}
	next, _, err := w.describeRun(ctx, atStart, remaining)
	if err != nil {
		return err
	}
	previous := w.manifest
	err = w.commit(ctx, next)
	w.manifest = previous // The remaining buckets are compared with the runs before this one.
	if err != nil {
		return err
	}
	w.reportCommitted()
	return w.fillReserve(ctx)
}

// commitRun ends the run, and expires earlier ones.
func (w *writer) commitRun(ctx context.Context, atStart *pb.ClusterStatus) error {
	err := w.withReserve(ctx, func(ctx context.Context) error {
		next, status, err := w.describeRun(ctx, atStart, nil)
		if err != nil {
			return err
		}
		return w.commitUnexpired(ctx, next, status)
	})
	if err != nil {
		return err
	}
	w.reportCommitted()
	for _, b := range w.buckets {
		w.result.Buckets++
		w.result.Versions += b.Versions
		w.result.Bytes += b.Bytes
	}
	return nil
}

// describeRun stores the files of this run, and returns a manifest that has it.
func (w *writer) describeRun(ctx context.Context, atStart *pb.ClusterStatus, remaining []string) (next manifest, status *pb.ClusterStatus, err error) {
	if !w.triedIdentities {
		if err := w.exportIdentities(ctx); err != nil {
			return next, nil, err
		}
		w.triedIdentities = true
	}
	run := w.run
	for _, name := range slices.Backward(remaining) {
		run.Unreached = name
		if _, hasCopy := w.buckets[name]; !hasCopy {
			run.Problems++
		}
	}
	var lines bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(w.buckets)) {
		if err := appendLine(&lines, w.buckets[name]); err != nil {
			return next, nil, err
		}
		run.Problems += w.buckets[name].Incomplete
	}
	if run.Buckets, err = w.putRunFile(ctx, lines.Bytes()); err != nil {
		return next, nil, err
	}
	if status, err = w.Client.Status(ctx); err != nil {
		return next, nil, err
	}
	run.Finished, run.ElapsedMs = time.Now().UTC(), int64(status.GetElapsedMs())
	run.LogVersion, run.EncryptionRequired = pbversion.From(status.GetVersion()), status.GetEncryptionRequired()
	if isRolledBack(pbversion.From(atStart.GetVersion()), run.LogVersion) {
		return next, nil, protocol.Errorf(protocol.Changed, "the cluster was restored or rolled back during the export; run the export again")
	}
	next = w.manifest
	next.Catalogs, next.Runs = w.catalogs, append(slices.Clone(next.Runs), run)
	return next, status, nil
}

func (w *writer) commitUnexpired(ctx context.Context, next manifest, status *pb.ClusterStatus) (err error) {
	if w.keep != forever {
		w.result.Keep = text.Duration(w.keep)
	}
	if next.Runs, err = w.unexpired(ctx, next, status); err != nil {
		return err
	}
	return w.commit(ctx, next)
}

// expireRuns deletes the expired runs without adding one. It works on a full target.
func (w *writer) expireRuns(ctx context.Context, status *pb.ClusterStatus) error {
	commit := func(ctx context.Context) error { return w.commitUnexpired(ctx, w.manifest, status) }
	err := w.withReserve(ctx, commit)
	lacksReserve := errors.Is(err, target.ErrFull)
	if lacksReserve {
		if err = w.removeRunCopies(ctx); err == nil {
			err = commit(ctx)
		}
	}
	if err == nil {
		err = w.prune(ctx)
	}
	if lacksReserve {
		err = errors.Join(err, ignoreFull(w.restoreRunCopies(ctx)))
	}
	if err != nil {
		return err
	}
	return ignoreFull(w.fillReserve(ctx))
}

// reportCopied ends the progress of a bucket. Files are reported as sent only when they can be restored.
func (w *writer) reportCopied(b Bucket) {
	done := w.progress
	done.Versions, done.Bytes, done.Done = b.Versions, b.Bytes, true
	if done.Sent > 0 || len(w.uncommitted) > 0 {
		w.uncommitted = append(w.uncommitted, done)
	} else {
		w.count(func(p *Progress) { *p = done })
	}
}

func (w *writer) reportCommitted() {
	for _, done := range w.uncommitted {
		w.count(func(p *Progress) { *p = done })
	}
	w.uncommitted, w.checkpointed = nil, time.Now()
}
