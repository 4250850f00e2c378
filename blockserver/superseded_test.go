package blockserver

import (
	"bytes"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// startLog responds to Register as the log does. A start that it does not know gets a new
// incarnation, and a past start is refused as stale.
type startLog struct {
	mu      sync.Mutex
	cluster protocol.ID
	starts  [][]byte
	// current is the number of the current start, from 1; incarnation is its incarnation.
	current, incarnation int
	generation           uint32
}

func newStartLog(r *registrar) *startLog {
	l := &startLog{cluster: r.cluster, generation: 1}
	r.setResponse(l.register)
	return l
}

func (l *startLog) register(q *pb.RegisterRequest) (*pb.RegisterAnswer, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.IndexFunc(l.starts, func(s []byte) bool { return bytes.Equal(s, q.GetStart()) }) + 1
	switch {
	case at == 0:
		l.starts = append(l.starts, q.GetStart())
		l.current = len(l.starts)
		l.incarnation++
	case at != l.current:
		return nil, protocol.Errorf(protocol.StaleRequest, "the node has started again since this request was made")
	}
	a := &pb.RegisterAnswer{Node: 7, Incarnation: uint64(l.incarnation), Cluster: l.cluster[:], Version: &pb.Version{Generation: l.generation, Counter: 50}}
	for i := range q.GetDisks() {
		a.DiskNumbers = append(a.DiskNumbers, uint32(i))
	}
	return a, nil
}

// applyOlderStart applies a Register request of an older start that was delayed.
func (l *startLog) applyOlderStart() {
	_, _ = l.register(&pb.RegisterRequest{Start: []byte("of a process before")})
}

func (l *startLog) changeLocked(fn func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fn()
}

// waitIncarnation waits until the node is registered with this incarnation.
func (n *node) waitIncarnation(want uint64) {
	n.t.Helper()
	if !wait.For(func() bool { st := n.Status(); return st.GetRegistered() && st.GetIncarnation() == want }) {
		n.t.Fatalf("registered %v as incarnation %d, not %d", n.Status().GetRegistered(), n.Status().GetIncarnation(), want)
	}
}

// A delayed Register request of an older start is applied after that of the current one.
// The log then has an incarnation that no process uses, until the node learns this from its
// orders and registers again.
func TestSupersededNodeRegistersAnew(t *testing.T) {
	t.Parallel()
	r := newRegistrar(t)
	log := newStartLog(r)
	n := startNode(t, configFor(t, r.addr))
	n.waitReady()
	h := n.putAt([]byte("stone"), "1.20")
	log.applyOlderStart()
	batch := func(term, incarnation uint64) response {
		_, a := n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: term, Node: 7, Incarnation: incarnation, Orders: []*pb.Order{deleteOrder(h, 30)}})
		return a
	}
	if _, a := n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: 5, Node: 7, Incarnation: 1}); a.StatusCode != http.StatusOK {
		t.Fatalf("orders for its own incarnation: %d %s", a.StatusCode, a.body)
	}
	n.wantKind(batch(4, 2), protocol.OrderRefused)
	n.waitIncarnation(1)
	n.wantKind(batch(5, 2), protocol.NotRegistered)
	n.waitIncarnation(3)
	if a := n.do(http.MethodGet, pathOf([]byte("stone")), nil); a.StatusCode != http.StatusOK {
		t.Errorf("an order of which nothing may be carried out was: %d", a.StatusCode)
	}
	asked := r.registerRequests()
	first, last := asked[0], asked[len(asked)-1]
	if len(asked) != 2 || bytes.Equal(first.GetStart(), last.GetStart()) || last.GetDisks()[0].GetAcks() == 0 {
		t.Errorf("%d questions; the last shows %v", len(asked), last)
	}
	// A delayed order with an older term changes nothing.
	if _, a := n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: 5, Node: 7, Incarnation: 2}); a.StatusCode != http.StatusOK {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
	if got := n.runOrder(copyOrder(h, 40)); got.GetAck().GetIncarnation() != 3 {
		t.Errorf("it acknowledges as %v", got)
	}
	n.awaitReadyz()
}

// The log applies a start, but its response is lost, and then applies a delayed request of an
// older start. Every retry of the first start is stale now, so the node must draw a new
// one.
func TestStaleStartIsDrawnAnew(t *testing.T) {
	t.Parallel()
	r := newRegistrar(t)
	log := newStartLog(r)
	lost := false
	r.setResponse(func(q *pb.RegisterRequest) (*pb.RegisterAnswer, error) {
		a, err := log.register(q)
		if !lost {
			lost = true
			log.applyOlderStart()
			return nil, protocol.Errorf(protocol.UnknownOutcome, "the answer is lost")
		}
		return a, err
	})
	dead := listen(t)
	_ = dead.Close()
	n := startNode(t, configFor(t, r.addr, dead.Addr().String()))
	n.waitReady()
	n.waitIncarnation(3)
	n.mustPut([]byte("now"))
}

// After a restore, the metadata knows the node as it was at the time of the backup. When
// the node gets orders of a higher generation than the one it was admitted in, it registers
// again, once.
func TestHigherGenerationRegistersAnew(t *testing.T) {
	t.Parallel()
	r := newRegistrar(t)
	log := newStartLog(r)
	n := startNode(t, configFor(t, r.addr))
	n.waitReady()
	log.changeLocked(func() { log.generation, log.incarnation = 2, 1<<32 })
	q := &pb.OrdersRequest{Generation: 2, Term: 1, Node: 7, Incarnation: 1}
	_, a := n.sendOrders(q)
	n.wantKind(a, protocol.NotRegistered)
	n.waitIncarnation(1<<32 + 1)
	if asked := r.registerRequests(); len(asked) != 2 || asked[1].GetHighestSeen().GetGeneration() != 2 {
		t.Errorf("asked %v", asked)
	}
	if _, a := n.sendOrders(q); a.StatusCode != http.StatusOK {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
}

// A node that was removed meanwhile learns so when it registers again.
func TestSupersededAndRemoved(t *testing.T) {
	t.Parallel()
	r := newRegistrar(t)
	newStartLog(r)
	n := startNode(t, configFor(t, r.addr))
	n.waitReady()
	r.setResponse(func(*pb.RegisterRequest) (*pb.RegisterAnswer, error) {
		return nil, protocol.Errorf(protocol.Removed, "go away")
	})
	_, a := n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: 1, Node: 7, Incarnation: 2})
	n.wantKind(a, protocol.NotRegistered)
	if err := waitUntilEnded(t, n); protocol.KindOf(err) != protocol.Removed {
		t.Errorf("ended with %v", err)
	}
}
