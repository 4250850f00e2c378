// Package sleep pauses a goroutine until a time has passed or its context is done. Background loops
// use the result as their condition, so that they stop with their context. Retries use a [Backoff].
package sleep

import (
	"context"
	"time"
)

// For waits for d. It returns false if ctx is done.
func For(ctx context.Context, d time.Duration) bool { return OrWake(ctx, d, nil) }

// ToTick waits until the next multiple of period on the clock, which is at most period. It returns false if ctx is
// done. Periodic checks use it, so that an idle process wakes once for all of them. Requests that many machines send to
// one server must not, because they would all arrive at once.
func ToTick(ctx context.Context, period time.Duration) bool { return For(ctx, UntilTick(period)) }

// UntilTick returns how long ToTick would wait now.
func UntilTick(period time.Duration) time.Duration {
	if period <= 0 {
		return 0
	}
	return period - time.Duration(uint64(time.Now().UnixNano())%uint64(period))
}

// OrWake waits for d, or until wake delivers. It returns false if ctx is done.
func OrWake(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-wake:
	case <-timer.C:
	}
	return ctx.Err() == nil
}

// WithGrace returns a context that ends grace after ctx. So a request whose outcome must be known, or the release of a
// lock, has no time limit while its caller is alive, and still gets a short time after that was stopped.
func WithGrace(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	unlink := context.AfterFunc(ctx, func() {
		For(lasting, grace)
		cancel()
	})
	return lasting, func() {
		unlink()
		cancel()
	}
}
