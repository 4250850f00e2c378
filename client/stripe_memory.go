package client

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// stripeBudgets is the memory for the stripes of a client's puts, as a multiple of Config.MemoryBudget.
const stripeBudgets = 8

// WithStripeMemory lets a put get the memory for its stripes from take, and not from the client. take must not wait. It
// returns a function that gives the bytes back, or nil if there are not enough. Blocks without memory are replicated
// instead.
func WithStripeMemory(take func(bytes int64) (giveBack func())) Option {
	return Option{"WithStripeMemory", verbPut, func(o *options) { o.takeStripeMemory = take }}
}

// stripeMemory limits the memory for the erasure-coded stripes of all puts. Blocks that wait for their stripe to fill
// are not charged to the puts' memory budget, because their source may stall, and because the stripe's remaining blocks
// need that budget.
type stripeMemory struct {
	own *semaphore.Weighted

	mu sync.Mutex
	// maxSending is how many bytes may be in flight before new stripes wait.
	sending, maxSending int64
	// sent is closed and replaced to wake waiters.
	sent chan struct{}
}

func newStripeMemory(budget int64) *stripeMemory {
	return &stripeMemory{own: semaphore.NewWeighted(stripeBudgets * budget), maxSending: budget, sent: make(chan struct{})}
}

func (m *stripeMemory) setMaxSending(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.maxSending = bytes
	m.wakeWaiters()
}

func (m *stripeMemory) wakeWaiters() {
	close(m.sent)
	m.sent = make(chan struct{})
}

func (m *stripeMemory) takeOwn(bytes int64) (giveBack func()) {
	if !m.own.TryAcquire(bytes) {
		return nil
	}
	return func() { m.own.Release(bytes) }
}

// reserve gets memory from take and returns its release function. It waits only for stripes that are in flight, because
// those finish without more input from a source.
func (m *stripeMemory) reserve(ctx context.Context, bytes int64, take func(int64) func()) (giveBack func()) {
	if take == nil {
		take = m.takeOwn
	}
	for {
		m.mu.Lock()
		sending, maxSending, sent := m.sending, m.maxSending, m.sent
		m.mu.Unlock()
		if sending < maxSending {
			if giveBack = take(bytes); giveBack != nil || sending == 0 {
				return giveBack
			}
		}
		select {
		case <-sent:
		case <-ctx.Done():
			return nil
		}
	}
}

// beginSending counts bytes as in flight, until end is called.
func (m *stripeMemory) beginSending(bytes int64) (end func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sending += bytes
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.sending -= bytes
		m.wakeWaiters()
	}
}
