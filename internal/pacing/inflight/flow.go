package inflight

import (
	"context"
	"sync"
	"time"
)

const (
	// leastFlow is the lowest limit on bytes in flight, low enough for any link.
	leastFlow = 256 << 10
	// A transfer is quick if it took at most 1/quickShare of the request timeout, and
	// slow if it took more than 1/slowShare of it.
	quickShare = 10
	slowShare  = 2
	// On a high-latency link, one connection cannot move largeTransfer bytes quickly, even if the link is idle. So such
	// a transfer raises the limit on bytes in flight a little if it took at most 1/steadyShare of the request timeout.
	largeTransfer = 4 << 20
	steadyShare   = 3
)

// Flow limits the bytes in flight in one direction to what the link can carry. All
// transfers share the link, and if too many run at once, all of them time out. The limit
// grows while transfers are quick and halves when one is slow.
type Flow struct {
	// exchange is the request timeout, without the time for the bytes themselves.
	exchange time.Duration
	gate     *Gate
	// Changed is called after the limit has changed. It may be set before the first use.
	Changed func()

	mu sync.Mutex
	// halved is when the limit was last halved. Slow transfers that began earlier ran
	// under the old limit, so they do not halve it again.
	halved time.Time
}

// NewFlow returns a Flow with this initial limit. exchange is the request timeout, and small is as in Config.
func NewFlow(exchange time.Duration, limit, small int64) *Flow {
	return &Flow{exchange: exchange, gate: New(Config{Limit: limit, Small: small, Soft: true}), Changed: func() {}}
}

// Acquire waits until the bytes in flight are below the limit, and adds size.
// It returns false if ctx was done first; after true, the caller must call Release.
func (w *Flow) Acquire(ctx context.Context, size int) bool { return w.gate.Acquire(ctx, int64(size)) }

// Release ends a transfer of size bytes that began at begun. moved reports whether the
// bytes arrived.
func (w *Flow) Release(size int, begun time.Time, moved bool) {
	if w.adapt(int64(size), begun, moved) {
		w.Changed()
	}
}

func (w *Flow) adapt(size int64, begun time.Time, moved bool) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.gate.Release(size)
	took, limit, held := time.Since(begun), w.gate.Limit(), w.gate.Held()
	switch {
	case took > w.exchange/slowShare && begun.After(w.halved):
		limit, w.halved = max(min(limit, held)/2, leastFlow), time.Now()
	case moved && took <= w.exchange/quickShare && held >= limit/2:
		// Raise the limit only if it was nearly reached.
		limit += 2 * size
	case moved && size >= largeTransfer && took <= w.exchange/steadyShare && held >= limit:
		limit += size / 2
	default:
		return false
	}
	w.gate.SetLimit(limit)
	return true
}

// Limit returns the current limit on the bytes in flight.
func (w *Flow) Limit() int64 { return w.gate.Limit() }
