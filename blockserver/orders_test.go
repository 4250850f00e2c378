package blockserver

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/orders"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func newOrder(kind pb.OrderKind, h protocol.Hash, counter uint64, sources ...string) *pb.Order {
	return &pb.Order{Id: counter, Kind: kind, Hash: h[:], Version: &pb.Version{Generation: 1, Counter: counter}, Sources: sources}
}

func copyOrder(h protocol.Hash, o uint64, sources ...string) *pb.Order {
	return newOrder(pb.OrderKind_ORDER_KIND_COPY, h, o, sources...)
}

func deleteOrder(h protocol.Hash, t uint64) *pb.Order {
	return newOrder(pb.OrderKind_ORDER_KIND_DELETE, h, t)
}

func verifyOrder(h protocol.Hash, u uint64) *pb.Order {
	return newOrder(pb.OrderKind_ORDER_KIND_VERIFY, h, u)
}

// sendOrders sends a batch of orders as a leader does.
func (n *node) sendOrders(q *pb.OrdersRequest) (*pb.OrdersAnswer, response) {
	n.t.Helper()
	if m := n.member.Load(); m != nil && q.Id == nil {
		q = proto.CloneOf(q)
		q.Id = m.start // see confirmAny
	}
	body, err := q.MarshalVT()
	if err != nil {
		n.t.Fatal(err)
	}
	a := n.do(http.MethodPost, protocol.PathOrders, body, "Content-Type", protocol.TypeProtobuf, "Accept", protocol.TypeProtobuf)
	out := &pb.OrdersAnswer{}
	if a.StatusCode == http.StatusOK {
		if err := out.UnmarshalVT(a.body); err != nil {
			n.t.Fatal(err)
		}
	}
	return out, a
}

// runOrder sends one order and returns its response.
func (n *node) runOrder(o *pb.Order) *pb.OrderAnswer {
	n.t.Helper()
	got, a := n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: 5, Orders: []*pb.Order{o}})
	if len(got.GetAnswers()) != 1 || got.Answers[0].Id != o.Id {
		n.t.Fatalf("%d %s", a.StatusCode, a.body)
	}
	return got.Answers[0]
}

func (n *node) wantOutcome(o *pb.Order, want pb.Outcome, kind protocol.Kind) *pb.OrderAnswer {
	n.t.Helper()
	got := n.runOrder(o)
	if got.Outcome != want || protocol.Kind(got.Kind) != kind {
		n.t.Errorf("%v at %d: %v, want %v, %v", o.Kind, o.Version.Counter, got, want, kind)
	}
	return got
}

func (n *node) putAt(plain []byte, version string) protocol.Hash {
	n.t.Helper()
	if a := n.do(http.MethodPut, pathOf(plain), plain, protocol.HeaderVersion, version); a.StatusCode != http.StatusCreated {
		n.t.Fatalf("PUT: %d %s", a.StatusCode, a.body)
	}
	return protocol.HashOf(plain)
}

const (
	held   = pb.Outcome_OUTCOME_HELD
	none   = pb.Outcome_OUTCOME_NONE_BELOW
	kept   = pb.Outcome_OUTCOME_KEPT
	lost   = pb.Outcome_OUTCOME_LOST
	failed = pb.Outcome_OUTCOME_FAILED
)

// A delete order removes a file if and only if the file's version is below the order's. If
// the file stays, the response is a claim.
func TestOrderDelete(t *testing.T) {
	t.Parallel()
	n := startReady(t)
	h := n.putAt([]byte("stone"), "1.20")
	if a := n.wantOutcome(deleteOrder(h, 20), kept, 0); a.GetAck().GetVersion().GetCounter() != 20 || a.Ack.Node != 7 || a.Ack.Ack == 0 {
		t.Errorf("kept without a claim: %v", a)
	}
	n.wantOutcome(deleteOrder(h, 21), none, 0)
	n.wantOutcome(deleteOrder(h, 21), none, 0)
	n.wantEmpty()
	if a := n.do(http.MethodGet, pathOf([]byte("stone")), nil); a.StatusCode != http.StatusNotFound {
		t.Errorf("deleted and answered %d", a.StatusCode)
	}
}

