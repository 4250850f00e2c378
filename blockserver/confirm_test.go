package blockserver

import (
	"bytes"
	"encoding/hex"
	"net/http"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// leader is a registrar that confirms the one request whose id is its address.
type leader struct {
	*registrar
	log *startLog
	// The lock of log guards these.
	counter uint64
	deposed bool
}

func newLeader(t *testing.T, generation uint32) *leader {
	r := startRegistrar(t, nil, func() uint32 { return generation })
	l := &leader{registrar: r, log: newStartLog(r), counter: latest}
	l.log.changeLocked(func() { l.log.generation = generation })
	r.confirms.Store(new(func(q *pb.ConfirmRequest) (*pb.ConfirmAnswer, error) {
		l.log.mu.Lock()
		defer l.log.mu.Unlock()
		if l.deposed {
			return nil, protocol.Errorf(protocol.Unavailable, "no leader")
		}
		ans := &pb.ConfirmAnswer{Sent: string(q.GetId()) == r.addr, Version: &pb.Version{Generation: generation, Counter: l.counter}}
		if l.log.current > 0 {
			ans.Start = l.log.starts[l.log.current-1]
		}
		return ans, nil
	}))
	return l
}

func (l *leader) depose() { l.log.changeLocked(func() { l.deposed = true }) }

func (l *leader) order(n *node, orders ...*pb.Order) response {
	_, a := n.sendOrders(&pb.OrdersRequest{Generation: l.log.generation, Term: 1, Id: []byte(l.addr), Orders: orders})
	return a
}

func (n *node) wantStone(status int) {
	n.t.Helper()
	if a := n.do(http.MethodGet, pathOf([]byte("stone")), nil); a.StatusCode != status {
		n.t.Errorf("GET of the block: %d, not %d", a.StatusCode, status)
	}
}

func TestNodeObeysOnlyWhatItsLeaderConfirms(t *testing.T) {
	t.Parallel()
	own, clone := newLeader(t, 1), newLeader(t, 1)
	n := startNode(t, configFor(t, own.addr))
	n.waitReady()
	remove := deleteOrder(n.putAt([]byte("stone"), "1.20"), 30)

	n.wantKind(clone.order(n, remove), protocol.PreconditionFailed)
	// The high term of a clone must not lock the real leader out.
	_, a := n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: 99, Incarnation: 9, Orders: []*pb.Order{remove}})
	n.wantKind(a, protocol.PreconditionFailed)
	n.wantKind(n.do(http.MethodPut, protocol.PathMetadata+"/0", nil, protocol.HeaderOrder, hex.EncodeToString([]byte(clone.addr))), protocol.PreconditionFailed)
	if _, err := n.noteFirstLock(t.Context(), &pb.FirstLockRequest{First: &pb.Version{Generation: 1, Counter: 5}, Id: []byte(clone.addr)}); err == nil || n.firstLock() != nil {
		t.Errorf("the node has taken a clone's first lock: %v", err)
	}
	n.wantStone(http.StatusOK)

	own.order(n, remove)
	n.wantStone(http.StatusNotFound)
}

func TestNodeFollowsALaterGenerationOnlyWithoutALeader(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	own, listed, trial := newLeader(t, 1), newLeader(t, 2), newLeader(t, 3)
	cfg := configFor(t, own.addr)
	n := startNode(t, cfg)
	n.waitReady()
	n.putAt([]byte("stone"), "1.20")
	n.stop()
	cfg.Metaservers, cfg.electionWait = []string{listed.addr, own.addr}, 3*time.Second
	cfg.confirmTimeout = timeout // A leader that responds late would count as none.
	n = startNode(t, cfg)
	n.waitReady()
	want := func(generation uint32, leader string) {
		t.Helper()
		if got, found := n.ownGeneration(), n.findLeader(t.Context()); got != generation || found != leader {
			t.Fatalf("generation %d with the leader %q, not %d with %q", got, found, generation, leader)
		}
	}
	n.wantKind(listed.order(n), protocol.PreconditionFailed)
	want(1, own.addr)
	own.depose()
	n.wantKind(trial.order(n), protocol.Unavailable)
	want(1, "")
	n.wantKind(listed.order(n), protocol.NotRegistered)
	want(2, listed.addr)
}

func TestOperatorCanReplaceALeader(t *testing.T) {
	t.Parallel()
	n := startNode(t, configFor(t, newLeader(t, 1).addr))
	n.waitReady()
	_, a := n.sendOrders(&pb.OrdersRequest{Generation: 1, Term: 1, ReplacesLeader: true})
	n.wantKind(a, protocol.PreconditionFailed)
	_, a = n.sendOrders(&pb.OrdersRequest{Generation: 2, Term: 1, ReplacesLeader: true})
	n.wantKind(a, protocol.NotRegistered)
}

func TestNodeReportsARollbackBeforeItObeys(t *testing.T) {
	t.Parallel()
	own := newLeader(t, 1)
	cfg := configFor(t, own.addr)
	n := startNode(t, cfg)
	n.waitReady()
	h := n.putAt([]byte("stone"), "1.60")
	own.log.changeLocked(func() { own.counter = 59 })
	n.wantKind(own.order(n, deleteOrder(h, 70)), protocol.NotRegistered)
	n.waitIncarnation(2)
	n.wantStone(http.StatusOK)
	if shown := own.registerRequests()[1].GetHighestSeen(); shown.GetCounter() != 60 {
		t.Errorf("the node shows %v", shown)
	}
}

func TestNodeNoticesThatACopyHasTakenItsPlace(t *testing.T) {
	t.Parallel()
	own := newLeader(t, 1)
	cfg := configFor(t, own.addr)
	cfg.confirmEvery = time.Millisecond
	n := startNode(t, cfg)
	n.waitReady()
	own.log.applyOlderStart()
	n.waitIncarnation(3)
	asked := own.registerRequests()
	if last := asked[1].GetLastStarts(); len(last) != 1 || !bytes.Equal(last[0], asked[0].GetStart()) {
		t.Errorf("the disk shows the starts %x, not %x", last, asked[0].GetStart())
	}
}
