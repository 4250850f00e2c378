package lastrun

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/backup/exportrecord"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxFailure and maxShrunk keep a record within the limit of user metadata.
	maxFailure, maxShrunk = 200, 3
	// failureTimeout bounds the recording of a failure, whose cause may be the cluster.
	failureTimeout = 10 * time.Second
)

// saveFailure keeps what the record says about the last complete run.
func saveFailure(ctx context.Context, c *client.Client, name string, r Run) error {
	if cause := context.Cause(ctx); cause != nil {
		r.Failure = cause
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), failureTimeout)
	defer cancel()
	e, _, err := load(ctx, c, name, r.Chosen)
	isMistyped := r.Started.IsZero() && e.GetRecordedUnixMs() == 0
	if err != nil || isMistyped || errors.Is(r.Failure, target.ErrLocked) && !target.IsURL(name) { // A file lock has a live holder.
		return err
	}
	e.Failure = strings.ReplaceAll(r.Failure.Error(), name, filepath.Base(name)) // A long path would crowd out the cause.
	if len(e.Failure) > maxFailure {
		e.Failure = e.Failure[:maxFailure] + "..."
	}
	e.Failure = strings.ToValidUTF8(e.Failure, "?")
	e.CompletedUnixMs = cmp.Or(e.CompletedUnixMs, e.RecordedUnixMs)
	if !r.Started.IsZero() && lastStart(e) == 0 { // The cluster has refused Begin.
		e.EarlierStartsUnixMs = []int64{r.Started.UnixMilli()}
	}
	updateIncidents(e, r, time.Now())
	return store(ctx, c, e)
}

// updateIncidents adds the damage and the shrunk buckets that a run has found. They outlast the next complete run,
// because nobody may have looked in between.
func updateIncidents(e *pb.LastExport, r Run, now time.Time) {
	if e.DamagedFiles > 0 && !exportrecord.IsRecent(e.DamagedUnixMs, now) {
		e.DamagedFiles, e.DamagedUnixMs = 0, 0
	}
	if r.DamagedFiles+r.LostFiles > 0 {
		e.DamagedFiles = max(e.DamagedFiles+r.DamagedFiles, r.LostFiles)
		e.DamagedUnixMs = cmp.Or(r.Started, now).UnixMilli()
	}
	e.Shrunk = slices.DeleteFunc(e.Shrunk, func(s *pb.ShrunkBucket) bool {
		return !exportrecord.IsRecent(s.NoticedUnixMs, now) || 2*r.Objects[s.Bucket] >= s.ObjectsBefore
	})
	for _, s := range r.Shrunk {
		if i := slices.IndexFunc(e.Shrunk, func(known *pb.ShrunkBucket) bool { return known.Bucket == s.Bucket }); i >= 0 {
			e.Shrunk[i].ObjectsAfter = s.ObjectsAfter
		} else {
			e.Shrunk = append(e.Shrunk, s)
		}
	}
	slices.SortStableFunc(e.Shrunk, func(a, b *pb.ShrunkBucket) int {
		return cmp.Compare(b.ObjectsBefore-b.ObjectsAfter, a.ObjectsBefore-a.ObjectsAfter)
	})
	e.Shrunk = e.Shrunk[:min(len(e.Shrunk), maxShrunk)]
}

// Dismiss removes the damage and the shrunk buckets from the records of a target, which is named as for Forget. The date
// of the damage stays, for FindDismissed, and so accepts the lost files that a run has reported. maxLost is an upper bound
// of their number, because a record counts them together with the repaired files.
func Dismiss(ctx context.Context, c *client.Client, name string) (label string, maxLost uint64, err error) {
	label, records, err := find(ctx, c, name)
	for _, e := range records {
		if e.Failure != "" { // No run completes while a loss is not accepted.
			maxLost = max(maxLost, e.DamagedFiles)
		}
		e.DamagedFiles, e.Shrunk = 0, nil
		e.CompletedUnixMs = cmp.Or(e.CompletedUnixMs, e.RecordedUnixMs)
		err = cmp.Or(err, store(ctx, c, e))
	}
	return label, maxLost, err
}

// FindDismissed returns the starts, in Unix milliseconds, of the runs to a target whose damage the operator has dismissed.
// They identify those runs, and must only be compared for equality.
func FindDismissed(ctx context.Context, c *client.Client, name string) (starts []int64, err error) {
	records, _, err := list(ctx, c, Label(name))
	for _, e := range records {
		if e.DamagedFiles == 0 && e.DamagedUnixMs != 0 {
			starts = append(starts, e.DamagedUnixMs)
		}
	}
	return starts, err
}
