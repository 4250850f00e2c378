package orders

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// turnsShare limits throttled orders to 1/turnsShare of the batch's time slice when they run after its other orders.
// The leader sends a node one batch at a time, so a longer time would delay the next batch's deletes and verifications.
const turnsShare = 8

// yields reports whether an order of q is throttled under client load. Deletes are not, because they must keep up with
// the garbage that clients create. Verifications are not, because they find out whether a block is at risk.
func yields(q *pb.OrdersRequest, o *pb.Order) bool {
	return q.GetMayYield() && o.GetKind() != pb.OrderKind_ORDER_KIND_DELETE && o.GetKind() != pb.OrderKind_ORDER_KIND_VERIFY
}

// splitOrders returns the indexes of q's orders: those that can run at once, and those that are throttled.
func (w *Worker) splitOrders(q *pb.OrdersRequest) (atOnce, inTurns []int) {
	isBusy := w.cfg.Users.IsBusy()
	for i, o := range q.GetOrders() {
		if isBusy && yields(q, o) {
			inTurns = append(inTurns, i)
		} else {
			atOnce = append(atOnce, i)
		}
	}
	return atOnce, inTurns
}

// awaitTurn waits for the throttle, if that applies to the order. The caller must call leave after the order.
func (w *Worker) awaitTurn(ctx context.Context, t task) (leave func()) {
	if yields(t.batch, t.order) {
		return w.cfg.Users.Enter(ctx)
	}
	return func() {}
}

// awaitLink waits while a thin link is left to users, if that applies to the order. It returns false if ctx is done first.
func (w *Worker) awaitLink(ctx context.Context, t task) bool {
	return !yields(t.batch, t.order) || w.cfg.Users.AwaitLink(ctx)
}

// measureTransfer returns the context for a transfer of size bytes. end tells the throttle for how long they have moved.
func (w *Worker) measureTransfer(ctx context.Context, size int) (measured context.Context, end func()) {
	all := w.transfers
	endedBefore := all.endedBytes.Load()
	all.begunBytes.Add(int64(size))
	var link linkTime
	return rpc.OnProgress(ctx, link.noteMove), func() {
		all.endedBytes.Add(int64(size))
		w.cfg.Users.NoteTransfer(all.begunBytes.Load()-endedBefore, link.total())
	}
}

// linkTime is the time from the first to the last bytes of a transfer, without its longest silence. A thin link causes many
// short silences. A single long one is that of a source with a slow disk, or of one that hangs.
type linkTime struct {
	mu           sync.Mutex
	last         time.Time
	sum, longest time.Duration
}

func (l *linkTime) noteMove() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if !l.last.IsZero() {
		silence := now.Sub(l.last)
		l.sum += silence
		l.longest = max(l.longest, silence)
	}
	l.last = now
}

func (l *linkTime) total() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sum - l.longest
}
