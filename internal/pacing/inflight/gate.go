// Package inflight limits the bytes that a client has in flight: in its memory, on its link, and at one blockserver.
// Blockservers use it for the blocks that they fetch from each other.
//
// Invariants, by name:
//
//   - In order. Large transfers begin in the order of their arrival, and so do small ones.
//   - Nobody starves. Small transfers have an allowance of an eighth of the limit, in addition to it. Within the
//     allowance they pass waiting large ones and take nothing from them. Beyond it, they wait for their turn.
//   - One always fits. A transfer that exceeds the limit runs alone.
package inflight

import (
	"context"
	"slices"
	"sync"
)

// smallShare is the limit divided by the allowance of small transfers.
const smallShare = 8

// Config describes a Gate. All sizes are in bytes.
type Config struct {
	Limit int64
	// Small is the size of the largest transfer that counts as small.
	Small int64
	// Soft admits a transfer of any size while the limit is not reached. Otherwise all of it must fit.
	Soft bool
}

// Gate makes transfers wait while too many bytes are in flight. It is safe for concurrent use.
type Gate struct {
	mu  sync.Mutex
	cfg Config
	// held includes heldSmall.
	held, heldSmall int64
	small, large    []*waiter
	arrivals        uint64
}

type waiter struct {
	size     int64
	arrival  uint64
	admitted chan struct{}
}

// New returns a gate with nothing in flight.
func New(cfg Config) *Gate { return &Gate{cfg: cfg} }

// Acquire waits until size bytes may be in flight. It returns false if ctx was done first. After true, the caller must
// call Release with the same size.
func (g *Gate) Acquire(ctx context.Context, size int64) bool {
	g.mu.Lock()
	g.arrivals++
	w, queue := &waiter{size, g.arrivals, make(chan struct{})}, &g.large
	if size <= g.cfg.Small {
		queue = &g.small
	}
	*queue = append(*queue, w)
	g.admit()
	g.mu.Unlock()
	select {
	case <-w.admitted:
		return true
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	at := slices.Index(*queue, w)
	if at < 0 {
		return true
	}
	*queue = slices.Delete(*queue, at, at+1)
	g.admit()
	return false
}

// Release ends a transfer.
func (g *Gate) Release(size int64) { g.Shrink(size, 0) }

// Shrink changes the size of a running transfer to a smaller one.
func (g *Gate) Shrink(from, to int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.count(from, -1)
	g.count(to, 1)
	g.admit()
}

// SetLimit changes the limit. Running transfers continue even if they exceed it.
func (g *Gate) SetLimit(limit int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cfg.Limit = limit
	g.admit()
}

// Limit returns the current limit.
func (g *Gate) Limit() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cfg.Limit
}

// Held returns the bytes in flight.
func (g *Gate) Held() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.held
}

func (g *Gate) count(size, sign int64) {
	g.held += sign * size
	if size <= g.cfg.Small {
		g.heldSmall += sign * size
	}
}

func (g *Gate) admit() {
	for queue := g.nextQueue(); queue != nil; queue = g.nextQueue() {
		w := (*queue)[0]
		*queue = slices.Delete(*queue, 0, 1)
		g.count(w.size, 1)
		close(w.admitted)
	}
}

// nextQueue returns the queue whose first transfer may begin now, or nil.
func (g *Gate) nextQueue() *[]*waiter {
	allowance, oldest := g.cfg.Limit/smallShare, &g.large
	if len(g.small) > 0 {
		if g.heldSmall+g.small[0].size <= allowance {
			return &g.small
		}
		if len(g.large) == 0 || g.small[0].arrival < g.large[0].arrival {
			oldest = &g.small
		}
	}
	if len(*oldest) == 0 {
		return nil
	}
	counted := g.held - min(g.heldSmall, allowance)
	if counted == 0 || counted+(*oldest)[0].size <= g.cfg.Limit || g.cfg.Soft && counted < g.cfg.Limit {
		return oldest
	}
	return nil
}
