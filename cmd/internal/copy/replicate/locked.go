package replicate

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A purge is a delete by version id. An object lock can expire later at the target than at the source, and the change
// feed reports a delete only once, so continuous replication retries the purges that a lock has blocked. The list need
// not be durable, because the next run compares both buckets.

const (
	// maxLockedPurges bounds, per bucket, the version deletes blocked by object lock that continuous replication
	// retries.
	maxLockedPurges = 100_000
	// purgesPerBatch bounds the version deletes retried in one batch, and so how long retries delay reading the change
	// feed.
	purgesPerBatch = 1000
	// The retry backoff begins at firstPurgePauses times Config.Pause, and doubles up to maxPurgeWait.
	firstPurgePauses = 60
	maxPurgeWait     = 24 * time.Hour
)

type versionName struct{ name, id string }

type lockedPurge struct {
	version
	refusals int
	due      time.Time
}

// lockedPurges are the version deletes that object lock has blocked at the target in the current replication pass.
type lockedPurges struct {
	waiting map[versionName]lockedPurge
	// isPartial means that some blocked deletes are not tracked in waiting, and are left to the next run.
	isPartial bool
}

// add schedules a retry of a blocked version delete, and reports whether this is the first time it was blocked.
func (l *lockedPurges) add(name string, v version, wait sleep.Backoff) (isFirst bool) {
	key := versionName{name, v.ID}
	before := l.waiting[key].refusals
	// Without the version's modification time, a retry could delete a newer object that also has the version id "null".
	if v.Modified.IsZero() || before == 0 && len(l.waiting) >= maxLockedPurges {
		l.isPartial = true
		return true
	}
	if l.waiting == nil {
		l.waiting = map[versionName]lockedPurge{}
	}
	l.waiting[key] = lockedPurge{v, before + 1, time.Now().Add(wait.Pause(before))}
	return before == 0
}

func (l *lockedPurges) describe() string {
	const text = "versions that the source has deleted stay, because they are locked here; the log names them"
	switch {
	case l.isPartial:
		return text + "; not all are retried, so restart replicate when their locks have ended"
	case len(l.waiting) > 0:
		return text
	}
	return ""
}

// postponePurge schedules a retry of a version delete that object lock has blocked. This is not recorded as a failure:
// the target lacks no data, and a lock is meant to keep a version even after the source deletes it.
func (b *bucket) postponePurge(ctx context.Context, name string, v version) error {
	if err := b.storeOwedPurges(ctx); err != nil {
		return err
	}
	var isFirst bool
	b.changeRemarks(func(r *remarks) {
		isFirst = r.locked.add(name, v, sleep.Backoff{First: firstPurgePauses * b.Pause, Max: maxPurgeWait})
	})
	if isFirst {
		b.log.Info("a version that the source has deleted stays, because it is locked", "name", name, "version_id", v.ID)
	}
	return nil
}

// storeOwedPurges durably records that version deletes are outstanding, so that the next run compares both buckets. It
// must succeed before a replication cursor advances past the blocked delete.
func (b *bucket) storeOwedPurges(ctx context.Context) error {
	b.storing.Lock()
	defer b.storing.Unlock()
	if !b.head.GetPurges() {
		return nil
	}
	b.head.Purges = false
	err := b.storeLocked(ctx)
	if err != nil {
		b.head.Purges, b.owned = true, false
	}
	return err
}

// dropPurgesOfOtherPass discards the pending version deletes if another run has begun a new replication pass. The
// source of that pass may have lost data that now only this replica has.
func (b *bucket) dropPurgesOfOtherPass(stored *pb.Replica) {
	if b.cursors != nil && (stored.GetPass() != b.head.GetPass() || !proto.Equal(stored.GetBegan(), b.head.GetBegan())) {
		b.changeRemarks(func(r *remarks) { r.locked = lockedPurges{isPartial: r.locked.describe() != ""} })
	}
}

// retryPurges retries one batch of version deletes that object lock had blocked. done means that no retry was due.
func (b *bucket) retryPurges(ctx context.Context) (done bool, err error) {
	now := time.Now()
	steps := b.listDuePurges(now)
	if len(steps) == 0 {
		return true, nil
	}
	work := slices.Clone(steps)
	for _, s := range steps { // The version may have hidden the source's current one.
		work = append(work, step{kind: stepFollow, name: s.name, version: s.version, isRetry: true})
	}
	if err := b.runSteps(ctx, work); err != nil {
		return false, err
	}
	b.changeRemarks(func(r *remarks) {
		for _, s := range steps {
			// A purge that was blocked again has a later due time, and stays.
			if key := (versionName{s.name, s.ID}); r.locked.waiting[key].due.Before(now) {
				delete(r.locked.waiting, key)
			}
		}
	})
	return false, b.checkpoint(ctx)
}

// listDuePurges returns the version deletes that are due for a retry, oldest first, the order that a full comparison
// uses.
func (b *bucket) listDuePurges(now time.Time) (steps []step) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key, p := range b.remarks.locked.waiting {
		if p.due.Before(now) {
			steps = append(steps, step{kind: stepRetryPurge, name: key.name, version: p.version})
		}
	}
	slices.SortFunc(steps, func(x, y step) int { return x.Modified.Compare(y.Modified) })
	return steps[:min(len(steps), purgesPerBatch)]
}
