package orders

import (
	"cmp"
	"context"
	"sync"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// arrivals counts the bytes that running transfers will store. Without it, each of several transfers would find space
// on a nearly full disk, and most would be refused after their fetch.
type arrivals struct {
	mu sync.Mutex
	// begun and ended are the bytes of all transfers that have ever begun, and ended.
	begun, ended uint64
	// changed is closed when the next transfer ends. It may be nil.
	changed chan struct{}
}

// awaitSpace waits until the block of an order fits beside those that are on their way, or until none is on its way, so
// that the store can decide. It returns false if ctx is done first. Otherwise the caller calls end after the transfer.
func (w *Worker) awaitSpace(ctx context.Context, o *pb.Order) (end func(), ok bool) {
	if o.GetKind() == pb.OrderKind_ORDER_KIND_SURVEY {
		return func() {}, true
	}
	size := uint64(min(cmp.Or(o.GetSize(), protocol.DefaultBlockSize), protocol.MaxStoredSize))
	for {
		// The disks may be slow to respond, so they are asked without the lock.
		ended, changed := w.arrivals.watch()
		room, isRefusing := w.cfg.Store.RoomFor(&store.PutRequest{Ordered: true, CanWait: o.GetCanWait()}, int(size))
		if isRefusing { // Nothing will be fetched, and waiting would keep a worker from more urgent orders.
			return func() {}, true
		}
		if w.arrivals.tryBegin(size, room, ended) {
			return func() { w.arrivals.end(size) }, true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, false
		}
	}
}

func (a *arrivals) watch() (ended uint64, changed <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	return a.ended, a.changed
}

// tryBegin counts a transfer, unless it has to wait. room was measured after watch had returned ended, so it may not
// show the transfers that have ended since.
func (a *arrivals) tryBegin(size, room, ended uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	// A block that is being written can count twice against the watermarks: as reserved, and as used.
	others := a.begun - ended
	if others > 0 && 2*(others+size) > room {
		return false
	}
	a.begun += size
	return true
}

func (a *arrivals) end(size uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended += size
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}
