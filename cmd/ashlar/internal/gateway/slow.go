package gateway

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// slowListener accepts connections that are not cut off while the client takes anything.
type slowListener struct{ net.Listener }

// Accept implements net.Listener.
func (l slowListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &slowConn{Conn: DirectConn(c)}, nil
}

// slowConn renews its write deadline if the client has taken some bytes since it was set. A slow
// client needs longer for the large pieces that client/s3 sends under one deadline.
type slowConn struct {
	net.Conn
	reads, writes deadline
	// moved: the client has taken something since the deadline of writes was set.
	moved atomic.Bool
}

// SetDeadline implements net.Conn.
func (c *slowConn) SetDeadline(at time.Time) error {
	return errors.Join(c.SetReadDeadline(at), c.SetWriteDeadline(at))
}

// SetReadDeadline implements net.Conn.
func (c *slowConn) SetReadDeadline(at time.Time) error {
	return c.reads.change(at, c.Conn.SetReadDeadline)
}

// SetWriteDeadline implements net.Conn.
func (c *slowConn) SetWriteDeadline(at time.Time) error {
	c.moved.Store(false)
	return c.writes.change(at, c.Conn.SetWriteDeadline)
}

// Read implements net.Conn.
func (c *slowConn) Read(p []byte) (int, error) {
	if _, err := c.reads.begin(c.Conn.SetReadDeadline); err != nil {
		return 0, err
	}
	defer c.reads.end()
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c *slowConn) Write(p []byte) (int, error) {
	sent := 0
	for {
		patience, err := c.writes.begin(c.Conn.SetWriteDeadline)
		if err != nil {
			return sent, err
		}
		n, err := c.Conn.Write(p[sent:])
		c.writes.end()
		sent += n
		if n > 0 {
			c.moved.Store(true)
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || patience <= 0 || !c.moved.Load() {
			return sent, err
		}
		if err := c.SetWriteDeadline(time.Now().Add(patience)); err != nil {
			return sent, err
		}
	}
}

// CloseWrite tells the client that the answer is complete.
func (c *slowConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