// A copy order raises the version of a block that the node has. Other blocks it fetches and
// verifies, in one piece or in several.
func TestOrderCopy(t *testing.T) {
	t.Parallel()
	from, to := startReady(t), startReady(t)
	for _, size := range []int{0, 1, 100_000, 9<<20 + 5} {
		plain := randomBytes(uint64(size), size)
		h := from.putAt(plain, "1.20")
		a := to.wantOutcome(copyOrder(h, 30, "127.0.0.1:1", from.Addr()), held, 0)
		if a.GetAck().GetVersion().GetCounter() != 30 || a.Ack.PlainSize != uint32(size) {
			t.Fatalf("ack %v", a)
		}
		if got := to.do(http.MethodGet, pathOf(plain), nil); string(got.body) != string(plain) {
			t.Fatalf("%d bytes came back as %d", size, len(got.body))
		}
		if a := to.wantOutcome(copyOrder(h, 25), held, 0); a.GetAck().GetVersion().GetCounter() != 30 {
			t.Errorf("a lower copy order: %v", a)
		}
		if a := to.wantOutcome(copyOrder(h, 40), held, 0); a.GetAck().GetVersion().GetCounter() != 40 {
			t.Errorf("a touch: %v", a)
		}
	}
	to.wantNoLease()
	missing := protocol.HashOf([]byte("nowhere"))
	to.wantOutcome(copyOrder(missing, 30, from.Addr()), failed, protocol.NotFound)
	to.wantOutcome(copyOrder(missing, 30), failed, protocol.InvalidArgument)
}

// If a source sends bad bytes, the next source is asked.
func TestOrderCopyFromALiar(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	bad, good, to := startReady(t), startReady(t), startReady(t)
	plain := randomBytes(3, 9<<20)
	h := bad.putAt(plain, "1.20")
	good.putAt(plain, "1.20")
	flipByte(t, bad, h)
	to.wantOutcome(copyOrder(h, 30, bad.Addr(), good.Addr()), held, 0)
	if got := to.do(http.MethodGet, pathOf(plain), nil); string(got.body) != string(plain) {
		t.Fatalf("%d bytes came back", len(got.body))
	}
}

// If a source reports a wrong size, the block is fetched from the next source alone.
func TestOrderCopyAfterAWrongSize(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	good := startReady(t)
	for _, size := range []int{100, 9 << 20} {
		plain := randomBytes(7, size)
		h := good.putAt(plain, "1.20")
		for _, said := range []int{size / 2, size + 1} {
			to := startReady(t)
			bad := serveSizeOnly(t, said)
			to.wantOutcome(copyOrder(h, 30, bad, good.Addr()), held, 0)
			if got := to.do(http.MethodGet, pathOf(plain), nil); string(got.body) != string(plain) {
				t.Fatalf("%d bytes came back of %d, after a source that said %d", len(got.body), size, said)
			}
		}
	}
}

// serveSizeOnly starts a blockserver that reports a size for every block and has none. It
// returns the server's address.
func serveSizeOnly(t *testing.T, size int) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(protocol.HeaderRequest, r.Header.Get(protocol.HeaderRequest))
		if r.Method != http.MethodHead {
			http.Error(w, "gone", http.StatusNotFound)
			return
		}
		w.Header().Set("Content-Length", strconv.Itoa(size))
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// A bad file is moved to quarantine before the response Lost, and stays known there.
func TestOrderVerify(t *testing.T) {
	t.Parallel()
	n := startReady(t)
	h := n.putAt(randomBytes(1, 5000), "1.20")
	if a := n.wantOutcome(verifyOrder(h, 20), held, 0); a.GetAck().GetVersion().GetCounter() != 20 {
		t.Errorf("%v", a)
	}
	flipByte(t, n, h)
	n.wantOutcome(verifyOrder(h, 20), lost, 0)
	n.wantOutcome(verifyOrder(h, 20), lost, 0)
	n.wantOutcome(verifyOrder(protocol.HashOf(nil), 20), lost, 0)
	if a := n.do(http.MethodGet, protocol.PathBlocks+"/"+h.String(), nil); a.StatusCode != http.StatusGone {
		t.Errorf("a bad file answered %d", a.StatusCode)
	}
	n.wantOutcome(deleteOrder(h, 21), none, 0)
}

