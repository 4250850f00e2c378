package connlimit

import (
	"bytes"
	"errors"
	"net"
	"net/http"
)

// BodySize returns how many bytes of the body of r a handler gets that reads at most limit.
func BodySize(r *http.Request, limit int) int {
	if r.ContentLength < 0 {
		return limit
	}
	return int(min(r.ContentLength, int64(limit)))
}

// FieldMemory is the memory of one parsed header, query parameter or form field, without its text.
const FieldMemory = 128

// Listen returns a listener for a server that Apply has prepared. It counts the memory of request lines and headers while
// they arrive, because net/http parses them before any handler can refuse them. TLS must be inside of ln.
func Listen(ln net.Listener) net.Listener { return headListener{ln} }

type headListener struct{ net.Listener }

// Accept implements net.Listener.
func (l headListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &headConn{Conn: conn}, nil
}

type headConn struct {
	net.Conn
	// limited is set by NewConn.
	limited *Conn
	// onClose is set when the connection is hijacked, because net/http then does not report its end.
	onClose func()
}

// Unwrap returns the connection that the listener inside of Listen has accepted.
func Unwrap(conn net.Conn) net.Conn {
	if c, ok := conn.(*headConn); ok {
		return c.Conn
	}
	return conn
}

// Read implements net.Conn.
func (c *headConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.limited.Waits() {
		head, _, _ := bytes.Cut(p[:n], []byte("\r\n\r\n"))
		fields := bytes.Count(head, []byte("\n")) + bytes.Count(head, []byte("&"))
		c.limited.Count(2*len(head) + fields*FieldMemory)
	}
	return n, err
}

// Close implements net.Conn.
func (c *headConn) Close() error {
	if c.onClose != nil {
		defer c.onClose()
	}
	return c.Conn.Close()
}

// CloseWrite tells the client that the response is complete.
func (c *headConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
