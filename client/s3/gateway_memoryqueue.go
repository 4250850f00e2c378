package s3

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

const (
	// memoryWaitTimeout is how long a request waits for memory in all. The shortest default timeouts of clients are 20 s.
	memoryWaitTimeout = 15 * time.Second
	// maxWaiting bounds the requests that wait for memory. With a small memory limit, the bound is lower: one request
	// per plainCost of memory.
	maxWaiting = 1024
)

// memoryQueue lets requests wait for memory, because browsers do not retry after SlowDown. Free memory goes to the
// oldest request that may have it. A request holds no memory while it waits, so no two wait for each other.
type memoryQueue struct {
	timeout time.Duration
	// places keeps one client from filling the queue.
	places *rpc.Share
	// length is the queue's length. It is atomic so that requests can skip the lock while the queue is empty.
	length atomic.Int64

	mu      sync.Mutex
	waiting []*waiter
}

type waiter struct {
	charge
	// granted is closed when the memory has been reserved.
	granted chan struct{}
}

func newMemoryQueue(maxMemory int64) *memoryQueue {
	places := min(maxWaiting, maxMemory>>10/plainCost)
	return &memoryQueue{timeout: memoryWaitTimeout, places: rpc.NewShareWith("requests that wait for memory", places, fairness)}
}

// await reserves the memory for c as soon as possible. It fails with Busy if the queue is full, or when ctx is done.
func (m *memoryQueue) await(ctx context.Context, c charge) error {
	if err := m.places.Take(c.sender, 1); err != nil {
		return err
	}
	defer m.places.Give(c.sender, 1)
	conn := connlimit.Of(ctx)
	if err := conn.Enqueue(); err != nil {
		return err
	}
	defer conn.Dequeue()
	w := &waiter{c, make(chan struct{})}
	m.mu.Lock()
	m.waiting = append(m.waiting, w)
	m.length.Add(1)
	m.mu.Unlock()
	m.grant() // Memory may have become free just before.
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	if !m.leave(w) {
		return nil
	}
	if err := c.share.Take(c.sender, c.amount); err != nil {
		return protocol.Errorf(protocol.Busy, "the request has timed out while it waited for memory; retry later: %s", protocol.AsError(err).Detail)
	}
	return nil
}

// leave removes w from the queue, and reports whether it was still waiting.
func (m *memoryQueue) leave(w *waiter) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := slices.Index(m.waiting, w)
	if at >= 0 {
		m.waiting = slices.Delete(m.waiting, at, at+1)
		m.length.Add(-1)
	}
	return at >= 0
}

// grant reserves memory for the waiting requests that now fit. It is called whenever memory may have become free.
func (m *memoryQueue) grant() {
	if m.length.Load() == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	refused := map[charge]bool{}
	m.waiting = slices.DeleteFunc(m.waiting, func(w *waiter) bool {
		if w.amount > w.share.Limit()-w.share.Used() || refused[w.charge] {
			return false
		}
		if w.share.Take(w.sender, w.amount) != nil {
			refused[w.charge] = true
			return false
		}
		close(w.granted)
		return true
	})
	m.length.Store(int64(len(m.waiting)))
}
