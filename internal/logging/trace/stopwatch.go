package trace

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Slow is the time above which a request is logged as slow.
const Slow = time.Second

// Phase is something that a request waits for.
type Phase int

// The phases.
const (
	// Client is the time in which a body is received from the client, or sent to it.
	Client Phase = iota
	// Queue is the wait for memory in a server.
	Queue
	// Metaservers and Blockservers are the time of requests to them.
	Metaservers
	Blockservers
	// Raft is the time until a command is applied, or until a quorum has confirmed a read.
	Raft
	// Disk is the time in which a blockserver reads, verifies or writes a block.
	Disk
	// RateLimit is the wait for a client's rate limit.
	RateLimit
	phases
)

var phaseNames = [phases]string{"client", "queue", "metaservers", "blockservers", "raft", "disk", "rate_limit"}

// Stopwatch measures for how long a request is in each phase. Parallel work in one phase counts once, but different
// phases may overlap. The zero Stopwatch is ready, and safe for concurrent use. A nil one measures nothing.
type Stopwatch struct {
	mu sync.Mutex
	// open counts the running spans of each phase. While a phase has any, add time.Since(origin) to its entry in spent
	// to get the elapsed time.
	open  [phases]int32
	spent [phases]time.Duration
}

// origin lets a Stopwatch read only the monotonic clock.
var origin = time.Now()

// StopwatchKey is the key of a request's *Stopwatch in its context.
type StopwatchKey struct{}

// Begin begins a span in the Stopwatch of ctx, if it has one.
func Begin(ctx context.Context, p Phase) Span {
	w, _ := ctx.Value(StopwatchKey{}).(*Stopwatch)
	return w.Begin(p)
}

// Span is a time in one phase. It must be ended once.
type Span struct {
	watch *Stopwatch
	phase Phase
}

// Begin begins a span.
func (w *Stopwatch) Begin(p Phase) Span {
	if w != nil {
		w.mu.Lock()
		if w.open[p]++; w.open[p] == 1 {
			w.spent[p] -= time.Since(origin)
		}
		w.mu.Unlock()
	}
	return Span{w, p}
}

// End ends the span.
func (s Span) End() {
	if w := s.watch; w != nil {
		w.mu.Lock()
		if w.open[s.phase]--; w.open[s.phase] == 0 {
			w.spent[s.phase] += time.Since(origin)
		}
		w.mu.Unlock()
	}
}

// Spent returns the time in a phase so far.
func (w *Stopwatch) Spent(p Phase) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open[p] > 0 {
		return w.spent[p] + time.Since(origin)
	}
	return w.spent[p]
}

// Breakdown calls add with the time of each phase that took at least least, and with the rest of took as "other".
func (w *Stopwatch) Breakdown(took, least time.Duration, add func(phase string, spent time.Duration)) {
	for p := range phases {
		spent := w.Spent(p)
		if took -= spent; spent >= least {
			add(phaseNames[p], spent)
		}
	}
	if took >= least {
		add("other", took)
	}
}

// Explain returns for a log how a request has spent its time: each phase that took a millisecond, and the rest as other.
func (w *Stopwatch) Explain(took time.Duration) slog.Attr {
	var parts []slog.Attr
	w.Breakdown(took, time.Millisecond, func(phase string, spent time.Duration) {
		parts = append(parts, slog.Duration(phase, spent.Round(time.Millisecond)))
	})
	return slog.GroupAttrs("in", parts...)
}
