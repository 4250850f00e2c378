package pathcheck

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// maxAllowance bounds what WithTimeout adds for distance.
const maxAllowance = 7 * time.Second

// WithTimeout is like context.WithTimeout, for work that takes some round trips to these addresses. It adds that many
// round trips to the farthest one that accepts connections. It measures only in the last two seconds of the timeout, so
// work that ends sooner costs no connection.
func WithTimeout(ctx context.Context, timeout time.Duration, roundTrips int, addresses ...string) (context.Context, context.CancelFunc) {
	return withAllowance(ctx, timeout, func(ctx context.Context) time.Duration {
		return time.Duration(roundTrips) * measureFarthest(ctx, addresses)
	})
}

func withAllowance(ctx context.Context, timeout time.Duration, measure func(context.Context) time.Duration) (context.Context, context.CancelFunc) {
	inner, cancel := context.WithCancelCause(ctx)
	limited := &limitedContext{Context: inner, done: make(chan struct{})}
	due := time.Now().Add(timeout)
	go func() {
		defer close(limited.done)
		if sleep.For(inner, timeout-connectTimeout) {
			measuring, stop := context.WithDeadline(inner, due)
			allowance := min(measure(measuring), maxAllowance)
			stop()
			sleep.For(inner, time.Until(due)+allowance)
		}
		limited.err = inner.Err()
		if limited.err == nil {
			limited.err = context.DeadlineExceeded
			cancel(limited.err)
		}
	}()
	return limited, func() {
		cancel(nil)
		<-limited.done
	}
}

// limitedContext ends with context.DeadlineExceeded, like one whose deadline was known from the start.
type limitedContext struct {
	context.Context
	// err is valid once done is closed.
	done chan struct{}
	err  error
}

func (c *limitedContext) Done() <-chan struct{} { return c.done }

func (c *limitedContext) Err() error {
	select {
	case <-c.done:
		return c.err
	default:
		return nil
	}
}

func measureFarthest(ctx context.Context, addresses []string) time.Duration {
	roundTrips := make([]time.Duration, len(addresses))
	var measuring sync.WaitGroup
	for i, address := range addresses {
		measuring.Go(func() { roundTrips[i], _ = MeasureRoundTrip(ctx, address) })
	}
	measuring.Wait()
	return slices.Max(append(roundTrips, 0))
}
