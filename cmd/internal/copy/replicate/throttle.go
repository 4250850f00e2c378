package replicate

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/bwlimit"
)

// throttle applies Config.BytesPerSecond to the blocks of all buckets, one block at a time. If they all waited in the
// rate limiter, the bandwidth reserved for the unsent blocks of a failed batch would delay the next batch.
type throttle struct {
	limiter *bwlimit.Limiter
	turn    chan struct{}
}

func newThrottle(bytesPerSecond int64) throttle {
	return throttle{bwlimit.New(bytesPerSecond), make(chan struct{}, 1)}
}

// awaitBandwidth waits until the rate limit allows n more bytes. The wait never triggers the stall timeout, however low
// the limit.
func (b *bucket) awaitBandwidth(ctx context.Context, n int) error {
	if b.throttle.limiter == nil {
		return nil
	}
	passed := make(chan error)
	go func() { passed <- b.throttle.wait(ctx, n) }()
	for {
		select {
		case err := <-passed:
			return err
		case <-time.After(b.Stall / 2):
			b.progress()
		}
	}
}

func (t throttle) wait(ctx context.Context, n int) error {
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
		return t.limiter.Wait(ctx, n)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
