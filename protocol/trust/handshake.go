package trust

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// probeTimeout bounds the handshake with a server that perhaps has no TLS (Mix).
const probeTimeout = time.Second

// Dial connects to the server at addr, which must have one of the roles. connect makes the plain
// connection for TLS. If the handshake fails, the error says why. A nil Source returns the plain
// connection.
func (s *Source) Dial(ctx context.Context, addr string, roles Roles, connect func(context.Context) (net.Conn, error)) (net.Conn, error) {
	conn, err := connect(ctx)
	if err != nil || s == nil {
		return conn, err
	}
	trying := ctx
	if s.mixed {
		var cancel context.CancelFunc
		trying, cancel = context.WithTimeout(ctx, probeTimeout)
		defer cancel()
	}
	id := s.identity()
	var peer Name
	under := &carrier{Conn: conn}
	c := tls.Client(under, &tls.Config{
		MinVersion: tls.VersionTLS13, DynamicRecordSizingDisabled: true, ServerName: hostOf(addr), Time: s.now,
		InsecureSkipVerify:   true, // VerifyConnection does it, because the server may show a new CA.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &id.cert, nil },
		VerifyConnection: func(state tls.ConnectionState) error {
			err := verifyServer(state.PeerCertificates, id.authorities, hostOf(addr), s.now())
			if err != nil {
				return id.explainReplaced(state.PeerCertificates, err)
			}
			if peer, err = id.admit(state.PeerCertificates[0]); err != nil {
				return err
			}
			if err := s.checkRevoked(IDOf(state.PeerCertificates[0]), peer); err != nil {
				return err
			}
			return peer.check(roles)
		},
	})
	if err = c.HandshakeContext(trying); err == nil {
		return &Conn{Conn: c, carrier: under, judged: true, peer: peer, id: IDOf(c.ConnectionState().PeerCertificates[0]), dialer: s}, nil
	}
	_ = conn.Close()
	if s.mixed && ctx.Err() == nil && !isVerdict(err) {
		return connect(ctx)
	}
	return nil, fmt.Errorf("TLS with %s: %w", addr, s.explainDial(err))
}

// verifyServer checks the certificates that a server has presented.
func verifyServer(shown []*x509.Certificate, trusted authorities, host string, now time.Time) error {
	if err := verify(shown, trusted, x509.ExtKeyUsageServerAuth, now); err != nil {
		return err
	}
	if err := shown[0].VerifyHostname(host); err != nil {
		return explain(err, now)
	}
	return nil
}

// explainReplaced returns an error that says what to do if the server and this process have different authorities of the
// same cluster, because it has replaced its CA. Otherwise it returns err.
func (id *identity) explainReplaced(shown []*x509.Certificate, err error) error {
	isReplaced := slices.ContainsFunc(id.authorities, func(a *x509.Certificate) bool {
		return a.Subject.CommonName == id.name.Cluster && bytes.Equal(a.RawSubject, shown[0].RawIssuer)
	})
	if !isReplaced || slices.ContainsFunc(id.authorities, func(a *x509.Certificate) bool { return shown[0].CheckSignatureFrom(a) == nil }) {
		return err
	}
	next := "get a new one with `ashlar login`"
	switch id.name.Role {
	case Meta:
		next = "its folder is out of date: use the right folder, or move this one away and start with --join and a new --token of the role meta"
	case Block:
		next = "start this blockserver with a new --token; it keeps its blocks"
	}
	return protocol.RefusedForeign.Errorf(
		"the cluster has replaced its CA, and one side has a certificate from before that. If it is this one, %s", next)
}

// isVerdict reports whether err means that the server has TLS, but a wrong certificate.
func isVerdict(err error) bool {
	var judged *protocol.Error
	return errors.As(err, &judged)
}

// explainDial returns an error that says why a handshake failed, and what to do.
func (s *Source) explainDial(err error) error {
	var (
		plain  tls.RecordHeaderError
		judged *protocol.Error
	)
	switch {
	case errors.As(err, &plain):
		return errors.New("the server does not use TLS; start it with --tls-cert, --tls-key and --tls-ca")
	case errors.As(err, &judged):
		return &refusedServer{judged}
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the TLS handshake timed out; the server may have been started without --tls-cert: %w", err)
	}
	return err
}

// refusedServer is the error of Dial if this process does not accept the certificate of the server. It does not unwrap
// why, which has the kind Unauthorized: that would mean that the server has refused.
type refusedServer struct{ why *protocol.Error }

func (r *refusedServer) Error() string { return r.why.Detail }

// WhyRefused returns why Dial has not accepted the certificate of a server, and what helps. It returns "" for any other
// error.
func WhyRefused(err error) string {
	if r := (*refusedServer)(nil); errors.As(err, &r) {
		return r.why.Detail
	}
	return ""
}

// IsRefusedForDates reports whether Dial has not accepted the certificate of a server because it is not valid at this
// time. Servers renew theirs, so a clock is probably wrong.
func IsRefusedForDates(err error) bool {
	var r *refusedServer
	return errors.As(err, &r) && errors.Is(r.why, protocol.RefusedExpired)
}

// IsRefusedForCA reports whether Dial has not accepted the certificate of a server because it comes from another CA: the
// cluster has replaced its CA, or the server belongs to another cluster.
func IsRefusedForCA(err error) bool {
	var r *refusedServer
	return errors.As(err, &r) && errors.Is(r.why, protocol.RefusedForeign)
}

// admit returns the name in a certificate whose chain was verified. It returns Unauthorized if
// the certificate has no name, or the name of another cluster.
func (id *identity) admit(cert *x509.Certificate) (Name, error) {
	n, err := nameOf(cert)
	if err == nil && n.Cluster != id.name.Cluster {
		err = protocol.RefusedForeign.Errorf("the certificate belongs to cluster %s, not to %s", protocol.Quote(n.Cluster), protocol.Quote(id.name.Cluster))
	}
	return n, err
}

// check returns Unauthorized unless the name has one of the roles.
func (n Name) check(roles Roles) error {
	if n.Role&roles != 0 {
		return nil
	}
	next := ""
	if n.Role == Client && roles&Admin != 0 {
		next = "; with an admin key (--use-key), this certificate is enough"
	}
	return protocol.RefusedRole.Errorf("this request requires a certificate with the role %s, but the one presented has the role %s%s", roles, n.Role, next)
}

// Accept wraps an accepted connection in server-side TLS. The first read performs the handshake. A failed handshake is
// counted in refused, which may be nil. A nil Source returns conn.
func (s *Source) Accept(conn net.Conn, refused *Refusals) net.Conn {
	if s == nil {
		return conn
	}
	if s.mixed {
		conn = &peeked{Conn: conn}
	}
	under := &carrier{Conn: conn, handshake: io.LimitReader(conn, MaxHandshake)}
	c := tls.Server(under, &tls.Config{
		MinVersion: tls.VersionTLS13, DynamicRecordSizingDisabled: true, SessionTicketsDisabled: true, ClientAuth: tls.RequestClientCert, Time: s.now,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &s.identity().cert, nil },
	})
	return &Conn{Conn: c, carrier: under, source: s, refused: refused, born: s.now()}
}

// Listen returns a listener that calls Source.Accept for each connection of ln. A nil Source
// returns ln.
func (s *Source) Listen(ln net.Listener, refused *Refusals) net.Listener {
	if s == nil {
		return ln
	}
	return listener{ln, s, refused}
}

type listener struct {
	net.Listener
	source  *Source
	refused *Refusals
}

// Accept waits for the next connection.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.source.Accept(c, l.refused), nil
}
