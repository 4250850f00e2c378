package rpc

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/network/connpair"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// pairBed is a server and a client with a key in one process, which have exchanged their first request.
type pairBed struct {
	relayBed
	server *Server
	client *Client
	gate   gate
	// written counts the bytes that the client has written to sockets.
	written atomic.Int64
}

type countingConn struct {
	*net.TCPConn
	written *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	c.written.Add(int64(len(p)))
	return c.TCPConn.Write(p)
}

func newPairBed(t *testing.T, cfg ServerConfig) *pairBed {
	b := &pairBed{gate: newGate()}
	b.authority, b.key = trusttest.New(t), access.Key{ID: access.MakeID([10]byte{1}), Secret: access.Secret{1}}
	cfg.Cluster, cfg.Trust, cfg.FindKey, cfg.Pairs = inTestCluster, b.issue(t, trust.Meta), b.findKey, new(connpair.Table)
	cfg.Roles = trust.Table{protocol.PathPrepare: trust.Anybody, "/wait": trust.Anybody, protocol.PathOrders: trust.Meta}
	b.server = NewServer(cfg)
	Handle(b.server, protocol.PathPrepare, func(ctx context.Context, q *pb.PrepareRequest) (*pb.PrepareAnswer, error) {
		b.caller.Store(caller{KeyOf(ctx), CertificateOf(ctx), Caller(ctx)})
		return echo(ctx, q)
	})
	Handle(b.server, "/wait", b.gate.handle)
	Handle(b.server, protocol.PathOrders, echo)
	b.leader, _ = serveOn(t, b.server)
	t.Cleanup(func() { _ = b.server.Shutdown(context.Background()) })
	b.client = newTestClient(t, ClientConfig{
		Trust: b.issue(t, trust.Client), Servers: trust.Meta, Key: b.key, Pairs: cfg.Pairs,
		WrapConn: func(c net.Conn) net.Conn { return countingConn{c.(*net.TCPConn), &b.written} },
	})
	if err := b.send(t.Context(), protocol.PathPrepare, 3); err != nil {
		t.Fatal(err)
	}
	b.written.Store(0)
	return b
}

func (b *pairBed) send(ctx context.Context, path string, size int) error {
	var answer pb.PrepareAnswer
	err := b.client.Call(ctx, b.leader, path, &pb.PrepareRequest{Hashes: make([]byte, size)}, &answer)
	if err == nil && answer.GetLayoutVersion() != uint64(size) {
		return errors.New("the response belongs to another request")
	}
	return err
}

func TestInProcessCallsHaveTheRightsOfTheirConnection(t *testing.T) {
	b := newPairBed(t, ServerConfig{MaxBody: 1 << 20})
	overSocket := b.caller.Load()
	for _, size := range []int{0, 3, 500_000} {
		b.caller.Store(caller{})
		if err := b.send(t.Context(), protocol.PathPrepare, size); err != nil || b.caller.Load() != overSocket {
			t.Fatalf("%d bytes: the caller was %v, and is %v: %v", size, overSocket, b.caller.Load(), err)
		}
	}
	wantKind(t, b.send(t.Context(), protocol.PathOrders, 3), protocol.Unauthorized)
	wantKind(t, b.send(t.Context(), protocol.PathPrepare, 2<<20), protocol.TooLarge)
	wantKind(t, b.send(t.Context(), "/nowhere", 3), protocol.NotFound)

	b.key.Secret[0]++
	wantKind(t, b.send(t.Context(), protocol.PathPrepare, 3), protocol.Unauthorized)
	b.key.Secret[0]--
	b.server.cfg.Trust.Revoke([]protocol.ID{b.client.cfg.Trust.ID()})
	wantKind(t, b.send(t.Context(), protocol.PathPrepare, 3), protocol.Unauthorized)
	if n := b.written.Load(); n != 0 {
		t.Errorf("%d bytes went through a socket", n)
	}
}

func TestInProcessCallsAvoidARevokedServer(t *testing.T) {
	b := newPairBed(t, ServerConfig{})
	b.client.cfg.Trust.Revoke([]protocol.ID{b.server.cfg.Trust.ID()})
	wantKind(t, b.send(t.Context(), protocol.PathPrepare, 3), protocol.Unavailable)
}

