package orders_test

import (
	"context"
	"testing"

	"github.com/ashlar/ashlar/blockserver/orders"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// When a later generation or term is met, the orders that an earlier batch has not begun
// are handed back. Its deletes that were begun have ended by then.
func TestBatchEndsWithItsGeneration(t *testing.T) {
	for _, tc := range []struct {
		name       string
		generation uint32
		term       uint64
	}{{"generation", 2, 1}, {"term", 1, 6}} {
		t.Run(tc.name, func(t *testing.T) { checkBatchEnds(t, tc.generation, tc.term) })
	}
}

func checkBatchEnds(t *testing.T, generation uint32, term uint64) {
	ctx := context.Background()
	b := newBed(t)
	w, s := b.w, b.store
	q := b.putAndOrderDeletes(orders.MaxBatch)
	begun, goOn := b.pauseNextDelete()
	responded := make(chan *pb.OrdersAnswer, 1)
	go func() {
		a, err := w.CarryOut(ctx, q)
		if err != nil {
			t.Error(err)
		}
		responded <- a
	}()
	<-begun
	files := make(chan uint64, 1)
	go func() {
		if err := w.AdmitLeader(ctx, &pb.OrdersRequest{Generation: generation, Term: term, SliceMs: 10_000}); err != nil {
			t.Error(err)
		}
		files <- s.Disks()[0].Blocks
	}()
	// The later leader waits for the running deletes, and no more of them begin.
	if !wait.For(func() bool { return orders.IsAdmissionWaiting(w) }) {
		t.Error("what is higher is let in over a delete that is under way")
	}
	goOn()
	admitted := <-files
	a := <-responded
	done, back := uint64(0), uint64(0)
	for _, o := range a.GetAnswers() {
		switch o.GetOutcome() {
		case pb.Outcome_OUTCOME_NONE_BELOW:
			done++
		case pb.Outcome_OUTCOME_HANDED_BACK:
			back++
		default:
			t.Errorf("answered %v", o)
		}
	}
	if back == 0 || done+back != orders.MaxBatch || s.Disks()[0].Blocks != back || admitted != back {
		t.Errorf("%d deleted, %d handed back, %d files when the higher one was let in, %d in the end", done, back, admitted, s.Disks()[0].Blocks)
	}
	if _, err := w.CarryOut(ctx, q); protocol.KindOf(err) != protocol.OrderRefused {
		t.Errorf("the batch again: %v", err)
	}
}
