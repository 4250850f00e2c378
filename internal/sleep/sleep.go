// Package sleep pauses a goroutine until a time has passed or its context is done. Background loops
// use the result as their condition, so that they stop with their context. Retries use a [Backoff].
package sleep

import (
	"context"
	"time"
)

// For waits for d. It returns false if ctx is done.
func For(ctx context.Context, d time.Duration) bool { return OrWake(ctx, d, nil) }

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
