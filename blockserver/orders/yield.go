package orders

import (
	"context"

	"github.com/ashlar/ashlar/protocol/pb"
)

// yields reports whether an order of q gives way to users. Deletes do not, because they must keep up with the garbage
// that users make. Verifications do not, because they find out whether a block is at risk.
func yields(q *pb.OrdersRequest, o *pb.Order) bool {
	return q.GetMayYield() && o.GetKind() != pb.OrderKind_ORDER_KIND_DELETE && o.GetKind() != pb.OrderKind_ORDER_KIND_VERIFY
}

// queueOrders returns the indexes of q's orders. Those that have to wait for turns come last, so that they do not use up
// the time slice of the others.
func (w *Worker) queueOrders(q *pb.OrdersRequest) <-chan int {
	next, isBusy := make(chan int, len(q.GetOrders())), w.cfg.Users.IsBusy()
	for _, waits := range []bool{false, true} {
		for i, o := range q.GetOrders() {
			if waits == (isBusy && yields(q, o)) {
				next <- i
			}
		}
	}
	close(next)
	return next
}

// carryOutInTurn is carryOutOne after the order has given way to users, if it has to.
func (w *Worker) carryOutInTurn(ctx context.Context, q *pb.OrdersRequest, o *pb.Order) *pb.OrderAnswer {
	if yields(q, o) {
		leave := w.cfg.Users.Enter(ctx)
		defer leave()
	}
	return w.carryOutOne(ctx, q, o)
}
