package api

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestFeedWaitersAreBounded(t *testing.T) {
	var a API
	a.feedWaiters.Store(maxFeedWaiters)
	_, err := a.awaitEvent(t.Context(), &pb.FeedRequest{Bucket: "docs", WaitMs: 1}, protocol.Version{})
	if left := a.feedWaiters.Load(); protocol.KindOf(err) != protocol.Busy || left != maxFeedWaiters {
		t.Errorf("%d waiters are counted: %v", left, err)
	}
}

// feedLog is a state whose only commit comes when committed is closed.
type feedLog struct {
	Log
	table     *table.Memory
	committed chan struct{}
	reads     atomic.Int64
}

func (l *feedLog) View(ctx context.Context, level pb.Level, _ protocol.Version) (state.View, error) {
	if level == pb.Level_LEVEL_STALE {
		l.reads.Add(1)
		return l.table.View(), nil
	}
	select {
	case <-l.committed:
		return l.table.View(), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestFeedRequestWaitsForCommit(t *testing.T) {
	const early = 123 * time.Millisecond
	for name, tc := range map[string]struct {
		happens func(*API, *feedLog)
		took    time.Duration
		reads   int64
		more    bool
		kind    protocol.Kind
	}{
		"nothing":    {func(*API, *feedLog) {}, protocol.MaxFeedWaitMs * time.Millisecond, 0, false, 0},
		"a commit":   {func(_ *API, l *feedLog) { close(l.committed) }, early, 1, true, 0},
		"a shutdown": {func(a *API, _ *feedLog) { a.EndWaits() }, early, 0, false, protocol.Unavailable},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := &feedLog{table: table.NewMemory(), committed: make(chan struct{})}
			a := &API{cfg: Config{Log: log}}
			a.waits, a.endWaits = context.WithCancel(t.Context())
			time.AfterFunc(early, func() { tc.happens(a, log) })
			begun := time.Now()
			more, err := a.awaitEvent(t.Context(), &pb.FeedRequest{Bucket: "docs", WaitMs: 60_000}, protocol.Version{})
			if time.Since(begun) != tc.took || log.reads.Load() != tc.reads || more != tc.more || protocol.KindOf(err) != tc.kind {
				t.Errorf("%s: more is %t after %v and %d reads: %v", name, more, time.Since(begun), log.reads.Load(), err)
			}
		})
	}
}
