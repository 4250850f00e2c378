package replicate

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestThrottle: each block takes longer than a stall, and a batch that was cancelled delays the next by one block only.
func TestThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bucket{replicator: &replicator{Config: Config{Stall: time.Minute}, throttle: newThrottle(1000)}}
		send := func(ctx context.Context, blocks int) error {
			return watchProgress(ctx, b.Stall, func(ctx context.Context, progress func()) error {
				b.progress = progress
				var running sync.WaitGroup
				for range blocks {
					running.Go(func() { _ = b.awaitBandwidth(ctx, 100_000) })
				}
				running.Wait()
				return ctx.Err()
			})
		}
		began := time.Now()
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if send(short, 100) == nil {
			t.Error("100 blocks have passed in a second")
		}
		if err := send(t.Context(), 3); err != nil || time.Since(began) != 400*time.Second {
			t.Errorf("ended after %s with %v", time.Since(began), err)
		}
	})
}
