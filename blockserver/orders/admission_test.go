package orders_test

import (
	"context"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestAdmissionEndsWithItsRequest: a delete hangs while a later leader asks to be admitted.
// The request waits no longer than its own time slice and context, and the response is Busy.
// The later leader is not admitted during the delete, but no order of an earlier leader
// begins any more.
func TestAdmissionEndsWithItsRequest(t *testing.T) {
	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	for _, tc := range []struct {
		name string
		ctx  context.Context
		q    *pb.OrdersRequest
	}{
		{"slice", context.Background(), &pb.OrdersRequest{Generation: 1, Term: 6, SliceMs: 1}},
		{"context", canceled, &pb.OrdersRequest{Generation: 1, Term: 6, SliceMs: 10_000}},
		{"generation", canceled, &pb.OrdersRequest{Generation: 2, Term: 1, SliceMs: 10_000}},
	} {
		t.Run(tc.name, func(t *testing.T) { checkAdmissionEnds(t, tc.ctx, tc.q) })
	}
}

func checkAdmissionEnds(t *testing.T, ctx context.Context, higher *pb.OrdersRequest) {
	b := newBed(t)
	lower := b.putAndOrderDeletes(2)
	first, second := &pb.OrdersRequest{Generation: 1, Term: 5, Orders: lower.Orders[:1]}, &pb.OrdersRequest{Generation: 1, Term: 5, Orders: lower.Orders[1:]}
	begun, goOn := b.pauseNextDelete()
	responded := make(chan error, 1)
	go func() {
		_, err := b.w.CarryOut(context.Background(), first)
		responded <- err
	}()
	<-begun
	for range 10 {
		if err := waitForReturn(t, "an admission", func() error { return b.w.AdmitLeader(ctx, higher) }); protocol.KindOf(err) != protocol.Busy {
			t.Errorf("let in over a delete that is under way: %v", err)
		}
		if err := waitForReturn(t, "a batch", func() error { _, err := b.w.CarryOut(ctx, higher); return err }); protocol.KindOf(err) != protocol.Busy {
			t.Errorf("carried out over a delete that is under way: %v", err)
		}
	}
	err := waitForReturn(t, "a lower batch", func() error { _, err := b.w.CarryOut(context.Background(), second); return err })
	if protocol.KindOf(err) != protocol.OrderRefused {
		t.Errorf("a batch of before: %v", err)
	}
	goOn()
	if err := <-responded; err != nil {
		t.Error(err)
	}
	higher.SliceMs = 10_000
	if err := waitForReturn(t, "an admission", func() error { return b.w.AdmitLeader(context.Background(), higher) }); err != nil {
		t.Errorf("when the delete has ended: %v", err)
	}
	if n := b.store.Disks()[0].Blocks; n != 1 {
		t.Errorf("%d files are left of two, one of which was deleted before", n)
	}
}

// TestAdmissionHoldsASlot: requests that wait to be admitted occupy slots, so no more of
// them wait than batches may run.
func TestAdmissionHoldsASlot(t *testing.T) {
	b := newBed(t)
	q := b.putAndOrderDeletes(4)
	begun, goOn := b.pauseNextDelete()
	responded := make(chan error, 4)
	for _, o := range q.Orders {
		go func() {
			_, err := b.w.CarryOut(context.Background(), &pb.OrdersRequest{Generation: 1, Term: 5, Orders: []*pb.Order{o}})
			responded <- err
		}()
	}
	<-begun
	if !wait.For(func() bool { return b.w.FreeSlots() == 0 }) {
		t.Fatal("the batches hold no slots")
	}
	same := &pb.OrdersRequest{Generation: 1, Term: 5}
	if err := waitForReturn(t, "an admission", func() error { return b.w.AdmitLeader(context.Background(), same) }); protocol.KindOf(err) != protocol.Busy {
		t.Errorf("one more than there are slots: %v", err)
	}
	goOn()
	for range q.Orders {
		if err := <-responded; err != nil {
			t.Error(err)
		}
	}
	if err := b.w.AdmitLeader(context.Background(), same); err != nil || b.w.FreeSlots() != 256 {
		t.Errorf("when the batches have ended: %v, %d slots", err, b.w.FreeSlots())
	}
}
