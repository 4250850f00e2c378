package s3

import (
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/protocol/rpc"
)

// growth is the part of Config.MaxMemory that is set aside because the budgets of Config.Client have grown with the
// cluster. It stays reserved while it is unused: requests would otherwise take it at full load, when it matters most.
type growth struct {
	// measure is Client.MemoryGrowth.
	measure func() (puts, readAhead int64)

	mu sync.Mutex
	// reserved is taken from admission.transfers, in KiB.
	reserved atomic.Int64
}

// reserveGrowth follows the client's budgets, as far as memory is free now. It returns the bytes by which the read-ahead
// has grown; those come out of the memory for the blocks of downloads.
func (a *admission) reserveGrowth() (readAhead int64) {
	g := &a.growth
	puts, readAhead := g.measure()
	// Requests keep most of their memory, whatever the client was opened with.
	wanted, readAhead := min(puts>>10, a.transfers.Limit()/4), min(readAhead, a.transfers.Limit()<<10/12)
	if wanted == g.reserved.Load() {
		return readAhead
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch more := min(wanted-g.reserved.Load(), a.transfers.Limit()-a.transfers.Used()); {
	case more < 0:
		a.transfers.Give(rpc.Sender{}, -more)
		g.reserved.Add(more)
		a.queue.grant()
	case more > 0 && a.transfers.Take(rpc.Sender{}, more) == nil:
		g.reserved.Add(more)
	}
	return readAhead
}
