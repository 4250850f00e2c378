package rpc

import (
	"context"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// A tunnel carries a client's connection to a server through a metaserver, the relay:
//
//	client ── pathRelay, the server's address ──▶ relay ── pathRelayed, the client's IP address ──▶ server
//
// After the response, each of the two connections carries only the client's bytes. So TLS and the proof of the access key
// are end to end, and the server authenticates the client as always. It trusts the relay only for the client's IP address,
// which policies and the audit log need.
const (
	pathRelay     = "/v1/relay"
	pathRelayed   = "/v1/relayed"
	headerAddress = "Ashlar-Address"

	tunnelIsOpen = "HTTP/1.1 204 No Content\r\n\r\n"
)

// newBuiltInRoutes returns the routes that every Server has.
func newBuiltInRoutes() map[string]*route {
	return map[string]*route{
		mtuprobe.Path: probeRoute,
		pathRelay:     {post: true, waits: true, roles: trust.Anybody, serve: (*exchange).relay},
		pathRelayed:   {post: true, waits: true, roles: trust.Meta, serve: (*exchange).serveRelayed},
	}
}

// openTunnel returns a connection to server on which a request to path has been granted.
func (c *Client) openTunnel(ctx context.Context, server string, roles trust.Roles, path, address string) (net.Conn, error) {
	cn, err := c.connect(ctx, server, "", roles)
	if err != nil {
		return nil, err
	}
	var req fasthttp.Request
	var resp fasthttp.Response
	req.Header.SetMethod(fasthttp.MethodPost)
	req.Header.SetHost(server)
	req.Header.SetRequestURI(path)
	req.Header.Set(headerAddress, address)
	cn.authorize(&req)
	err = cn.exchange(ctx, time.Now().Add(DialTimeout), &req, &resp, maxProblem)
	switch {
	case err != nil:
	case resp.StatusCode() != fasthttp.StatusNoContent:
		err = readProblem(&resp)
	case !cn.isReusable():
		err = net.ErrClosed
	default:
		return cn.Conn, cn.SetDeadline(time.Time{})
	}
	_ = cn.Close()
	return nil, protocol.Errorf(protocol.Unavailable, "%s does not relay: %v", server, err)
}

// relay copies the bytes between the caller and the server that it names, until one of them closes its connection.
func (x *exchange) relay() error {
	s, to := x.server, string(x.http.Request.Header.Peek(headerAddress))
	if s.cfg.MayRelay == nil || !s.cfg.MayRelay(x.context(), to) {
		return protocol.Errorf(protocol.NotFound, "this server does not relay to %s", protocol.Quote(to))
	}
	if err := s.tunnels.Take(x.sender, 1); err != nil {
		return err
	}
	defer s.tunnels.Give(x.sender, 1)
	ctx, cancel := context.WithTimeout(s.base, DialTimeout)
	defer cancel()
	caller := x.http.Conn().(*serverConn)
	far, err := NewClient(ClientConfig{Trust: s.cfg.Trust}).openTunnel(ctx, to, trust.Meta|trust.Block, pathRelayed, addressOf(caller).String())
	if err != nil {
		return protocol.Errorf(protocol.Unavailable, "cannot relay to %s: %v", to, err)
	}
	defer far.Close()
	near := x.grantTunnel()
	defer near.Close()
	// A tunnel counts as idle, so that it delays no shutdown. Its client retries on another path.
	caller.limited.Wait()
	if s.conns.Stopping() {
		return nil
	}
	go func() {
		_, _ = io.Copy(far, near)
		_ = far.Close()
	}()
	_, _ = io.Copy(near, far)
	return nil
}

// serveRelayed serves the connection inside a tunnel like any other.
func (x *exchange) serveRelayed() error {
	s := x.server
	// The role of an access key is not enough to speak for another address.
	if err := CheckCaller(x.context(), trust.Meta); err != nil {
		return err
	}
	if s.cfg.Trust != nil && Certificate(x.context()) == nil {
		return protocol.RefusedPlain.Errorf("a relay must use TLS")
	}
	from, err := netip.ParseAddr(string(x.http.Request.Header.Peek(headerAddress)))
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "header %s must be an IP address: %w", headerAddress, err)
	}
	if from.IsLoopback() {
		from = addressOf(x.http.Conn()) // the client is on the relay's machine, not on this one
	}
	outer := x.grantTunnel()
	outer.from = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
	inner := newServerConn(s.cfg.Trust.Accept(outer, s.cfg.Refused))
	s.trackConn(inner, fasthttp.StateNew)
	_ = s.http.ServeConn(inner)
	s.trackConn(inner, fasthttp.StateClosed)
	return nil
}

// grantTunnel responds to the request, and takes its connection over. The caller must close it.
func (x *exchange) grantTunnel() *tunnel {
	x.uncount()
	x.http.SetConnectionClose()
	conn := carrierOf(x.http.Conn())
	// The next read finds a broken connection.
	_ = conn.SetDeadline(time.Time{})
	_, _ = io.WriteString(conn, tunnelIsOpen)
	return &tunnel{Conn: conn}
}

// tunnel is an accepted connection that carries another one.
type tunnel struct {
	net.Conn
	from net.Addr
}

// RemoteAddr returns the address of the client at the other end of the relay.
func (t *tunnel) RemoteAddr() net.Addr { return t.from }

// Close sends no TLS alert, because package connlimit must not block.
func (t *tunnel) Close() error {
	if secured, ok := t.Conn.(*trust.Conn); ok {
		return secured.NetConn().Close()
	}
	return t.Conn.Close()
}
