package table

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/ashlar/ashlar/metaserver/state"
)

const (
	// maxDeadRows is how many deleted or overwritten rows a listing may skip before it triggers a compaction. Skipping
	// that many costs about a third as much as reading one page of the listing.
	maxDeadRows = 2000
	// maxSkippedRows is the same for the sum of all other scans, such as the leader's polls of its work queues. Skipping
	// that many costs about as much as a compaction. A lower limit would compact the rows that every commit overwrites
	// again and again.
	maxSkippedRows = 5_000_000
	// After a compaction, the next one waits pauseFactor times as long as it took, and at least leastPause.
	pauseFactor = 10
	leastPause  = 5 * time.Second
)

// deadRows compacts the key ranges in which scans have skipped many deleted or overwritten rows. Pebble keeps those
// until later writes cause a compaction, so on an idle cluster every listing and every poll would skip them again.
type deadRows struct {
	db     *pebble.DB
	health *health

	mu sync.Mutex
	// cancel is set during a compaction and the pause after it.
	cancel  context.CancelFunc
	stopped bool
	// skipped counts towards maxSkippedRows.
	skipped int
	running sync.WaitGroup
}

// noteScan triggers a compaction if a scan skipped too many deleted or overwritten rows. The iterator began at lower
// and must still be open.
func (d *deadRows) noteScan(it *pebble.Iterator, lower, upper []byte) {
	steps := it.Stats().ForwardStepCount
	live := steps[pebble.InterfaceCall]
	dead := steps[pebble.InternalIterCall] - live
	if dead <= max(maxDeadRows, live) {
		return
	}
	if it.Valid() {
		upper = it.Key()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cancel != nil || d.stopped || bytes.Compare(lower, upper) >= 0 {
		return
	}
	if !state.IsListed(lower) {
		// The scan that reaches the limit is most likely one of those that skip the most.
		d.skipped += dead
		if d.skipped < maxSkippedRows {
			return
		}
		d.skipped = 0
	}
	var ctx context.Context
	ctx, d.cancel = context.WithCancel(context.Background())
	lower, upper = bytes.Clone(lower), bytes.Clone(upper)
	d.running.Go(func() {
		begun := time.Now()
		d.compact(ctx, lower, upper)
		select {
		case <-time.After(max(leastPause, pauseFactor*time.Since(begun))):
		case <-ctx.Done():
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.cancel()
		d.cancel = nil
	})
}

func (d *deadRows) compact(ctx context.Context, lower, upper []byte) {
	defer func() {
		if r := recover(); r != nil { // as in commitBatch
			_ = d.health.recordFailure("compaction", fmt.Errorf("pebble: %v", r))
		}
	}()
	// Pebble reports a compaction that fails as a background error.
	_ = d.db.Compact(ctx, lower, upper, false)
}

// stop must be called before the database is closed.
func (d *deadRows) stop() {
	d.mu.Lock()
	if d.stopped = true; d.cancel != nil {
		d.cancel()
	}
	d.mu.Unlock()
	d.running.Wait()
}
