package orders_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/orders"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// orderSmallCopies gives the bed a worker that can fetch, and returns orders for blocks of 16 KiB. requests counts what
// their source is asked.
func (b *bed) orderSmallCopies(count int) (q *pb.OrdersRequest, requests *atomic.Int64) {
	const size = 16 << 10
	blocks, requests := map[string][]byte{}, new(atomic.Int64)
	source := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		w.Header().Set(protocol.HeaderRequest, r.Header.Get(protocol.HeaderRequest))
		_, _ = w.Write(blocks[path.Base(r.URL.Path)])
	}))
	q = &pb.OrdersRequest{Generation: 1, Term: 5, SliceMs: 10_000}
	for i := range count {
		plain := storetest.Random(uint64(i), size)
		h := protocol.HashOf(plain)
		blocks[h.String()] = plain
		q.Orders = append(q.Orders, &pb.Order{
			Id: uint64(i + 1), Kind: pb.OrderKind_ORDER_KIND_COPY, Hash: h[:], Version: &pb.Version{Generation: 1, Counter: 30},
			Sources: []string{source.Listener.Addr().String()}, Size: size, PlainSize: size,
		})
	}
	source.Start()
	client := rpc.NewClient(rpc.ClientConfig{})
	b.w = orders.New(orders.Config{
		Store: b.store, Client: client, Logger: slog.New(slog.DiscardHandler), Charge: func(int) (func(), error) { return func() {}, nil },
	})
	b.t.Cleanup(source.Close)
	b.t.Cleanup(client.Close)
	b.t.Cleanup(b.w.Close)
	return q, requests
}

// slowJournal calls beforeSync before each sync of the journal's content.
type slowJournal struct {
	durable.FS
	beforeSync func()
}

type slowFile struct {
	durable.File
	beforeSync func()
}

func (j slowJournal) Create(name string) (durable.File, error) {
	file, err := j.FS.Create(name)
	if err == nil && strings.Contains(name, "journal") {
		file = slowFile{file, j.beforeSync}
	}
	return file, err
}

func (f slowFile) Datasync() error {
	f.beforeSync()
	return f.File.Datasync()
}

// While the disk syncs one small copy, the next ones are fetched, each with one request.
func TestSmallCopiesDoNotWaitForEachOthersSync(t *testing.T) {
	const count = 24
	b := &bed{t: t}
	var requests *atomic.Int64
	var syncs atomic.Int64
	disk := slowJournal{crashfs.New(crashfs.Config{}), func() {
		if requests.Load() > 0 && syncs.Add(1) == 1 && !wait.For(func() bool { return requests.Load() >= count }) {
			t.Errorf("only %d blocks were fetched during the first sync", requests.Load())
		}
	}}
	var err error
	if b.store, err = store.Open(store.Config{Dirs: []store.Dir{{Path: "disk", FS: disk}}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.store.Close() })
	if err := b.store.SetRegistration(storetest.Cluster, storetest.Node, 1, []uint32{0}); err != nil {
		t.Fatal(err)
	}
	q, requests := b.orderSmallCopies(count)
	ans, err := b.w.CarryOut(t.Context(), q)
	if err != nil || requests.Load() != count || syncs.Load() == 0 || b.store.Disk(0).Blocks != count {
		t.Errorf("%d requests: %v, %v", requests.Load(), ans, err)
	}
}

func TestAcknowledgedCopiesSurviveAPowerCutAnywhere(t *testing.T) {
	for cut, isCut := int64(0), true; isCut; cut += tier.Pick[int64](13, 1, 1) {
		t.Run("", func(t *testing.T) {
			b := newBed(t)
			q, _ := b.orderSmallCopies(12)
			var changes atomic.Int64
			b.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
				if op.Verb.Changes() && changes.Add(1) > cut {
					return &crashfs.Fault{Err: crashfs.ErrCrashed, After: cut%2 == 0}
				}
				return nil
			})
			ans, _ := b.w.CarryOut(t.Context(), q)
			isCut = changes.Load() > cut
			restarted, err := store.Open(store.Config{Dirs: []store.Dir{{Path: "disk", FS: b.disk.Crash(uint64(cut))}}})
			if err != nil {
				t.Fatal(err)
			}
			defer restarted.Close()
			for i, a := range ans.GetAnswers() {
				_, err := restarted.Verify(t.Context(), protocol.Hash(q.Orders[i].Hash))
				if isPromised := a.Outcome == pb.Outcome_OUTCOME_HELD || !isCut; isPromised && err != nil {
					t.Errorf("after %d changes: %v, and then %v", cut, a, err)
				}
			}
		})
	}
}
