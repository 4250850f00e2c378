package rpc

import (
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

// serverListener wraps accepted connections as serverConn.
type serverListener struct{ net.Listener }

func (l serverListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newServerConn(conn), nil
}

// serverConn is the server's side of a connection. It gives large responses more time, which fasthttp cannot.
type serverConn struct {
	net.Conn
	limited *connlimit.Conn
	// writeBy is the write deadline, extended by Write.
	writeBy time.Time

	// server and isClosed are for a client in the same process.
	server   *Server
	isClosed atomic.Bool
}

func newServerConn(conn net.Conn) *serverConn {
	return &serverConn{Conn: conn, limited: connlimit.NewConn(conn)}
}

// Read records the beginning of a request.
func (c *serverConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.limited.Begin()
	}
	return n, err
}

// SetWriteDeadline records the deadline.
func (c *serverConn) SetWriteDeadline(t time.Time) error {
	c.writeBy = t
	return c.Conn.SetWriteDeadline(t)
}

// SetDeadline records the deadline.
func (c *serverConn) SetDeadline(t time.Time) error {
	c.writeBy = t
	return c.Conn.SetDeadline(t)
}

// Write extends the write deadline in proportion to the size of a large p, and then writes it.
func (c *serverConn) Write(p []byte) (int, error) {
	if err := c.allowTimeFor(len(p)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// allowTimeFor extends the deadline by the time that many bytes need at MinBodyRate, so that a
// slow but steady client gets the whole response.
func (c *serverConn) allowTimeFor(n int) error {
	if n < MinBodyRate || c.writeBy.IsZero() {
		return nil
	}
	c.writeBy = c.writeBy.Add(timeAtMinRate(n))
	return c.Conn.SetWriteDeadline(c.writeBy)
}

// CloseWrite tells the client that no more data follows.
func (c *serverConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// timeAtMinRate returns how long n bytes take at MinBodyRate.
func timeAtMinRate(n int) time.Duration { return time.Duration(n) * time.Second / MinBodyRate }
