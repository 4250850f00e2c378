package orders

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/internal/pieces"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// MaxBatch bounds the number of orders (copy, delete and other commands) in one request from the leader.
	MaxBatch = 256
	// defaultSlice is the time within which the orders of a batch must start, if the leader specifies none; maxSlice is
	// the upper limit for that time.
	defaultSlice = 2 * time.Second
	maxSlice     = 10 * time.Second
	// workers is how many orders of a batch run at once, unless Config.Workers is higher.
	workers = 4
	// maxSyncing is how many more orders may run that have fetched a small block, and only wait for the disk. They share
	// the syncs of its journal.
	maxSyncing = 64
	// maxBatches bounds the batches that run at once. One more is refused as Busy.
	maxBatches = 4
)

// Config is what a Worker needs.
type Config struct {
	Store *store.Store
	// Client fetches blocks from other nodes. Each request is bounded by its progress.
	Client *rpc.Client
	// Pieces fetches and reconstructs the shards of stripes.
	Pieces *pieces.Fetcher
	// Charge reserves n bytes of the memory limit for blocks in flight. discharge releases them. The error is Busy, and
	// it fails the order.
	Charge func(n int) (discharge func(), err error)
	// Workers raises the number of orders that run at once, so that a node with many disks uses them all.
	Workers int
	// Users reports whether client requests keep the node busy. It may be nil.
	Users  *yield.Gate
	Logger *slog.Logger
}

// Worker carries out orders. It is safe for concurrent use.
type Worker struct {
	cfg       Config
	batches   chan struct{}
	transfers *transfers
	arrivals  arrivals

	mu sync.Mutex
	// met is the highest fencing token (a leader's recovery generation and Raft term) seen in any request. Orders with
	// a lower token do not start. admitted is the highest token for which AdmitLeader has completed.
	met, admitted place
	// deletes is the number of running deletes. If somebody waits for them, ended is a
	// channel that is closed when none is left.
	deletes int
	ended   chan struct{}
}

// New returns a Worker that refuses leaders of a recovery generation below the highest one that the store has seen,
// such as leaders from before a restore.
func New(cfg Config) *Worker {
	seen := place{generation: cfg.Store.HighestSeen().Generation}
	return &Worker{cfg: cfg, batches: make(chan struct{}, maxBatches), transfers: newTransfers(), met: seen, admitted: seen}
}

// Close aborts the transfers that have outlasted their batches, and waits for them. No batch may run or follow.
func (w *Worker) Close() { w.transfers.close() }

// CarryOut carries out a batch of orders. Its errors concern the whole batch: TooLarge, and
// those of AdmitLeader.
func (w *Worker) CarryOut(ctx context.Context, q *pb.OrdersRequest) (*pb.OrdersAnswer, error) {
	if len(q.GetOrders()) > MaxBatch {
		return nil, protocol.Errorf(protocol.TooLarge, "a batch must have at most %d orders, not %d", MaxBatch, len(q.GetOrders()))
	}
	end := sliceEnd(q)
	leave, err := w.admitUntil(ctx, q, end)
	if err != nil {
		return nil, err
	}
	defer leave()
	results := w.carryOutAll(ctx, q, end)
	return &pb.OrdersAnswer{Answers: results, FreeSlots: w.FreeSlots()}, nil
}

// sliceOf returns the time slice of batch q: the time within which its orders must start.
func sliceOf(q *pb.OrdersRequest) time.Duration {
	if ms := q.GetSliceMs(); ms > 0 {
		return min(time.Duration(ms)*time.Millisecond, maxSlice)
	}
	return defaultSlice
}

// sliceEnd returns when the time slice of q ends, if it begins now.
func sliceEnd(q *pb.OrdersRequest) time.Time { return time.Now().Add(sliceOf(q)) }

// FreeSlots returns how many orders the node can take in another batch now.
func (w *Worker) FreeSlots() uint32 {
	return uint32((cap(w.batches) - len(w.batches)) * MaxBatch / cap(w.batches))
}

// carryOutAll executes all orders of q. Throttled orders run last, in a time slice of their own, so that neither kind
// starves the other.
func (w *Worker) carryOutAll(ctx context.Context, q *pb.OrdersRequest, end time.Time) []*pb.OrderAnswer {
	results := make([]*pb.OrderAnswer, len(q.GetOrders()))
	atOnce, inTurns := w.splitOrders(q)
	if len(atOnce) > 0 {
		w.carryOutUntil(ctx, q, atOnce, end, results)
		end = time.Now().Add(sliceOf(q) / turnsShare)
	}
	w.carryOutUntil(ctx, q, inTurns, end, results)
	return results
}

// task is one order of a running batch.
type task struct {
	batch *pb.OrdersRequest
	order *pb.Order
	// end is when the order may no longer start.
	end time.Time
	// letNextStart frees the order's worker before the order has ended.
	letNextStart func()
}

