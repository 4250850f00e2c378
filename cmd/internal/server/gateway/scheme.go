package gateway

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
	"github.com/ashlar/ashlar/protocol/trust"
)

// tlsHandshake is the first byte of every TLS connection (RFC 8446, 5.1). No HTTP request begins with it.
const tlsHandshake = 22

// withTLS returns a listener for both HTTPS and plain HTTP, if there is a certificate. It counts the memory of headers.
func withTLS(l net.Listener, cfg Config) net.Listener {
	if cfg.Certificate == nil {
		return connlimit.Listen(l)
	}
	return connlimit.Listen(&dualListener{
		Listener: l, log: cfg.S3.Logger, tls: &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: cfg.Certificate.Get, NextProtos: []string{"http/1.1"}},
	})
}

type dualListener struct {
	net.Listener
	tls *tls.Config
	log *slog.Logger
}

// Accept implements net.Listener.
func (l *dualListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &dualConn{Conn: c, listener: l}, nil
}

// dualConn speaks TLS if the client starts a TLS handshake, and plain HTTP otherwise. Detection happens in the first
// Read, so a client that sends nothing is subject to the server's usual limits and timeouts.
type dualConn struct {
	net.Conn
	listener *dualListener
	// decided is set once the first byte has shown whether the client uses TLS. Only Read accesses it.
	decided bool
	// secured is nil for plain HTTP.
	secured atomic.Pointer[securedConn]
}

type securedConn struct {
	*tls.Conn
	state tls.ConnectionState
}

// current returns the connection that carries HTTP.
func (c *dualConn) current() net.Conn {
	if secured := c.secured.Load(); secured != nil {
		return secured
	}
	return c.Conn
}

// Read implements net.Conn.
func (c *dualConn) Read(p []byte) (int, error) {
	if c.decided {
		return c.current().Read(p)
	}
	n, err := c.Conn.Read(p)
	if c.decided = n > 0; n == 0 || p[0] != tlsHandshake {
		return n, err
	}
	replayed := bytes.NewReader(bytes.Clone(p[:n]))
	under := &replayConn{Conn: c.Conn, from: io.MultiReader(replayed, io.LimitReader(c.Conn, trust.MaxHandshake))}
	conn := tls.Server(under, c.listener.tls)
	if err := conn.Handshake(); err != nil {
		c.listener.log.Debug("a TLS handshake has failed", "remote", c.RemoteAddr(), "err", err)
		_ = c.Conn.Close()
		return 0, io.EOF // net/http would send any other error in plain text
	}
	under.from = io.MultiReader(replayed, c.Conn)
	c.secured.Store(&securedConn{conn, conn.ConnectionState()})
	return conn.Read(p)
}

// Write implements net.Conn.
func (c *dualConn) Write(p []byte) (int, error) { return c.current().Write(p) }

// Close implements net.Conn.
func (c *dualConn) Close() error { return c.current().Close() }

// CloseWrite tells the client that the response is complete.
func (c *dualConn) CloseWrite() error { return closeWrite(c.current()) }

// NetConn returns the connection underneath TLS. Closing that connection never blocks.
func (c *dualConn) NetConn() net.Conn { return c.Conn }

// replayConn reads through from, which begins with the bytes that were read already.
type replayConn struct {
	net.Conn
	from io.Reader
}

// Read implements net.Conn.
func (c *replayConn) Read(p []byte) (int, error) { return c.from.Read(p) }

// connKey is the key of the *dualConn in the context of a request.
type connKey struct{}

// checkScheme makes a server behind withTLS set Request.TLS, and refuse plain HTTP unless cfg allows it.
func checkScheme(s *http.Server, cfg Config, refuse func(http.ResponseWriter, *http.Request, error)) {
	next, withConn := s.Handler, s.ConnContext
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(withConn(ctx, c), connKey{}, connlimit.Unwrap(c))
	}
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connKey{}).(*dualConn)
		switch secured := c.secured.Load(); {
		case secured != nil:
			r = r.WithContext(r.Context())
			r.TLS = &secured.state
		case cfg.AllowHTTP, cfg.AllowLocalHTTP && hostport.IsLoopback(c.LocalAddr().String()):
		default:
			w.Header().Set("Connection", "close")
			refuse(w, r, protocol.Errorf(protocol.InvalidArgument,
				"this port speaks HTTPS, and the request is plain HTTP; begin the endpoint with https://, or start the server with --allow-http"))
			return
		}
		next.ServeHTTP(w, r)
	})
}
