package gateway

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// slowListener accepts connections whose writes do not time out while the client keeps reading.
type slowListener struct{ net.Listener }

// Accept implements net.Listener.
func (l slowListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	limitUnsent(c)
	return &slowConn{Conn: c}, nil
}

// slowConn renews its write deadline if the client has taken some bytes since it was set. A slow client needs longer
// for the large pieces that client/s3 sends under one deadline. The handler cannot try again itself: net/http and
// crypto/tls give up a connection after a write has timed out.
type slowConn struct {
	net.Conn
	// writeTimeout is how far away the write deadline was when it was set, as a time.Duration.
	writeTimeout atomic.Int64
	// moved: the client has read some bytes since the deadline was set.
	moved atomic.Bool
}

// SetDeadline implements net.Conn.
func (c *slowConn) SetDeadline(at time.Time) error {
	return errors.Join(c.SetReadDeadline(at), c.SetWriteDeadline(at))
}

// SetWriteDeadline implements net.Conn.
func (c *slowConn) SetWriteDeadline(at time.Time) error {
	c.writeTimeout.Store(int64(time.Until(at)))
	c.moved.Store(false)
	return c.Conn.SetWriteDeadline(at)
}

// Write implements net.Conn.
func (c *slowConn) Write(p []byte) (int, error) {
	sent := 0
	for {
		n, err := c.Conn.Write(p[sent:])
		sent += n
		if n > 0 {
			c.moved.Store(true)
		}
		writeTimeout := time.Duration(c.writeTimeout.Load())
		if !errors.Is(err, os.ErrDeadlineExceeded) || writeTimeout <= 0 || !c.moved.Load() {
			return sent, err
		}
		if err := c.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
			return sent, err
		}
	}
}

// CloseWrite tells the client that the response is complete.
func (c *slowConn) CloseWrite() error { return closeWrite(c.Conn) }

func closeWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
