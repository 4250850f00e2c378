package orders

import (
	"context"

	"github.com/ashlar/ashlar/protocol/pb"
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
