package rpc

import (
	"net"
	"net/netip"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol/trust"
)

// tooManyConns is the response to a connection while the server closes, or if even the provisional slots
// (connlimit.MaxGuests) are full. Its request is not read.
const tooManyConns = "HTTP/1.1 429 Too Many Requests\r\nConnection: close\r\nContent-Length: 0\r\nAshlar-Kind: busy\r\n\r\n"

// trackConn is called by fasthttp when the state of a connection changes.
func (s *Server) trackConn(conn net.Conn, state fasthttp.ConnState) {
	switch c := conn.(*serverConn); state {
	case fasthttp.StateNew:
		c.server = s
		s.cfg.Pairs.Add(c)
		if !s.conns.Add(c.limited) {
			_ = conn.SetWriteDeadline(time.Now().Add(time.Second))
			_, _ = conn.Write([]byte(tooManyConns))
			_ = conn.Close()
		}
	case fasthttp.StateIdle:
		c.limited.Wait()
	case fasthttp.StateClosed, fasthttp.StateHijacked:
		c.isClosed.Store(true)
		s.cfg.Pairs.Remove(c)
		s.conns.Remove(c.limited)
	}
}

// checkGuest returns Busy if the request to r came on a connection above the limits, unless its sender may keep the
// connection. Health checks are served, but need no certificate, so they do not protect a connection from eviction.
func (x *exchange) checkGuest(r *route) error {
	conn, ok := x.http.Conn().(*serverConn)
	if !ok {
		return nil
	}
	if x.sender == (Sender{}) {
		if r != nil && r.roles&trust.Open == 0 {
			x.server.conns.Keep(conn.limited)
		}
		return nil
	}
	err := x.server.conns.Admit(conn.limited)
	if err != nil {
		x.http.SetConnectionClose()
	}
	return err
}

// addressOf returns the IP address of the other side; the zero Addr if it has none.
func addressOf(conn net.Conn) netip.Addr {
	if c, ok := conn.(*serverConn); ok {
		return c.limited.Address
	}
	return netip.Addr{}
}
