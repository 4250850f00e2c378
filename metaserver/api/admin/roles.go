package admin

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Roles has the roles that may use each path of an admin port with TLS.
var Roles = trust.Table{
	PathHello:    trust.Meta | trust.Admin,
	PathJoin:     trust.Meta,
	PathAnnounce: trust.Meta,
	PathMeet:     trust.Meta,

	pathBackupParts: trust.Meta,

	// The holder of a join token has no certificate yet.
	join.PathEnroll: trust.Open,
	join.PathRenew:  trust.Block,
	// The handler checks the expired certificate itself.
	join.PathRevive: trust.Open,

	PathAuthority:     trust.Meta | trust.Admin,
	PathTakeAuthority: trust.Meta,
	PathRecoveryKey:   trust.Meta | trust.Admin,
	PathTokenCreate:   trust.Meta | trust.Admin,
	PathTokenList:     trust.Meta | trust.Admin,
	PathTokenRevoke:   trust.Meta | trust.Admin,

	PathTransfer:     trust.Meta | trust.Admin,
	PathSnapshot:     trust.Meta | trust.Admin,
	PathCheck:        trust.Meta | trust.Admin,
	PathRecount:      trust.Meta | trust.Admin,
	PathRemoveMember: trust.Meta | trust.Admin,
	PathGeneration:   trust.Meta | trust.Admin,
	PathBackup:       trust.Meta | trust.Admin,

	// Health checks usually have no certificate.
	PathHealth:  trust.Open,
	PathReady:   trust.Open,
	PathMetrics: trust.Anybody | trust.Metrics,
	PathTargets: trust.Meta | trust.Admin | trust.Metrics,

	PathProfiles:             trust.Meta | trust.Admin,
	PathProfiles + "cmdline": trust.Meta | trust.Admin,
	PathProfiles + "profile": trust.Meta | trust.Admin,
	PathProfiles + "symbol":  trust.Meta | trust.Admin,
	PathProfiles + "trace":   trust.Meta | trust.Admin,
}

// handle registers the handler of a pattern, which is a method and a path. It panics if Roles lacks
// the path, as mux does for an invalid pattern.
func handle(mux *http.ServeMux, pattern string, fn http.HandlerFunc) {
	if Roles[pathOf(pattern)] == 0 {
		panic("admin: Roles does not say who may use " + pattern)
	}
	mux.HandleFunc(pattern, fn)
}

func pathOf(pattern string) string {
	_, path, _ := strings.Cut(pattern, " ")
	return path
}

// Context keys of a request: connKey for the connection, holderKey for the client's access key, and proofKey for the
// Authorization header.
type (
	connKey   struct{}
	holderKey struct{}
	proofKey  struct{}
)

// WithConn is for http.Server.ConnContext. It adds the connection to the context of its requests,
// so that New's handler finds the client's certificate.
func WithConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, connlimit.Unwrap(c))
}

// checkCaller returns Unauthorized unless the certificate of ctx's caller is for the member m.
// Without TLS it returns nil.
func checkCaller(ctx context.Context, m Member) error {
	c, _ := ctx.Value(connKey{}).(net.Conn)
	return trust.CheckServer(c, m.ID, m.ClientAddress, m.RaftAddress, m.AdminAddress)
}

// checkPage returns Unauthorized if another server's web page could have sent the request. Paths that
// are open to everybody are for monitoring, which may look like a browser.
func checkPage(pattern string, r *http.Request) error {
	origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
	if !trust.IsPage(origin, site, r.UserAgent()) || Roles[pathOf(pattern)] == trust.Open {
		return nil
	}
	c, _ := r.Context().Value(connKey{}).(net.Conn)
	return trust.Page{Method: r.Method, Host: r.Host, Origin: origin, Site: site}.Check(c)
}

// nameSender records in cmd the request's source address, client certificate and access key.
func nameSender(ctx context.Context, cmd *record.Command) {
	conn, _ := ctx.Value(connKey{}).(net.Conn)
	if conn == nil {
		return
	}
	if at, err := netip.ParseAddrPort(conn.RemoteAddr().String()); err == nil {
		cmd.From = at.Addr().Unmap().AsSlice()
	}
	secured, _ := conn.(*trust.Conn)
	cmd.ByCertificate = secured.Holder()
	if holder, ok := ctx.Value(holderKey{}).(*keys.Holder); ok {
		cmd.ByKey, cmd.Actor, cmd.KeyChecked = holder.ID, holder.Describe(), state.VersionToPB(holder.Checked)
	}
}

// checkRole returns Unauthorized unless the client's certificate or access key has a role that may use the path in
// pattern. It returns the access key that supplied the role. It also makes an old connection close after this request.
func (s *server) checkRole(pattern string, w http.ResponseWriter, r *http.Request) (key any, err error) {
	if !s.cfg.TLS {
		return nil, nil
	}
	c, ok := r.Context().Value(connKey{}).(*trust.Conn)
	if !ok {
		return nil, protocol.RefusedPlain.Errorf("this port speaks TLS only")
	}
	if c.IsOld() {
		w.Header().Set("Connection", "close")
	}
	roles := Roles[pathOf(pattern)]
	refused := c.Check(roles)
	if refused == nil || s.cfg.FindKey == nil || c.Check(trust.Client) != nil {
		return nil, refused
	}
	key, granted, err := s.findKey(r.Context(), c)
	if err != nil || granted&roles != 0 {
		return key, err
	}
	return nil, refused
}

// findKey returns the access key that a client presents, if any, and its roles. An admin key has an operator's
// permissions.
func (s *server) findKey(ctx context.Context, c *trust.Conn) (key any, granted trust.Roles, err error) {
	shown := rpc.KeyShown{Certificate: c.Name()}
	shown.Header, _ = ctx.Value(proofKey{}).(string)
	if shown.Header != "" {
		if shown.Binding, err = c.Binding(); err != nil {
			return nil, 0, protocol.RefusedKey.Errorf("the connection cannot be used to authenticate an access key: %w", err)
		}
	}
	return s.cfg.FindKey(ctx, shown)
}

// actAsAdminKey returns a context whose commands are attributed to the admin key that the request presents.
func (s *server) actAsAdminKey(ctx context.Context) (context.Context, error) {
	if c, ok := ctx.Value(connKey{}).(*trust.Conn); ok && s.cfg.FindKey != nil {
		key, granted, err := s.findKey(ctx, c)
		if err != nil || granted&trust.Admin != 0 {
			return context.WithValue(ctx, holderKey{}, key), err
		}
	}
	return ctx, protocol.RefusedGrant.Errorf("the request must be authenticated with a key that has the permission admin")
}
