package export

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/lastrun"
	"github.com/ashlar/ashlar/internal/backup/exportaccess"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// releaseTimeout bounds the deletion of the snapshot after a run was canceled.
const releaseTimeout = 10 * time.Second

// policyExemption is the client.Delegate that marks the requests of an export.
type policyExemption []byte

// Delegation returns the mark.
func (e policyExemption) Delegation() []byte { return e }

// RenewTicket always fails.
func (policyExemption) RenewTicket(context.Context) error {
	return errors.New("an export has no ticket to renew")
}

// exemptFromPolicies returns a context in which no bucket policy stops an operator's run.
func (w *writer) exemptFromPolicies(ctx context.Context) context.Context {
	return client.ForDelegate(ctx, policyExemption(exportaccess.Mark(w.snapshotName())))
}

// allowsLiveRead reports whether a bucket should be read without the snapshot that the cluster has refused. Unless
// an operator runs the export, a policy can deny the snapshot, or the deletion of the previous one.
func allowsLiveRead(refusal error) bool {
	kind := protocol.KindOf(refusal)
	return refusesWrites(refusal) || kind == protocol.LimitExceeded || kind == protocol.Unauthorized || kind == protocol.PreconditionFailed
}

// snapshotName identifies the export and its location. So a later run recognizes the snapshot of a killed one after the
// disk has moved to another machine, and also after another disk has taken its place.
func (w *writer) snapshotName() string {
	return "export-" + w.ID()[:8] + "-" + checksum([]byte(lastrun.Label(w.Target.Name())))[:8]
}

// removeStaleSnapshots deletes the snapshots of killed runs from all buckets, so the target must be locked.
func (w *writer) removeStaleSnapshots(ctx context.Context) error {
	own := strings.Split(w.snapshotName(), "-")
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
			switch ids := strings.Split(s.Name, "-"); {
			case !exportaccess.IsSnapshotName(s.Name):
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

// takeSnapshot replaces a snapshot whose creation had an unknown outcome. That one is as old as the outage.
func (w *writer) takeSnapshot(ctx context.Context, bucket string) (snapshot client.Snapshot, err error) {
	err = outage.ForCluster(w.Client).DoWrite(ctx, func() (err error) {
		snapshot, err = w.Client.CreateSnapshot(ctx, bucket, w.snapshotName())
		return err
	}, func() (bool, error) {
		w.releaseSnapshot(ctx, bucket, w.snapshotName())
		return false, nil
	})
	return snapshot, err
}

func (w *writer) warnOfUserSnapshots(ctx context.Context, bucket string) error {
	past, err := w.Client.Past(ctx, bucket)
	count := 0
	for _, s := range past.Snapshots {
		if !exportaccess.IsSnapshotName(s.Name) {
			count++
		}
	}
	if count > 0 {
		w.warnf(bucket, "the bucket has %s, and snapshots are not exported", text.Count(count, "snapshot"))
	}
	return err
}

func (w *writer) releaseSnapshot(ctx context.Context, bucket, name string) {
	ctx, cancel := sleep.WithGrace(ctx, releaseTimeout)
	defer cancel()
	_, err := outage.Idempotent(ctx, w.Client, func() (client.Snapshot, error) {
		return w.Client.DeleteSnapshot(ctx, bucket, name)
	})
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		w.warnf(bucket, "snapshot %s takes space until the next run, or `ashlar snapshot rm`, deletes it: %v", name, err)
	}
}
