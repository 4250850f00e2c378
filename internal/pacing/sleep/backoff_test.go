package sleep

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	limited, unlimited := Backoff{First: 3, Max: 20}, Backoff{First: 3}
	for _, c := range []struct {
		backoff Backoff
		n       int
		want    time.Duration
	}{
		{limited, -1, 3},
		{limited, 0, 3},
		{limited, 1, 6},
		{limited, 2, 12},
		{limited, 3, 20},
		{limited, 62, 20},
		{limited, math.MaxInt, 20},
		{unlimited, 10, 3072},
		{unlimited, 62, math.MaxInt64},
		{Backoff{First: 30, Max: 20}, 0, 20},
		{Backoff{Jitter: true}, 5, 0},
	} {
		if got := c.backoff.Pause(c.n); got != c.want {
			t.Errorf("pause %d of %+v is %d, want %d", c.n, c.backoff, got, c.want)
		}
	}
}

func TestJitterStaysInTheUpperHalf(t *testing.T) {
	seen := map[time.Duration]bool{}
	for range 1000 {
		seen[Backoff{First: 1, Max: 4, Jitter: true}.Pause(9)] = true
	}
	if len(seen) != 3 || !seen[2] || !seen[3] || !seen[4] {
		t.Errorf("the pauses are %v, want 2, 3 and 4", seen)
	}
}

func TestBackoffWaitsUntilItsContextIsDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		begun, n := time.Now(), 0
		for (Backoff{First: time.Second}).Wait(ctx, n) {
			n++
		}
		if n != 3 || time.Since(begun) != 10*time.Second {
			t.Errorf("%d whole pauses in %v, want 3 in 10s", n, time.Since(begun))
		}
	})
}