func TestInProcessCallsEndWithTheirContext(t *testing.T) {
	b := newPairBed(t, ServerConfig{})
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-b.gate.entered
		cancel()
	}()
	wantKind(t, b.send(ctx, "/wait", 5), protocol.UnknownOutcome)
	close(b.gate.open)
	for size := range 3 {
		if err := b.send(t.Context(), protocol.PathPrepare, size); err != nil {
			t.Fatal(err)
		}
	}
}

func TestInProcessCallsKeepTheClientsLimits(t *testing.T) {
	late := newPairBed(t, ServerConfig{})
	late.client.cfg.Timeout = -time.Second
	wantKind(t, late.send(t.Context(), protocol.PathPrepare, 3), protocol.Unavailable)
	if n := late.server.Stats().Requests; n != 1 {
		t.Errorf("the server has had %d requests, so a late one has run", n)
	}
	small := newPairBed(t, ServerConfig{})
	small.client.cfg.MaxAnswer = 1
	wantKind(t, small.send(t.Context(), protocol.PathPrepare, 3), protocol.UnknownOutcome)
}

func TestInProcessCallsOutliveTheirConnection(t *testing.T) {
	b := newPairBed(t, ServerConfig{IdleTimeout: 20 * time.Millisecond})
	for range 3 {
		wait.Until(t, "the server closes the connection", func() bool { return b.server.Stats().Conns == 0 })
		for size := range 3 {
			if err := b.send(t.Context(), protocol.PathPrepare, size); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestShutdownWaitsForInProcessCalls(t *testing.T) {
	b := newPairBed(t, ServerConfig{})
	called, stopped := make(chan error, 1), make(chan error, 1)
	go func() { called <- b.send(t.Context(), "/wait", 5) }()
	<-b.gate.entered
	go func() { stopped <- b.server.Shutdown(t.Context()) }()
	wait.Until(t, "the idle socket is closed", func() bool { return b.server.Stats().Conns == 0 })
	ended, end := context.WithCancel(t.Context())
	end()
	if err := b.server.awaitInProcess(ended); err == nil || b.server.base.Err() != nil {
		t.Error("the call does not count as open")
	}
	wantKind(t, b.send(t.Context(), protocol.PathPrepare, 3), protocol.Unavailable)
	close(b.gate.open)
	if err := errors.Join(<-called, <-stopped); err != nil {
		t.Error(err)
	}
}

// The socket of a relayed connection ends at the relay, which must not take the requests for its own.
func TestARelayInTheProcessOnlyRelays(t *testing.T) {
	far := newRelayBed(t, false)
	pairs := new(connpair.Table)
	near := NewServer(ServerConfig{Cluster: inTestCluster, Pairs: pairs, MayRelay: func(context.Context, string) bool { return true }})
	handleError(near, protocol.PathPrepare, errors.New("the relay has served the request"))
	via, _ := serveOn(t, near)
	t.Cleanup(func() { _ = near.Shutdown(context.Background()) })
	c := newTestClient(t, ClientConfig{Pairs: pairs})
	h, err := c.host(far.leader)
	if err != nil {
		t.Fatal(err)
	}
	relayed, err := c.connect(t.Context(), far.leader, via, trust.Meta)
	if err != nil {
		t.Fatal(err)
	}
	h.slots <- struct{}{}
	h.release(relayed, true)
	for range 2 {
		if err := far.call(t, c); err != nil {
			t.Fatal(err)
		}
	}
	if h.takeIdle() != relayed {
		t.Error("the calls were not relayed")
	}
	_ = relayed.Close()
}

func TestTheGoroutineOfInProcessCallsEndsWithItsConnection(t *testing.T) {
	b := newPairBed(t, ServerConfig{})
	if err := b.send(t.Context(), protocol.PathPrepare, 3); err != nil {
		t.Fatal(err)
	}
	handlers := b.client.hosts[b.leader].idle[0].handlers
	b.client.Close()
	select {
	case <-handlers:
	default:
		t.Error("it still waits for calls")
	}
}
