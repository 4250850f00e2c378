package orders_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/orders"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// waitForReturn returns what fn returns, or fails the test if it does not return.
func waitForReturn(t *testing.T, what string, fn func() error) error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- fn() }()
	select {
	case err := <-done:
		return err
	case <-time.After(time.Minute):
		t.Fatalf("%s does not end", what)
		return nil
	}
}

// bed is a worker with one disk, which has admitted the leader of term 5 in generation 1.
type bed struct {
	t     *testing.T
	disk  *crashfs.FS
	store *store.Store
	w     *orders.Worker
}

func newBed(t *testing.T) *bed { return newBedWithLimits(t, 0, store.Marks{}) }

func newBedWithLimits(t *testing.T, capacity uint64, marks store.Marks) *bed {
	t.Helper()
	b := &bed{t: t, disk: crashfs.New(crashfs.Config{})}
	var err error
	if b.store, err = store.Open(store.Config{Dirs: []store.Dir{{Path: "disk", FS: b.disk, Capacity: capacity}}, Marks: marks}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.store.Close() })
	if err := b.store.SetRegistration(storetest.Cluster, storetest.Node, 1, []uint32{0}); err != nil {
		t.Fatal(err)
	}
	b.w = orders.New(orders.Config{Store: b.store, Logger: slog.New(slog.DiscardHandler)})
	if err := b.w.AdmitLeader(context.Background(), &pb.OrdersRequest{Generation: 1, Term: 5}); err != nil {
		t.Fatal(err)
	}
	return b
}

// putAndOrderDeletes stores n blocks and returns orders to delete them.
func (b *bed) putAndOrderDeletes(n int) *pb.OrdersRequest {
	b.t.Helper()
	q := &pb.OrdersRequest{Generation: 1, Term: 5, SliceMs: 10_000}
	for i := range n {
		plain := storetest.Text(uint64(i), 100)
		h := protocol.HashOf(plain)
		if _, err := b.store.Put(context.Background(), store.PutRequest{Hash: h, Version: protocol.Version{Generation: 1, Counter: 20}, Body: plain, PlainSize: len(plain)}); err != nil {
			b.t.Fatal(err)
		}
		q.Orders = append(q.Orders, &pb.Order{Id: uint64(i + 1), Kind: pb.OrderKind_ORDER_KIND_DELETE, Hash: h[:], Version: &pb.Version{Generation: 1, Counter: 30}})
	}
	return q
}

// pauseNextDelete makes the next removal of a block file wait until goOn is called.
// begun is closed when it has started to wait.
func (b *bed) pauseNextDelete() (begun <-chan struct{}, goOn func()) {
	standing, released := make(chan struct{}), make(chan struct{})
	goOn = sync.OnceFunc(func() { close(released) })
	b.t.Cleanup(goOn)
	var paused atomic.Bool
	b.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbRemove && strings.HasPrefix(op.Name, "data/") && !paused.Swap(true) {
			close(standing)
			<-released
		}
		return nil
	})
	return standing, goOn
}
