// Package wait lets a test wait for a state. Only tests may import it.
//
// A test never sleeps for a fixed time: on a fast machine that wastes time, and on a busy one it is too short.
package wait

import (
	"context"
	"testing"
	"time"
)

const (
	// Limit is how long a test waits for a state. It is much longer than any state takes, also on a busy machine.
	Limit = 2 * time.Minute
	// The pause between two cheap checks grows from shortestPause to usualPause.
	shortestPause = time.Millisecond
	usualPause    = 20 * time.Millisecond
	// scenarioPause is the shortest pause of Within.
	scenarioPause = 100 * time.Millisecond
	// A costly check, such as one that starts a command, is followed by a pause of pauseFactor times its duration, up to
	// longestPause. Otherwise the wait would take the CPU from the servers that it waits for.
	pauseFactor  = 10
	longestPause = time.Second
)

// Until waits until reached returns true. After Limit it fails the test, and names what did not happen.
func Until(t testing.TB, what string, reached func() bool) {
	t.Helper()
	if !For(reached) {
		t.Fatalf("did not happen within %v: %s", Limit, what)
	}
}

// Within is Until for scenarios with real processes. ctx limits the wait instead of Limit.
func Within(t testing.TB, ctx context.Context, what string, reached func() bool) {
	t.Helper()
	if !poll(ctx, scenarioPause, reached) {
		t.Fatalf("gave up waiting for %s: %v", what, ctx.Err())
	}
}

// For waits until reached returns true. It returns false if that did not happen within Limit.
func For(reached func() bool) bool {
	ctx, cancel := context.WithTimeout(context.Background(), Limit)
	defer cancel()
	return poll(ctx, shortestPause, reached)
}

func poll(ctx context.Context, pause time.Duration, reached func() bool) bool {
	var previous time.Duration
	for {
		begun := time.Now()
		if reached() {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
		// A single slow check may only mean that the machine stood still.
		took := time.Since(begun)
		cost := min(took, previous)
		time.Sleep(max(pause, min(pauseFactor*cost, longestPause)))
		previous = took
		if pause < usualPause {
			pause = min(pause*5/4, usualPause)
		}
	}
}

// WithGrowingLimit is for a test in which a timeout must really expire, on sockets, where testing/synctest cannot help.
// It calls try with a short timeout. On a busy machine the timeout may expire too early, so after an error it retries
// with longer ones. The test fails if the longest gives an error too.
func WithGrowingLimit(t testing.TB, try func(limit time.Duration) error) {
	t.Helper()
	var err error
	for _, limit := range []time.Duration{50 * time.Millisecond, time.Second, 8 * time.Second} {
		if err = try(limit); err == nil {
			return
		}
		t.Logf("with a limit of %v: %v", limit, err)
	}
	t.Fatal(err)
}
