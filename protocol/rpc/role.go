package rpc

import (
	"context"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// CheckRoles returns an error unless ServerConfig.Roles has exactly the registered paths. A server
// with TLS does not start otherwise.
func (s *Server) CheckRoles() error {
	paths := slices.Collect(maps.Keys(s.routes.exact))
	for _, p := range s.routes.prefixes {
		paths = append(paths, p.prefix)
	}
	slices.Sort(paths)
	if named := slices.Sorted(maps.Keys(s.cfg.Roles)); !slices.Equal(paths, named) {
		return fmt.Errorf("rpc: server %s serves the paths %v, and the table of roles has %v", s.cfg.Name, paths, named)
	}
	return nil
}

// checkRole returns Unauthorized if the client's certificate has none of the roles of r. It also
// makes an old connection close after this request.
func (x *exchange) checkRole(r *route) error {
	if x.server.cfg.Trust == nil {
		return nil
	}
	secured, ok := carrierOf(x.http.Conn()).(*trust.Conn)
	if !ok {
		return protocol.RefusedPlain.Errorf("this port speaks TLS only")
	}
	if secured.IsOld() {
		x.http.SetConnectionClose()
	}
	if r == nil {
		return nil
	}
	shown, err := x.checkKey(secured, r)
	if !shown {
		err = secured.Check(r.roles)
	}
	wantsToReturn := protocol.KindOf(err) == protocol.Removed && string(x.http.Path()) == protocol.PathNodeRegister
	if wantsToReturn && x.server.cfg.RefuseRemoved != nil {
		return x.server.cfg.RefuseRemoved(firstHost(secured.ConnectionState().PeerCertificates[0]), err)
	}
	if chain, outdated := secured.Outdated(); outdated && err == nil {
		x.http.Response.Header.Set(protocol.HeaderAuthorities, hex.EncodeToString(chain[:]))
	}
	return err
}

func firstHost(cert *x509.Certificate) string {
	switch {
	case len(cert.DNSNames) > 0:
		return cert.DNSNames[0]
	case len(cert.IPAddresses) > 0:
		return cert.IPAddresses[0].String()
	}
	return "an unknown host"
}

// Certificate returns the certificate that ctx's request came with; nil without TLS.
func Certificate(ctx context.Context) *x509.Certificate {
	conn, _ := ctx.Value(connKey{}).(net.Conn)
	secured, ok := carrierOf(conn).(*trust.Conn)
	if !ok || secured.Name().Role == 0 {
		return nil
	}
	return secured.ConnectionState().PeerCertificates[0]
}

// checkPage guards against cross-site requests: it returns Unauthorized if another site's web page could have sent the
// request. Public paths are exempt, because they serve monitoring tools, which may look like browsers.
func (x *exchange) checkPage(r *route) error {
	h := &x.http.Request.Header
	origin, site := h.Peek(fasthttp.HeaderOrigin), h.Peek("Sec-Fetch-Site")
	if !trust.IsPage(origin, site, h.UserAgent()) || r != nil && r.roles == trust.Open {
		return nil
	}
	return trust.Page{Method: string(h.Method()), Host: string(h.Host()), Origin: string(origin), Site: string(site)}.Check(carrierOf(x.http.Conn()))
}

// CheckServer returns Unauthorized unless the certificate of ctx's caller is for the server
// with this id and address. Without TLS it returns nil.
func CheckServer(ctx context.Context, id, address string) error {
	conn, _ := ctx.Value(connKey{}).(net.Conn)
	return trust.CheckServer(carrierOf(conn), id, address)
}

// CheckCaller returns Unauthorized unless the certificate that ctx's request came with has one of the
// roles. Without TLS it returns nil.
func CheckCaller(ctx context.Context, roles trust.Roles) error {
	conn, _ := ctx.Value(connKey{}).(net.Conn)
	secured, ok := carrierOf(conn).(*trust.Conn)
	if !ok {
		return nil
	}
	return secured.Check(roles)
}

// HasRole reports whether CheckCaller would accept the caller. It is faster for callers with another role.
func HasRole(ctx context.Context, roles trust.Roles) bool {
	conn, _ := ctx.Value(connKey{}).(net.Conn)
	secured, ok := carrierOf(conn).(*trust.Conn)
	return !ok || secured.Has(roles)
}

// carrierOf returns the connection that a serverConn wraps; nil for any other.
func carrierOf(conn net.Conn) net.Conn {
	if c, ok := conn.(*serverConn); ok {
		return c.Conn
	}
	return nil
}

// clientCertificate tells the certificates of a client apart. A renewal keeps the id.
type clientCertificate struct {
	id     protocol.ID
	expiry int64
}

// identifyCertificate returns the certificate for new connections; zero without TLS.
func (c *Client) identifyCertificate() clientCertificate {
	if c.cfg.Trust == nil {
		return clientCertificate{}
	}
	_, until := c.cfg.Trust.Validity()
	return clientCertificate{c.cfg.Trust.ID(), until.Unix()}
}

// connect connects to the server at addr, with TLS if the client has a certificate. via is the address of a relay, or "".
func (c *Client) connect(ctx context.Context, addr, via string, roles trust.Roles) (*conn, error) {
	certificate := c.identifyCertificate()
	nc, err := c.cfg.Trust.Dial(ctx, addr, roles, func(ctx context.Context) (net.Conn, error) {
		if via != "" {
			return c.openTunnel(ctx, via, trust.Meta, pathRelay, addr)
		}
		conn, err := resolve.Dial(ctx, addr)
		if err == nil && c.cfg.WrapConn != nil {
			conn = c.cfg.WrapConn(conn)
		}
		return conn, err
	})
	if err != nil {
		return nil, err
	}
	cn := newConn(nc)
	cn.isRelayed = via != ""
	cn.certificate = certificate
	cn.authorization, err = c.authorize(nc)
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	return cn, nil
}
