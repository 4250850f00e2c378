package trust

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// Conn is a connection with TLS. Only one goroutine at a time may handle its requests.
type Conn struct {
	*tls.Conn
	carrier *carrier

	// The fields source, refused, born, begun and clear are set only on the server side of a connection.
	source  *Source
	refused *Refusals
	born    time.Time
	// begun is set after the first read, so the handshake is complete. clear is the unencrypted connection, set only if
	// the client uses no TLS and the server allows that (Source.Mix).
	begun bool
	clear net.Conn
	// failed is set once a handshake failure has been counted in the metrics.
	failed bool
	// judged is set once the other side's certificate was verified; peer is the name in it. If it was rejected,
	// stranger says why. judgedBy has the server's certificate and trusted CAs at that time.
	judged   bool
	judgedBy *identity
	peer     Name
	stranger error
	// id and ends are the id (IDOf) and expiry of the peer's certificate. dialer is set only on the client side.
	id     protocol.ID
	dialer *Source
	ends   time.Time
	// outdated caches the last result of Outdated.
	outdated outdated
}

// Check returns Unauthorized unless the client has sent a valid certificate with one of the
// roles. A server calls it after it has read something from the connection.
func (c *Conn) Check(roles Roles) error {
	if roles&Open != 0 || c.clear != nil {
		return nil
	}
	if err := c.checkCertificate(); err != nil {
		return err
	}
	return c.peer.check(roles)
}

// Has reports whether Check would accept the client. It is faster for clients with another role.
func (c *Conn) Has(roles Roles) bool {
	return roles&Open != 0 || c.clear != nil || c.checkCertificate() == nil && c.peer.Role&roles != 0
}

// checkCertificate returns Unauthorized unless the client has sent a valid certificate.
func (c *Conn) checkCertificate() error {
	if used := c.source.used.Load(); !c.judged || c.judgedBy != used && c.source.endsLogins.Load() && c.peer.Role&(Client|Admin|Metrics) != 0 {
		c.judgedBy = used
		c.peer, c.stranger = c.source.judge(c.ConnectionState().PeerCertificates)
		if c.judged = true; c.stranger == nil {
			cert := c.ConnectionState().PeerCertificates[0]
			c.id, c.ends = IDOf(cert), cert.NotAfter
		}
	}
	if c.stranger != nil {
		return c.stranger
	}
	return c.source.checkRevoked(c.id, c.peer)
}

// CheckServer returns Unauthorized unless the other side of conn, whose role was checked, may
// speak for the server with this id: its certificate names the id or none, and is for the hosts
// of all addresses. Without TLS there is no certificate, and it returns nil.
func CheckServer(conn net.Conn, id string, addresses ...string) error {
	c, ok := conn.(*Conn)
	if !ok || c.clear != nil {
		return nil
	}
	if !c.judged || c.stranger != nil {
		return protocol.RefusedCertificate.Errorf("the certificate was not accepted")
	}
	if c.peer.ID != "" && c.peer.ID != id {
		return protocol.RefusedCertificate.Errorf("the certificate is for the server with the id %s, not %s", protocol.Quote(c.peer.ID), protocol.Quote(id))
	}
	for _, addr := range addresses {
		if err := c.ConnectionState().PeerCertificates[0].VerifyHostname(hostOf(addr)); err != nil {
			return protocol.RefusedCertificate.Errorf("the certificate is not for %s, the server's advertised address: %w", protocol.Quote(hostOf(addr)), err)
		}
	}
	return nil
}

// judge verifies the certificates that a client has sent, and returns the name in them.
func (s *Source) judge(shown []*x509.Certificate) (Name, error) {
	if len(shown) == 0 {
		return Name{}, protocol.RefusedNobody.Errorf("no certificate was presented; specify one with --tls-cert, --tls-key and --tls-ca")
	}
	id := s.identity()
	if err := verify(shown, id.authorities, x509.ExtKeyUsageClientAuth, s.now()); err != nil {
		return Name{}, err
	}
	return id.admit(shown[0])
}

// IsOld reports whether the connection should be closed, because it has reached MaxAge, or the client's certificate has
// expired, was revoked or was not accepted. A client that has a new certificate by now presents it on its next
// connection.
func (c *Conn) IsOld() bool {
	now := c.source.now()
	return now.Sub(c.born) >= MaxAge || !c.ends.IsZero() && now.After(c.ends) || c.stranger != nil || c.source.checkRevoked(c.id, c.peer) != nil
}

// errNoHandshake is returned by Write, which would otherwise wait for the client's handshake.
var errNoHandshake = errors.New("cannot write before the TLS handshake")

