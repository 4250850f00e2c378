package sleep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhatEndsASleep(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		cancelAfter, wakeAfter, want time.Duration
		goesOn                       bool
	}{
		"its time":    {never, never, time.Minute, true},
		"its context": {time.Second, never, time.Second, false},
		"a wake-up":   {never, time.Second, time.Second, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.cancelAfter)
			defer cancel()
			wake := make(chan struct{})
			defer time.AfterFunc(c.wakeAfter, func() { close(wake) }).Stop()
			begun := time.Now()
			if goesOn := OrWake(ctx, time.Minute, wake); goesOn != c.goesOn || time.Since(begun) != c.want {
				t.Errorf("%s: returned %v after %v, want %v after %v", name, goesOn, time.Since(begun), c.goesOn, c.want)
			}
		})
	}
}

// A loop of sleeps must end with its context, also if the timer is always due.
func TestACanceledContextWins(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 {
		if For(ctx, 0) {
			t.Fatal("goes on although the context has ended")
		}
	}
}

func TestTicksCoincide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now() // a whole second
		time.Sleep(30 * time.Millisecond)
		for _, c := range []struct{ period, want time.Duration }{
			{100 * time.Millisecond, 100 * time.Millisecond}, {time.Second, time.Second}, {time.Second, 2 * time.Second}, {0, 2 * time.Second},
		} {
			if !ToTick(t.Context(), c.period) || time.Since(begun) != c.want {
				t.Errorf("%+v: woke at %v", c, time.Since(begun))
			}
		}
	})
}