// flipByte flips a byte in the middle of the block's file.
func flipByte(t *testing.T, n *node, h protocol.Hash) {
	t.Helper()
	path := filepath.Join(n.cfg.Data[0].Path, "data", h.String()[:2], h.String()[2:4], h.String())
	if err := os.Chmod(path, 0o600); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)/2] ^= 1
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// Batches of lower generations and terms are refused as a whole. For generations that holds
// after a restart too.
func TestOrdersOfADeposedLeader(t *testing.T) {
	t.Parallel()
	registrar := newRegistrar(t)
	cfg := configFor(t, registrar.addr)
	n := startNode(t, cfg)
	n.waitReady()
	batch := func(generation uint32, term uint64) (a response) {
		// With a new generation, the node first registers again.
		if !wait.For(func() bool {
			_, a = n.sendOrders(&pb.OrdersRequest{Generation: generation, Term: term})
			return a.kind() != protocol.NotRegistered.String()
		}) {
			t.Fatal("not registered in time")
		}
		return a
	}
	for _, c := range []struct {
		generation uint32
		term       uint64
		refused    bool
	}{{1, 5, false}, {1, 5, false}, {1, 4, true}, {2, 1, false}, {1, 9, true}, {2, 0, true}, {2, 7, false}} {
		a := batch(c.generation, c.term)
		if c.refused {
			n.wantKind(a, protocol.OrderRefused)
		} else if a.StatusCode != http.StatusOK {
			t.Errorf("generation %d, term %d: %d %s", c.generation, c.term, a.StatusCode, a.body)
		}
	}
	n.stop()
	n = startNode(t, cfg)
	n.waitReady()
	n.wantKind(batch(1, 100), protocol.OrderRefused)
	if a := batch(2, 1); a.StatusCode != http.StatusOK {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
}

// TestOrdersBehindADeleteThatHangs: a node has a delete that hangs, and a leader of a new
// generation sends orders. The response is Busy within the time slice of its batch. When the
// delete has ended, the leader is admitted.
func TestOrdersBehindADeleteThatHangs(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(crashfs.Config{})
	cfg := configFor(t, newRegistrar(t).addr)
	cfg.Data = []store.Dir{{Path: "disk", FS: disk}}
	n := startNode(t, cfg)
	n.waitReady()
	h := n.putAt([]byte("stone"), "1.20")
	if _, a := n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: 5}); a.StatusCode != http.StatusOK {
		t.Fatalf("%d %s", a.StatusCode, a.body)
	}
	begun, released := make(chan struct{}), make(chan struct{})
	goOn := sync.OnceFunc(func() { close(released) })
	t.Cleanup(goOn)
	disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		// The node also writes in the background, so only this operation shows that the delete has begun.
		if op.Verb == crashfs.VerbRemove && strings.HasSuffix(op.Name, h.String()) {
			close(begun)
			<-released
		}
		return nil
	})
	deleted := make(chan response, 1)
	go func() {
		_, a := n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: 5, Orders: []*pb.Order{deleteOrder(h, 30)}})
		deleted <- a
	}()
	<-begun
	for range 2 * 4 {
		_, a := n.sendOrders(&pb.OrdersRequest{Generation: 2, Term: 1, SliceMs: 1})
		n.wantKind(a, protocol.Busy)
	}
	if n.Node() != 7 {
		t.Error("superseded before the new generation was let in")
	}
	goOn()
	if a := <-deleted; a.StatusCode != http.StatusOK {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
	if !wait.For(func() bool {
		_, a := n.sendOrders(&pb.OrdersRequest{Generation: 2, Term: 1})
		return a.StatusCode == http.StatusOK
	}) {
		t.Error("not let in when the delete has ended")
	}
}

func TestOrdersRefused(t *testing.T) {
	t.Parallel()
	n := startReady(t)
	h := n.putAt([]byte("stone"), "1.20")
	n.wantOutcome(newOrder(9, h, 30), failed, protocol.Unsupported)
	n.wantOutcome(&pb.Order{Kind: pb.OrderKind_ORDER_KIND_DELETE, Hash: h[:]}, failed, protocol.InvalidArgument)
	n.wantOutcome(&pb.Order{Kind: pb.OrderKind_ORDER_KIND_DELETE, Hash: h[:5], Version: &pb.Version{Counter: 9}}, failed, protocol.InvalidArgument)
	_, a := n.sendOrders(&pb.OrdersRequest{Generation: 1, Orders: make([]*pb.Order, orders.MaxBatch+1)})
	n.wantKind(a, protocol.TooLarge)
	_, a = n.sendOrders(&pb.OrdersRequest{Generation: protocol.MaxGeneration + 1, Term: 5})
	n.wantKind(a, protocol.InvalidArgument)
	_, a = n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: 5, Node: 8, Orders: []*pb.Order{deleteOrder(h, 30)}})
	n.wantKind(a, protocol.OrderRefused)
	if got, _ := n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: 5, Node: 7}); got.Node != 7 || got.Incarnation != 3 || got.FreeSlots == 0 {
		t.Errorf("answered by %v", got)
	}
	early := startNode(t, configFor(t, "127.0.0.1:1"))
	_, a = early.sendOrders(&pb.OrdersRequest{Generation: 1, Orders: []*pb.Order{deleteOrder(h, 30)}})
	early.wantKind(a, protocol.NotRegistered)
	body, err := (&pb.OrdersRequest{Generation: 1, Term: 9}).MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	a = n.do(http.MethodPost, protocol.PathOrders, body, "Content-Type", protocol.TypeProtobuf, protocol.HeaderCluster, protocol.ID{9}.String())
	n.wantKind(a, protocol.WrongCluster)
}