// carryOutUntil executes the orders of q at the given indexes, and stores their responses in results. It starts no more
// orders after end, or after a request from a newer leader has arrived. Transfers have their own workers, so that a
// slow link delays no deletes or verifications.
func (w *Worker) carryOutUntil(ctx context.Context, q *pb.OrdersRequest, indexes []int, end time.Time, results []*pb.OrderAnswer) {
	var group sync.WaitGroup
	for _, transfers := range []bool{false, true} {
		group.Go(func() {
			working := make(chan struct{}, max(workers, w.cfg.Workers))
			running := make(chan struct{}, cap(working)+maxSyncing)
			for _, i := range indexes {
				if isTransfer(q.Orders[i]) != transfers {
					continue
				}
				running <- struct{}{}
				working <- struct{}{}
				t := task{batch: q, order: q.Orders[i], end: end, letNextStart: sync.OnceFunc(func() { <-working })}
				group.Go(func() {
					results[i] = w.carryOutTask(ctx, t)
					t.letNextStart()
					<-running
				})
			}
		})
	}
	group.Wait()
}

func (w *Worker) carryOutTask(ctx context.Context, t task) *pb.OrderAnswer {
	if isTransfer(t.order) {
		return w.carryOutTransfer(ctx, t)
	}
	if t.isLate(ctx) {
		return handedBackResult(t.order)
	}
	leave := w.awaitTurn(ctx, t)
	defer leave()
	return w.carryOutOne(ctx, t)
}

func (t task) isLate(ctx context.Context) bool { return ctx.Err() != nil || time.Now().After(t.end) }

func handedBackResult(o *pb.Order) *pb.OrderAnswer {
	return &pb.OrderAnswer{Id: o.GetId(), Outcome: pb.Outcome_OUTCOME_HANDED_BACK}
}

// carryOutOne executes one order and returns its response. The order is returned unexecuted if a newer leader has
// been seen. Running deletes are tracked, because a delete from before a restore must not run while the restored
// cluster lists the node's blocks. Other orders remove no intact file, so they are not tracked.
func (w *Worker) carryOutOne(ctx context.Context, t task) *pb.OrderAnswer {
	o := t.order
	isDelete := o.GetKind() == pb.OrderKind_ORDER_KIND_DELETE
	if !w.beginOrder(placeOf(t.batch), isDelete) {
		return handedBackResult(o)
	}
	if isDelete {
		defer w.endDelete()
	}
	result, err := w.dispatch(ctx, t)
	if err != nil {
		result = w.failedResult(o, err)
	}
	result.Id = o.GetId()
	return result
}

func (w *Worker) failedResult(o *pb.Order, err error) *pb.OrderAnswer {
	e := protocol.AsError(err)
	w.cfg.Logger.Debug("order failed", "kind", o.GetKind(), "hash", protocol.Quote(string(o.GetHash())), "error", err)
	return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(e.Kind), Detail: e.Detail}
}

func (w *Worker) dispatch(ctx context.Context, t task) (*pb.OrderAnswer, error) {
	o := t.order
	if o.GetKind() == pb.OrderKind_ORDER_KIND_SURVEY {
		return w.computeParity(ctx, o)
	}
	if n := len(o.GetForm()); n != 0 && n != protocol.FormSize {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the identifier of a block's encoded form must be %d bytes long, not %d", protocol.FormSize, n)
	}
	h, err := protocol.HashFromBytes(o.GetHash())
	if err != nil {
		return nil, err
	}
	v := pbversion.From(o.GetVersion())
	if v.IsZero() {
		return nil, protocol.Errorf(protocol.InvalidArgument, "an order must name a version")
	}
	switch o.GetKind() {
	case pb.OrderKind_ORDER_KIND_COPY:
		return w.copy(ctx, h, v, t)
	case pb.OrderKind_ORDER_KIND_DELETE:
		return w.delete(ctx, h, v)
	case pb.OrderKind_ORDER_KIND_VERIFY:
		return w.verify(ctx, h, o)
	case pb.OrderKind_ORDER_KIND_MAKE:
		return w.makePiece(ctx, h, v, o)
	}
	return nil, protocol.Errorf(protocol.Unsupported, "this node does not know orders of kind %d; upgrade it", o.GetKind())
}

// resultWithClaim returns a response that contains an acknowledgement.
func resultWithClaim(outcome pb.Outcome, c protocol.Claim) *pb.OrderAnswer {
	return &pb.OrderAnswer{Outcome: outcome, Ack: &pb.Ack{
		Hash: c.Hash[:], Node: uint32(c.Node), Incarnation: uint64(c.Incarnation), Disk: c.Disk, Ack: c.Ack,
		Version: pbversion.To(c.Version), PlainSize: c.PlainSize, StoredSize: c.StoredSize,
	}}
}

// isAbsent reports whether err means that this node has no good file of the block.
func isAbsent(err error) bool {
	kind := protocol.KindOf(err)
	return kind == protocol.NotFound || kind == protocol.Quarantined
}
