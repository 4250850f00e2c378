package inflight

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// TestFlow: transfers above the limit wait in order, quick transfers raise the limit, and
// several slow ones at the same time halve it only once.
func TestFlow(t *testing.T) {
	w := NewFlow(time.Minute, 3<<20, 0)
	ctx, cancel := context.WithCancel(t.Context())
	for range 3 {
		w.Acquire(ctx, 1<<20)
	}
	cancel()
	if w.Acquire(ctx, 1) {
		t.Fatal("one too many got in")
	}
	entered := make(chan bool)
	go func() { entered <- w.Acquire(t.Context(), 1<<20) }()
	w.Release(1<<20, time.Now(), true)
	if !<-entered || w.gate.Limit() != 5<<20 || w.gate.Held() != 3<<20 {
		t.Fatalf("after a quick one: limit %d, held %d", w.gate.Limit(), w.gate.Held())
	}
	long := time.Now().Add(-time.Hour)
	for range 3 {
		w.Release(1<<20, long, false)
	}
	if w.gate.Limit() != 3<<19 || w.gate.Held() != 0 {
		t.Fatalf("after three slow ones: limit %d, held %d", w.gate.Limit(), w.gate.Held())
	}
}

// TestFlowOfLargeBlocks: blocks above the initial limit come to overlap on a link with 2 MiB/s for each connection.
func TestFlowOfLargeBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, size, each = 40, protocol.NewClusterBlockSize, 2 * time.Second
		w, start := NewFlow(10*time.Second, 3<<20, 512<<10), time.Now()
		var all sync.WaitGroup
		for range count {
			all.Go(func() {
				w.Acquire(t.Context(), size)
				defer w.Release(size, time.Now(), true)
				<-time.After(each)
			})
		}
		if all.Wait(); time.Since(start) > count*each/3 {
			t.Errorf("%d transfers of %v each took %v", count, each, time.Since(start))
		}
	})
}
