package rpc

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func health(ctx *fasthttp.RequestCtx) error {
	ctx.SetBodyString("ok")
	return nil
}

// TestRoles: with TLS, a path serves the roles of the table only, and says so.
func TestRoles(t *testing.T) {
	a := trusttest.New(t)
	s := NewServer(ServerConfig{
		Cluster: inTestCluster, Trust: trusttest.Open(t, a.Issue(trust.Meta)),
		Roles: trust.Table{protocol.PathPrepare: trust.Anybody, protocol.PathOrders: trust.Meta | trust.Admin, "/healthz": trust.Open},
	})
	Handle(s, protocol.PathPrepare, echo)
	Handle(s, protocol.PathOrders, echo)
	s.HandleRaw("/healthz", health)
	addr := startServer(t, s)
	call := func(files trust.Files, path string) error {
		c := newTestClient(t, ClientConfig{Trust: trusttest.Open(t, files), Servers: trust.Meta})
		return c.Call(t.Context(), addr, path, &pb.PrepareRequest{}, &pb.PrepareAnswer{})
	}
	if err := call(a.Issue(trust.Client), protocol.PathPrepare); err != nil {
		t.Fatal(err)
	}
	if err := call(a.Issue(trust.Admin), protocol.PathOrders); err != nil {
		t.Fatal(err)
	}
	e := wantKind(t, call(a.Issue(trust.Client), protocol.PathOrders), protocol.Unauthorized)
	if !strings.Contains(e.Detail, "role meta or admin") || !strings.Contains(e.Detail, "the role client") {
		t.Errorf("the refusal does not name the roles: %s", e.Detail)
	}
	// Nothing was asked, so other servers may still answer.
	wantKind(t, call(trusttest.New(t).Issue(trust.Client), protocol.PathPrepare), protocol.Unavailable)
	plain := newTestClient(t, ClientConfig{})
	wantKind(t, plain.Call(t.Context(), addr, protocol.PathPrepare, &pb.PrepareRequest{}, &pb.PrepareAnswer{}), protocol.Unauthorized)

	for path, want := range map[string]string{"/healthz": "ok", protocol.PathPrepare: "no certificate was presented"} {
		if body := withoutCertificate(t, a, addr, path); !strings.Contains(body, want) {
			t.Errorf("%s without a certificate: %s", path, body)
		}
	}
}

// TestNobodyIsForgotten: a server with TLS does not serve a path that the table lacks.
func TestNobodyIsForgotten(t *testing.T) {
	s := NewServer(ServerConfig{Trust: trusttest.Open(t, trusttest.New(t).Issue(trust.Meta)), Roles: trust.Table{"/healthz": trust.Open}})
	s.HandleRaw("/healthz", health)
	s.HandleRaw("/b/", health)
	s.HandleRaw("/a", health)
	if err := s.CheckRoles(); err == nil || !strings.Contains(err.Error(), "[/a /b/ /healthz]") {
		t.Errorf("the check says %v", err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(ln); err == nil {
		t.Error("it serves")
	}
}

// TestClosedUnderTLS: a connection that the server has closed meanwhile is not used again, so a
// request that must not be repeated is not lost on it.
func TestClosedUnderTLS(t *testing.T) {
	a := trusttest.New(t)
	s := NewServer(ServerConfig{Trust: trusttest.Open(t, a.Issue(trust.Meta)), Roles: trust.Table{protocol.PathPrepare: trust.Anybody}, IdleTimeout: 20 * time.Millisecond})
	Handle(s, protocol.PathPrepare, echo)
	addr := startServer(t, s)
	c := newTestClient(t, ClientConfig{Trust: trusttest.Open(t, a.Issue(trust.Client)), Servers: trust.Meta})
	for range 3 {
		if err := c.Call(t.Context(), addr, protocol.PathPrepare, &pb.PrepareRequest{}, &pb.PrepareAnswer{}); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "the server closes the connection", func() bool { return s.Stats().Conns == 0 })
	}
}

// TestReplacedCertificate: a pooled connection does not get a client refused for a certificate that it no longer has.
func TestReplacedCertificate(t *testing.T) {
	a := trusttest.New(t)
	server, own := trusttest.Open(t, a.Issue(trust.Meta)), trusttest.Open(t, a.Issue(trust.Client))
	s := NewServer(ServerConfig{Trust: server, Roles: trust.Table{protocol.PathPrepare: trust.Anybody}})
	Handle(s, protocol.PathPrepare, echo)
	addr := startServer(t, s)
	c := newTestClient(t, ClientConfig{Trust: own, Servers: trust.Meta})
	call := func() error {
		return c.Call(t.Context(), addr, protocol.PathPrepare, &pb.PrepareRequest{}, &pb.PrepareAnswer{})
	}
	if err := call(); err != nil {
		t.Fatal(err)
	}
	server.Revoke([]protocol.ID{own.ID()})
	own.ReadFrom(a.Issue(trust.Client))
	if err := call(); err != nil {
		t.Fatalf("with the new certificate: %v", err)
	}
	server.Revoke([]protocol.ID{own.ID()})
	wantKind(t, call(), protocol.Unauthorized)
}

// TestNoWaitForAHandshake: a server that refuses connections, as above its limit, waits for none of
// their handshakes meanwhile.
func TestNoWaitForAHandshake(t *testing.T) {
	a := trusttest.New(t)
	s := NewServer(ServerConfig{Trust: trusttest.Open(t, a.Issue(trust.Meta)), Roles: trust.Table{protocol.PathPrepare: trust.Anybody}, MaxConnsPerAddress: 1})
	Handle(s, protocol.PathPrepare, echo)
	addr := startServer(t, s)
	for range 3 { // the first one has the only place and says nothing, like the others
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
	}
	wait.Until(t, "both others are refused", func() bool { return s.Stats().ConnsRefused == 2 })
}

// withoutCertificate asks as a probe does, which trusts the authority and has no certificate.
func withoutCertificate(t *testing.T, a *trusttest.Authority, addr, path string) string {
	t.Helper()
	resp, err := a.HTTP().Get("https://" + addr + path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
