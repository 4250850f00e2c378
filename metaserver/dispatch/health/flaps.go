package health

import (
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// A node that keeps coming back for seconds is never silent for long, and yet its copies protect little. It flaps once
// its silences have exceeded the times in between by AwayAfter, until it has responded for steadyAfter.
const (
	steadyAfter = time.Minute
	// leastReturns lets a node that returns once, after a long outage, be up at once.
	leastReturns = 2
)

// flaps follows the nodes that were silent lately. Its zero value is ready for use.
type flaps struct {
	mu sync.Mutex
	at time.Time
	of map[protocol.NodeID]*absence
}

type absence struct {
	// excess is the time of silence minus the time of responding. steady is the time since the last silence.
	excess, steady time.Duration
	returns        int
	isOverdue      bool
}

// observe accounts for the time since its last call.
func (f *flaps) observe(now time.Time, v View) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.of == nil {
		f.of, f.at = map[protocol.NodeID]*absence{}, now
	}
	passed, limit := now.Sub(f.at), AwayAfter(v.Settings)
	f.at = now
	for i := range v.Nodes {
		id := protocol.NodeID(i + 1)
		seen, a := v.See(id), f.of[id]
		switch {
		case seen.Silent > 0:
			if a == nil {
				a = &absence{excess: max(0, seen.Silent-passed)} // The silence may have begun under another leader.
				f.of[id] = a
			}
			a.excess, a.steady = a.excess+min(passed, seen.Silent), 0
			a.isOverdue = a.isOverdue || a.excess >= limit
		case seen.Answers && a != nil:
			if a.steady == 0 {
				a.returns++
			}
			a.excess, a.steady = max(a.excess-passed, 0), a.steady+passed
			if a.steady >= min(steadyAfter, limit) {
				delete(f.of, id)
			}
		}
	}
}

// IsFlapping reports whether a node keeps coming back for too short a time to be relied on.
func (l *Loop) IsFlapping(node protocol.NodeID) bool {
	l.flaps.mu.Lock()
	defer l.flaps.mu.Unlock()
	a := l.flaps.of[node]
	return a != nil && a.isOverdue && a.returns >= leastReturns
}
