package blockserver

import (
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// Each request that waits for a hung disk holds a thread, also after its caller has left. The leader and monitoring ask
// again and again, so without a limit the process would run out of threads, and end the servers of other disks too.
const (
	// maxStuck is how many requests of one kind may run once none of them has ended for stuckAfter.
	maxStuck   = 16
	stuckAfter = 30 * time.Second
)

// backlog counts the running requests of one kind.
type backlog struct {
	mu      sync.Mutex
	running int
	// moved is when a request has last ended, or begun alone.
	moved time.Time
}

// newBacklogs covers the periodic requests that ask the file system. Requests for blocks are bounded by the limits on
// memory and connections, and clients avoid a node that hangs.
func newBacklogs() map[string]*backlog {
	return map[string]*backlog{"status": {}, "readyz": {}, "metrics": {}, "inventory": {}}
}

// enter admits a request, which must then call leave. A nil backlog admits all.
func (b *backlog) enter() error {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running == 0 {
		b.moved = time.Now()
	}
	if waited := time.Since(b.moved); b.running >= maxStuck && waited > stuckAfter {
		return protocol.Errorf(protocol.Unavailable, "a disk has not responded for %s; check its connection and the kernel's log", waited.Round(time.Second))
	}
	b.running++
	return nil
}

func (b *backlog) leave() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running--
	b.moved = time.Now()
}
