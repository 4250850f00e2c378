// Package lastcopies tells copies that clients are still writing from copies that are missing.
//
// A write succeeds with its quorum, and its last copies follow a moment later. So while clients write, a healthy
// cluster always has some under-replicated blocks, but never the same ones for long.
//
// Invariant: [Waiter.Await] succeeds only after each block that was under-replicated at its start has ceased to be.
// Time only decides when it gives up.
package lastcopies

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxBlocks is the number of under-replicated blocks that writes cannot explain.
	maxBlocks = 1000
	pause     = 50 * time.Millisecond
	// classRedundancy is the class of work that has one row for each under-replicated block. Imports point down, so a test of
	// package findings compares it with state.ClassRedundancy.
	classRedundancy = 1
)

// List returns the schedule of background work.
type List func(context.Context, *pb.WorkListRequest) (*pb.WorkListAnswer, error)

// Waiter waits for copies. Its zero value is ready, and it is safe for concurrent use.
type Waiter struct {
	// overdue has the hashes for which the last wait was in vain. A lasting problem thus delays only one call.
	overdue atomic.Pointer[map[string]bool]
}

// Await reports whether running writes explain the blocks at risk in status: whether those that lack copies now get
// them within timeout. It does not wait if the leader knows of another cause.
func (w *Waiter) Await(ctx context.Context, status *pb.ClusterStatus, list List, timeout time.Duration) (bool, error) {
	if !status.GetAtRiskIsListed() {
		return false, nil
	}
	var awaited map[string]bool
	for begun := time.Now(); ; {
		work, err := list(ctx, &pb.WorkListRequest{Class: classRedundancy, Limit: maxBlocks})
		if err != nil || work.GetMore() {
			return false, err
		}
		lacking, overdue := map[string]bool{}, w.overdue.Load()
		for _, row := range work.GetRows() {
			hash := string(row.GetHash())
			if overdue != nil && (*overdue)[hash] {
				return false, nil
			}
			lacking[hash] = true
		}
		if awaited == nil {
			awaited = lacking
		}
		maps.DeleteFunc(awaited, func(hash string, _ bool) bool { return !lacking[hash] })
		switch {
		case len(awaited) == 0:
			return true, nil
		case time.Since(begun) >= timeout:
			w.overdue.Store(&awaited)
			return false, nil
		case !sleep.For(ctx, pause):
			return false, context.Cause(ctx)
		}
	}
}
