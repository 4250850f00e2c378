package export

import (
	"context"
	"errors"
	"regexp"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/export/lastrun"
	"github.com/ashlar/ashlar/internal/retry"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// releaseTimeout bounds the deletion of the snapshot after a run was canceled.
const releaseTimeout = 10 * time.Second

var snapshotPattern = regexp.MustCompile(`^export-([0-9a-f]{8})-([0-9a-f]{8})$`)

// IsSnapshotName reports whether name has the form of an export's temporary snapshot.
func IsSnapshotName(name string) bool { return snapshotPattern.MatchString(name) }

// snapshotName identifies the export and its location. So a later run recognizes the snapshot of a killed one after the
// disk has moved to another machine, and also after another disk has taken its place.
func (w *writer) snapshotName() string {
	return "export-" + w.ID()[:8] + "-" + checksum([]byte(lastrun.Label(w.Target.Name())))[:8]
}

// removeStaleSnapshots deletes the snapshots of killed runs from all buckets, so the target must be locked.
func (w *writer) removeStaleSnapshots(ctx context.Context) error {
	own := snapshotPattern.FindStringSubmatch(w.snapshotName())
	for b, err := range w.Client.ListBuckets(ctx) {
		if err != nil {
			return err
		} else if isInternal(b.Name) || b.Shows != (client.SnapshotRef{}) {
			continue
		}
		past, err := w.Client.Past(ctx, b.Name)
		if kind := protocol.KindOf(err); kind == protocol.Unavailable || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		} else if err != nil {
			w.warnf(b.Name, "cannot look for snapshots of killed runs: %v", err)
		}
		for _, s := range past.Snapshots {
			switch ids := snapshotPattern.FindStringSubmatch(s.Name); {
			case ids == nil:
			case ids[1] == own[1] || ids[2] == own[2]:
				w.releaseSnapshot(ctx, b.Name, s.Name)
			default:
				w.warnf(b.Name,
					"snapshot %s seems to belong to an export to another target; unless that is running, delete it with `ashlar snapshot rm`", s.Name)
			}
		}
	}
	return nil
}

func (w *writer) warnOfUserSnapshots(ctx context.Context, bucket string) error {
	past, err := w.Client.Past(ctx, bucket)
	count := 0
	for _, s := range past.Snapshots {
		if !IsSnapshotName(s.Name) {
			count++
		}
	}
	if count > 0 {
		w.warnf(bucket, "the bucket has %s, and snapshots are not exported", text.Count(count, "snapshot"))
	}
	return err
}

func (w *writer) releaseSnapshot(ctx context.Context, bucket, name string) {
	ctx, cancel := retry.ForCleanup(ctx, releaseTimeout)
	defer cancel()
	if _, err := w.Client.DeleteSnapshot(ctx, bucket, name); err != nil && !errors.Is(err, client.ErrNotFound) {
		w.warnf(bucket, "snapshot %s takes space until the next run, or `ashlar snapshot rm`, deletes it: %v", name, err)
	}
}
