package rpc

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
	"github.com/ashlar/ashlar/protocol/trust"
)

// dialFrom connects to addr from an address of this machine.
func dialFrom(t *testing.T, from, addr string) net.Conn {
	t.Helper()
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).DialContext(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// watchWaiting returns a function that waits until n of the server's connections wait for a request. Call it before
// the server starts.
func watchWaiting(t *testing.T, s *Server) func(n int) {
	var conns sync.Map
	track := s.http.ConnState
	s.http.ConnState = func(conn net.Conn, state fasthttp.ConnState) {
		track(conn, state)
		conns.Store(conn.(*serverConn).limited, state != fasthttp.StateClosed)
	}
	return func(n int) {
		t.Helper()
		wait.Until(t, "the right connections wait for a request", func() bool {
			waiting := 0
			for c, open := range conns.Range {
				if open.(bool) && c.(*connlimit.Conn).Waits() {
					waiting++
				}
			}
			return waiting == n
		})
	}
}

// TestConnectionsPerAddress: at the limit of its address, a new connection replaces the one that has
// waited longest for a request. If all are in use, its request is refused.
func TestConnectionsPerAddress(t *testing.T) {
	s := NewServer(ServerConfig{MaxConnsPerAddress: 2})
	answer := make(chan struct{})
	s.HandleRaw("/slow", func(*fasthttp.RequestCtx) error { <-answer; return nil })
	Handle(s, "/v1/prepare", echo)
	awaitWaiting := watchWaiting(t, s)
	addr := startServer(t, s)
	const slow = "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n"
	var busy []net.Conn
	for range 2 {
		c := dial(t, addr)
		if _, err := io.WriteString(c, slow); err != nil {
			t.Fatal(err)
		}
		busy = append(busy, c)
	}
	wait.Until(t, "both requests are open", func() bool { return s.Stats().InFlight == 2 })
	third := dial(t, addr)
	if _, err := io.WriteString(third, slow); err != nil {
		t.Fatal(err)
	}
	if statuses, bodies := readAnswers(t, third); len(statuses) != 1 || statuses[0] != 429 || !strings.Contains(bodies[0], "127.0.0.1 has 2 connections in use") {
		t.Errorf("while both connections are in use, the third one gets %v %s, not 429", statuses, bodies)
	}
	close(answer)
	awaitWaiting(2)
	c := newTestClient(t, ClientConfig{})
	if err := c.Call(t.Context(), addr, "/v1/prepare", &pb.PrepareRequest{}, new(pb.PrepareAnswer)); err != nil {
		t.Errorf("while both connections are idle: %v", err)
	}
	if got := s.Stats(); got.ConnsRefused != 2 || got.Conns != 2 {
		t.Errorf("stats %+v, want 2 connections, and 2 above the limit", got)
	}
	_, _ = busy[0].Close(), busy[1].Close()
}

// TestOneAddressTakesNotAll: an address that has all connections of a server loses one to each new
// client, also if it has never sent a request.
func TestOneAddressTakesNotAll(t *testing.T) {
	tier.NeedLinux(t, "loopback addresses besides 127.0.0.1")
	s := NewServer(ServerConfig{MaxConns: 6, MaxConnsPerAddress: 100})
	Handle(s, "/v1/prepare", echo)
	addr := startServer(t, s)
	for range 6 {
		dialFrom(t, "127.0.0.2", addr)
	}
	wait.Until(t, "all connections are taken", func() bool { return s.Stats().Conns == 6 })
	for range 3 {
		c := newTestClient(t, ClientConfig{})
		if err := c.Call(t.Context(), addr, "/v1/prepare", &pb.PrepareRequest{}, new(pb.PrepareAnswer)); err != nil {
			t.Fatal(err)
		}
	}
	if got := s.Stats(); got.Conns != 6 || got.ConnsRefused != 3 {
		t.Errorf("stats %+v, want 6 connections, and 3 above the limit", got)
	}
}

// TestRequestUnderWayIsKept: a connection on which a request is arriving does not wait for one, so no
// new connection replaces it.
func TestRequestUnderWayIsKept(t *testing.T) {
	s := NewServer(ServerConfig{MaxConnsPerAddress: 2})
	Handle(s, "/v1/prepare", echo)
	awaitWaiting := watchWaiting(t, s)
	addr := startServer(t, s)
	sending := dial(t, addr)
	if _, err := io.WriteString(sending, "POST /v1/prepare HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{"); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the connection is open", func() bool { return s.Stats().Conns == 1 })
	awaitWaiting(0)
	idle := dial(t, addr)
	awaitWaiting(1)
	c := newTestClient(t, ClientConfig{})
	if err := c.Call(t.Context(), addr, "/v1/prepare", &pb.PrepareRequest{}, new(pb.PrepareAnswer)); err != nil {
		t.Error(err)
	}
	if _, err := io.WriteString(sending, "}"); err != nil {
		t.Fatal(err)
	}
	if statuses, _ := readAnswers(t, sending); len(statuses) != 1 || statuses[0] != 200 {
		t.Errorf("the request that was arriving gets %v, not 200", statuses)
	}
	_ = idle.Close()
}

// TestServersGetIn: while a client has all connections in use, and more clients wait, those who use the paths
// of servers and operators are served, on the same connection again and again.
func TestServersGetIn(t *testing.T) {
	s := NewServer(ServerConfig{MaxConnsPerAddress: 2, Roles: trust.Table{"/slow": trust.Anybody, protocol.PathPrepare: trust.Meta}})
	answer := make(chan struct{})
	s.HandleRaw("/slow", func(*fasthttp.RequestCtx) error { <-answer; return nil })
	Handle(s, protocol.PathPrepare, echo)
	addr := startServer(t, s)
	var busy []net.Conn
	for range 2 {
		c := dial(t, addr)
		if _, err := io.WriteString(c, "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		busy = append(busy, c)
	}
	wait.Until(t, "both requests are open", func() bool { return s.Stats().InFlight == 2 })
	server := newTestClient(t, ClientConfig{MaxConnsPerHost: 1})
	for round := range 3 {
		if err := server.Call(t.Context(), addr, protocol.PathPrepare, &pb.PrepareRequest{}, new(pb.PrepareAnswer)); err != nil {
			t.Errorf("round %d: %v", round, err)
		}
		for range connlimit.MaxGuests {
			busy = append(busy, dial(t, addr))
		}
		wait.Until(t, "silent guests wait", func() bool { return s.Stats().Conns == 2+connlimit.MaxGuests })
	}
	close(answer)
	for _, c := range busy {
		_ = c.Close()
	}
}

// TestHealthChecksTakeNoPlace: health checks are answered when all connections are in use. But those who send them
// do not keep servers out, because nobody needs a certificate for them.
func TestHealthChecksTakeNoPlace(t *testing.T) {
	s := NewServer(ServerConfig{MaxConnsPerAddress: 1, Roles: trust.Table{"/slow": trust.Anybody, "/healthz": trust.Open, protocol.PathPrepare: trust.Meta}})
	answer := make(chan struct{})
	s.HandleRaw("/slow", func(*fasthttp.RequestCtx) error { <-answer; return nil })
	s.HandleRaw("/healthz", func(*fasthttp.RequestCtx) error { return nil })
	Handle(s, protocol.PathPrepare, echo)
	addr := startServer(t, s)
	busy := dial(t, addr)
	if _, err := io.WriteString(busy, "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the request is open", func() bool { return s.Stats().InFlight == 1 })
	for range connlimit.MaxGuests {
		c := dial(t, addr)
		if _, err := io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		status := make([]byte, len("HTTP/1.1 200"))
		if _, err := io.ReadFull(c, status); err != nil || string(status) != "HTTP/1.1 200" {
			t.Fatalf("a health check gets %q: %v", status, err)
		}
	}
	if err := newTestClient(t, ClientConfig{}).Call(t.Context(), addr, protocol.PathPrepare, &pb.PrepareRequest{}, new(pb.PrepareAnswer)); err != nil {
		t.Errorf("a server: %v", err)
	}
	close(answer)
}

// TestGuestStays: a client above the limit is served if there is room again at its first request.
func TestGuestStays(t *testing.T) {
	s := NewServer(ServerConfig{MaxConnsPerAddress: 1})
	answer := make(chan struct{})
	s.HandleRaw("/slow", func(*fasthttp.RequestCtx) error { <-answer; return nil })
	addr := startServer(t, s)
	const slow = "GET /slow HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
	busy := dial(t, addr)
	if _, err := io.WriteString(busy, slow); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the request is open", func() bool { return s.Stats().InFlight == 1 })
	late := dial(t, addr)
	wait.Until(t, "the guest is there", func() bool { return s.Stats().Conns == 2 })
	close(answer)
	readAnswers(t, busy)
	wait.Until(t, "the first connection is closed", func() bool { return s.Stats().Conns == 1 })
	if _, err := io.WriteString(late, slow); err != nil {
		t.Fatal(err)
	}
	if statuses, bodies := readAnswers(t, late); len(statuses) != 1 || statuses[0] != 200 {
		t.Errorf("the guest gets %v %s, not 200", statuses, bodies)
	}
	if got := s.Stats().ConnsRefused; got != 0 {
		t.Errorf("%d connections were refused", got)
	}
}