// Read does the handshake first, if that has not been done. A client that sends HTTP without TLS
// gets a response which says that the port needs TLS.
func (c *Conn) Read(p []byte) (int, error) {
	if conn, mixed := c.carrier.Conn.(*peeked); mixed && !c.begun {
		switch first, err := conn.peek(); {
		case err != nil:
			return 0, err
		case first != handshakeRecord:
			c.clear = conn
		}
	}
	from := io.Reader(c.Conn)
	if c.clear != nil {
		from = c.clear
	}
	n, err := from.Read(p)
	if n > 0 && !c.begun { // only once, because net/http also reads while it writes
		c.begun = true
		c.carrier.handshake = nil
	}
	if plain := (tls.RecordHeaderError{}); errors.As(err, &plain) && plain.Conn != nil {
		refusePlain(c.carrier.Conn)
	}
	if err != nil && !c.begun && !c.failed && c.clear == nil {
		c.failed = true
		c.refused.Count(explainHandshake(err))
	}
	return n, err
}

// explainHandshake returns an Unauthorized error if a server's handshake has failed because the two sides do
// not accept each other. It returns nil if the client was only silent or went away, as probes of a port do.
func explainHandshake(err error) error {
	var (
		plain tls.RecordHeaderError
		op    *net.OpError
	)
	switch {
	case errors.As(err, &plain):
		return protocol.RefusedPlain.Errorf("%w", err)
	case errors.As(err, &op) && op.Op != "remote error" && op.Op != "local error", // those two are alerts of TLS
		errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed), errors.Is(err, os.ErrDeadlineExceeded):
		return nil
	}
	return protocol.RefusedHandshake.Errorf("%w", err)
}

// Write fails if the handshake has not been done, instead of waiting for it. Servers refuse a
// connection on the goroutine that accepts all connections, and a silent client must not block it.
// It also fails if the certificate of the server was revoked since the handshake.
func (c *Conn) Write(p []byte) (int, error) {
	if c.source != nil && !c.begun {
		return 0, errNoHandshake
	}
	if c.dialer != nil {
		if err := c.dialer.checkRevoked(c.id, c.peer); err != nil {
			return 0, err
		}
	}
	if c.clear != nil {
		return c.clear.Write(p)
	}
	if len(p) <= maxRecord {
		return c.Conn.Write(p)
	}
	c.carrier.join()
	n, err := c.Conn.Write(p)
	return n, errors.Join(err, c.carrier.flush())
}

// Close closes the connection. A client sends no TLS alert before, because this could block if the
// server has stopped reading. A server sends none during a write, for the same reason. The alert is
// not needed: every message has a length.
func (c *Conn) Close() error {
	if c.source == nil || c.carrier.isWriting() {
		return c.NetConn().Close()
	}
	return c.Conn.Close()
}

// handshakeRecord is the first byte that a client with TLS sends (RFC 8446, 5.1). No HTTP request
// and no hello of the Raft port begins with it.
const handshakeRecord = 22

// peeked is a connection whose first byte can be read before the others.
type peeked struct {
	net.Conn
	first  [1]byte
	looked bool
}

func (p *peeked) peek() (byte, error) {
	if !p.looked {
		if _, err := io.ReadFull(p.Conn, p.first[:]); err != nil {
			return 0, err
		}
		p.looked = true
	}
	return p.first[0], nil
}

// Read returns the peeked byte first, and then reads from the connection.
func (p *peeked) Read(b []byte) (int, error) {
	if p.looked && len(b) > 0 {
		p.looked = false
		b[0] = p.first[0]
		return 1, nil
	}
	return p.Conn.Read(b)
}

// SyscallConn lets package rpc find out whether the server has closed an idle connection.
func (c *Conn) SyscallConn() (syscall.RawConn, error) {
	conn, ok := c.carrier.Conn.(syscall.Conn)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	raw, err := conn.SyscallConn()
	return lookOnly{raw}, err
}

// lookOnly hides the other methods of a socket's RawConn. Package os would recognize a socket by
// them, and copy a file into it without TLS.
type lookOnly struct{ syscall.RawConn }

// tlsOnly is the response to a request without TLS.
const tlsOnly = `{"kind":"unauthorized","detail":"this port speaks TLS only; log in with ashlar login, or name a certificate with --tls-cert, --tls-key and --tls-ca"}` + "\n"

const (
	// lingerTime and lingerBytes bound how long the server reads on after it has refused a
	// client. If it closed the connection at once, the client could lose the response.
	lingerTime  = time.Second
	lingerBytes = 1 << 20
)

// refusePlain responds to a request without TLS.
func refusePlain(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(lingerTime))
	answer := "HTTP/1.1 401 Unauthorized\r\nConnection: close\r\nContent-Type: " + protocol.TypeProblem +
		"\r\n" + protocol.HeaderKind + ": " + protocol.Unauthorized.String() + "\r\nContent-Length: " + strconv.Itoa(len(tlsOnly)) + "\r\n\r\n" + tlsOnly
	if _, err := io.WriteString(conn, answer); err != nil {
		return
	}
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_, _ = io.CopyN(io.Discard, conn, lingerBytes)
}
