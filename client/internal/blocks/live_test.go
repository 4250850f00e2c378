package blocks

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/protocol"
)

// TestSlowPrepareHoldsNobodyUp: callers share the next request, but do not wait for the end of a slow one.
func TestSlowPrepareHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.hold = make(chan struct{})
		var callers sync.WaitGroup
		for i := range 4 {
			callers.Go(func() { w.fleet.IsLive(t.Context(), "bucket", protocol.HashOf([]byte{byte(i)})) })
			synctest.Wait()
		}
		time.Sleep(2 * liveQueryWait)
		w.mu.Lock()
		if len(w.prepared) != 2 || w.prepared[1] != 3 {
			t.Errorf("the requests have %v hashes, want 1 and 3", w.prepared)
		}
		w.mu.Unlock()
		close(w.hold)
		callers.Wait()
	})
}

// TestPrepareKeepsTheMarkOfAnS3Request: only with it may the nearest metaserver serve a request.
func TestPrepareKeepsTheMarkOfAnS3Request(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		for _, proof := range []*readproof.Proof{nil, {}} {
			w.fleet.Prepare(readproof.With(t.Context(), proof), "bucket", protocol.HashOf(nil))
			if w.preparedWithProof != (proof != nil) {
				t.Errorf("the caller has a proof (%t), and its batch has one (%t)", proof != nil, w.preparedWithProof)
			}
		}
	})
}
