package sleep

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"time"
)

// Backoff is a series of pauses that double. It holds no state: the caller counts its attempts.
type Backoff struct {
	// First is the first pause.
	First time.Duration
	// Max is the longest pause. Leave it 0 only if the number of attempts is limited.
	Max time.Duration
	// Jitter shortens each pause by a random amount of up to half, so that callers do not retry in step.
	Jitter bool
}

// Pause returns pause number n of the series. The first has the number 0.
func (b Backoff) Pause(n int) time.Duration {
	pause := cmp.Or(b.Max, math.MaxInt64)
	if n = max(n, 0); b.First <= pause>>n {
		pause = b.First << n
	}
	if b.Jitter {
		pause -= rand.N(pause/2 + 1)
	}
	return pause
}

// Wait sleeps for pause number n. It returns false if ctx is done.
func (b Backoff) Wait(ctx context.Context, n int) bool { return For(ctx, b.Pause(n)) }
