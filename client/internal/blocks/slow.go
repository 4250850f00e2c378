package blocks

import (
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// A disk that is slow fails no request, so its node gets no penalty. This file keeps such a node from setting the
// latency of reads and writes.
const (
	// slowFactor is how many times as long as the others a slow node takes.
	slowFactor = 4
	// slowRead comes on top for reads. It is more than a read from a nearby zone costs.
	slowRead = 25 * time.Millisecond
	// retrySlow is after how long one read finds out whether the node is still slow.
	retrySlow = 5 * time.Second
)

// slowAbove returns the latency above which a node is much slower than the best of the copies. A node that was never
// asked may be fast.
func (f *Fleet) slowAbove(copies []Copy) time.Duration {
	best := f.cfg.ExchangeTimeout
	for _, c := range copies {
		if c.Trusted && f.roster.isHealthy(c.Node) {
			best = min(best, f.roster.latencyOf(c.Node))
		}
	}
	return slowFactor*best + slowRead
}

func (r *roster) latencyOf(n protocol.NodeID) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.healthOf(n).latency
}

// isSlow reports whether n has lately taken longer than limit. After retrySlow, it gets one request at a time.
func (r *roster) isSlow(n protocol.NodeID, limit time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.healthOf(n)
	return h.latency > limit && (h.inflight > 0 || time.Since(h.answered) < retrySlow)
}
