// Package yield throttles background work in favour of users' requests.
//
// A server counts each user request in its [Gate]. While there are many, background work runs with limited concurrency
// and pauses between steps. Otherwise it runs at full speed. A thin link cannot carry many requests, so there a single
// one is enough (link.go).
//
// Invariants, by name:
//   - No starvation: no wait and no pause is longer than MaxWait, or than MaxLinkPause on a thin link.
//   - Clocks only throttle: time decides when work is done, never whether.
package yield

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// BusyRequests is how many requests within a second make a server busy. Fewer, such as those of a health check,
	// must not slow a repair down.
	BusyRequests = 10
	// staysBusy is how long a server is considered busy after its request rate has reached BusyRequests.
	staysBusy = 2 * time.Second
	// MaxWait bounds each wait for a slot, and each pause.
	MaxWait = time.Second
	// RestShare is how long deferrable work pauses on a busy server, as a multiple of the time that it has worked.
	RestShare = 3
	// leastStep is how long a Writer works before it pauses. Timers are too coarse for less.
	leastStep = 2 * time.Millisecond
)

// Gate knows whether users keep a server busy. It is safe for concurrent use. A nil Gate is never busy. It counts
// requests instead of aiming at a latency: a wrong target would stop repair, or never slow it.
type Gate struct {
	turns chan struct{}

	mu sync.Mutex
	// requests counts the user requests in the window that began at since.
	requests         int
	since, busyUntil time.Time
	isOff            bool
	// linkFreeUntil is when transfers may begin again.
	linkFreeUntil time.Time
	// waited is the total time that work has waited for slots and for the link.
	waited time.Duration
}

// NewGate returns a gate with this many slots for concurrent background work while the server is busy.
func NewGate(turns int) *Gate { return &Gate{turns: make(chan struct{}, turns)} }

// NoteRequest counts a request of a user.
func (g *Gate) NoteRequest() {
	if g == nil {
		return
	}
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	if now.Sub(g.since) >= time.Second {
		g.since, g.requests = now, 0
	}
	if g.requests++; g.requests >= BusyRequests {
		g.busyUntil = now.Add(staysBusy)
	}
}

// SetOff disables or re-enables throttling.
func (g *Gate) SetOff(off bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isOff = off
}

// Waited returns the sum of all waits for a slot and for the link.
func (g *Gate) Waited() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.waited
}

func (g *Gate) noteWait(since time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waited += time.Since(since)
}

// IsBusy reports whether users have sent many requests recently.
func (g *Gate) IsBusy() bool {
	if g == nil {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.isOff && time.Now().Before(g.busyUntil)
}

// HasRequestSince reports whether a user has sent a request after t, to within a second.
func (g *Gate) HasRequestSince(t time.Time) bool {
	if g == nil {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.since.After(t)
}

// Enter waits for a slot if the server is busy, but not beyond MaxWait or the end of ctx. The caller then does one step
// of work, and calls leave. The slot stays taken for as long again, so users have the disk to themselves half of the
// time.
func (g *Gate) Enter(ctx context.Context) (leave func()) {
	if !g.IsBusy() {
		return func() {}
	}
	defer g.noteWait(time.Now())
	ctx, cancel := context.WithTimeout(ctx, MaxWait)
	defer cancel()
	select {
	case g.turns <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	begun := time.Now()
	return func() { time.AfterFunc(min(time.Since(begun), MaxWait), func() { <-g.turns }) }
}

// Writer returns a writer to w that pauses while the server is busy. All time between two pauses counts as work, so it
// also throttles the producer of the bytes.
func (g *Gate) Writer(ctx context.Context, w io.Writer) io.Writer {
	return &writer{gate: g, ctx: ctx, to: w, since: time.Now()}
}

type writer struct {
	gate  *Gate
	ctx   context.Context
	to    io.Writer
	since time.Time
}

// Write implements io.Writer.
func (w *writer) Write(p []byte) (int, error) {
	if worked := time.Since(w.since); worked >= leastStep {
		if w.gate.IsBusy() {
			sleep.For(w.ctx, min(RestShare*worked, MaxWait))
		}
		w.since = time.Now()
	}
	return w.to.Write(p)
}
