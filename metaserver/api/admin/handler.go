package admin

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/ashlar/ashlar/internal/backup/backupparts"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
	"github.com/ashlar/ashlar/protocol/rpc/jsonbody"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// DefaultTimeout bounds one request of an operator or member.
const DefaultTimeout = time.Minute

// Replica is the part of the Raft replica that the admin handlers use.
type Replica interface {
	api.Log
	AddMember(ctx context.Context, id, raftAddress string) error
	// AddNonvoter and RemoveReplaced are the steps that AddMember performs before it promotes the new member to voter.
	AddNonvoter(ctx context.Context, id, raftAddress string) error
	RemoveReplaced(ctx context.Context, id string) error
	RemoveMember(ctx context.Context, id string) error
	// CheckRemoval counts the voters that would be left after the removal of member id. It
	// returns PreconditionFailed if too few of them respond.
	CheckRemoval(ctx context.Context, id string) (replica.Electorate, error)
	CountVoters(ctx context.Context, without string) replica.Electorate
	TransferLeadershipTo(ctx context.Context, id string) error
	// MoveMember writes a member's new address to the configuration, if the member responds
	// there.
	MoveMember(ctx context.Context, id, raftAddress string) error
	// LearnAddress records an address that a member reports for itself, and
	// LearnAddressFromOther one that another member reports. FoundAddresses lists these
	// addresses and this member's own.
	LearnAddress(id, raftAddress string)
	LearnAddressFromOther(id, raftAddress string)
	FoundAddresses() map[string]string
	// IsRemoved reports whether id is no member of the group and is not about to join, as
	// far as this replica has applied the log.
	IsRemoved(id string) bool
	// ConfigurationIndex returns the index of the last configuration in the log.
	ConfigurationIndex() uint64
	TransferLeadership(ctx context.Context) error
	Snapshot() error
}

// Config has the settings of the admin port. All fields except TLS, Logger, Now and Timeout
// are required.
type Config struct {
	Replica Replica
	Group   func() api.Group
	Self    string
	// Address is the admin address of this server that others use, and ClientAddress that of its client port.
	Address, ClientAddress string
	// Cluster returns the id of the cluster; zero if it is not known yet.
	Cluster func() protocol.ID
	// Ready returns why this server is not ready; nil if it is.
	Ready    func() error
	Gatherer prometheus.Gatherer
	// FindKey returns the access key that a client presents, and its roles (api.FindKey). If nil, the port accepts no
	// keys.
	FindKey func(ctx context.Context, shown rpc.KeyShown) (key any, roles trust.Roles, err error)
	// TLS is set if the port has TLS. Then its http.Server needs WithConn, and Roles decides
	// who may do what. Without TLS, everybody may do everything.
	TLS bool
	// Refused counts the clients that were refused as Unauthorized. It may be nil.
	Refused *trust.Refusals
	// Authority issues certificates; nil if the cluster has no CA of its own.
	Authority func() Authority
	// IssueLike renews a valid certificate. Revive renews an expired one that a client has presented, if its holder may
	// rejoin. Both are set if Authority is.
	IssueLike func(ctx context.Context, old *x509.Certificate) ([]byte, error)
	Revive    func(ctx context.Context, shown []*x509.Certificate) ([]byte, error)
	// CreateGatewayKey makes the access key of a gateway that joins (api.CreateGatewayKey). It is set if Authority is.
	CreateGatewayKey func(ctx context.Context, id, name string) error
	// MakeAuthority makes a CA that this server uses after its next start.
	MakeAuthority func(ctx context.Context) error
	// TakeAuthority installs the CA that replaces the current one. text includes the CA's private key.
	TakeAuthority func(ctx context.Context, text string) error
	// BeginJoin is called before a metaserver with these certificates becomes a member, and end after that. It returns
	// an error if the others would not trust it.
	BeginJoin func(ctx context.Context, shown []*x509.Certificate) (end func(), err error)
	// Joined is called when a metaserver with a machine label has become a non-voter.
	Joined func()
	// NoteJoin receives the outcome of a server's request for a certificate or to join (api.NoteJoin). It may be nil.
	NoteJoin func(kind, addr string, err error)
	// GuardGeneration calls start to begin a new recovery generation (epoch), unless another leader of this cluster is
	// running and replace is false. It may be nil.
	GuardGeneration func(ctx context.Context, replace bool, start func() error) error
	// RefuseNewerBackup fails if a blockserver has a backup that is newer than the metadata, or does not respond. It may be nil.
	RefuseNewerBackup func(context.Context) error
	// Backup writes a backup to w. Only the leader can.
	Backup func(ctx context.Context, w io.Writer) error
	// WriteBackupParts writes the parts of a backup that the leader lacks.
	WriteBackupParts func(ctx context.Context, q backupparts.Request, w io.Writer) error
	// CheckRecoveryKey returns the name of the recovery key with this public half, or why backups cannot use it.
	CheckRecoveryKey func(public []byte) (name string, err error)
	// HasAuthority reports whether this server has a CA.
	HasAuthority func() bool
	Logger       *slog.Logger
	// Now returns the wall-clock time, for display. nil means the machine's clock.
	Now     func() time.Time
	Timeout time.Duration
}

// server holds the dependencies that all handlers share.
type server struct {
	cfg Config
	// checking lets one check of the metadata run at a time.
	checking chan struct{}
}

// New returns the handler of the admin port.
func New(cfg Config) http.Handler {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.NoteJoin == nil {
		cfg.NoteJoin = func(string, string, error) {}
	}
	if cfg.GuardGeneration == nil {
		cfg.GuardGeneration = func(_ context.Context, _ bool, start func() error) error { return start() }
	}
	if cfg.Timeout <= 0 {
		cfg.Timeout = DefaultTimeout
	}
	s := &server{cfg: cfg, checking: make(chan struct{}, 1)}
	return s.guardCluster(s.routes())
}

// routes returns the handlers of all paths.
func (s *server) routes() *http.ServeMux {
	mux := http.NewServeMux()
	handleVerb(s, mux, "GET "+PathHello, s.hello)
	handleVerb(s, mux, "POST "+PathJoin, s.join)
	handleVerb(s, mux, "POST "+PathAnnounce, s.announce)
	handleVerb(s, mux, "POST "+PathMeet, s.meet)
	handleVerb(s, mux, "POST "+join.PathEnroll, s.enroll)
	handleVerb(s, mux, "POST "+join.PathRenew, s.renew)
	handleVerb(s, mux, "POST "+join.PathRevive, s.revive)
	handleVerb(s, mux, "POST "+PathAuthority, s.makeAuthority)
	handleVerb(s, mux, "POST "+PathTakeAuthority, s.takeAuthority)
	handleVerb(s, mux, "POST "+PathRecoveryKey, s.putRecoveryKey)
	handleVerb(s, mux, "POST "+PathTokenCreate, s.createToken)
	handleVerb(s, mux, "GET "+PathTokenList, s.listTokens)
	handleVerb(s, mux, "POST "+PathTokenRevoke, s.revokeToken)
	handleVerb(s, mux, "POST "+PathTransfer, s.transfer)
	handleVerb(s, mux, "POST "+PathSnapshot, s.snapshot)
	handle(mux, "POST "+PathRecount, s.recount)
	handle(mux, "POST "+PathCheck, s.check)
	handleVerb(s, mux, "POST "+PathRemoveMember, s.removeMember)
	handleVerb(s, mux, "POST "+PathGeneration, s.startGeneration)
	handle(mux, "GET "+PathBackup, s.backup)
	handle(mux, "POST "+pathBackupParts, s.sendBackupParts)
	handle(mux, "GET "+PathHealth, func(w http.ResponseWriter, _ *http.Request) { writePlain(w, http.StatusOK, "ok\n") })
	handle(mux, "GET "+PathReady, s.ready)
	handle(mux, "GET "+PathMetrics, promhttp.HandlerFor(s.cfg.Gatherer, promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: s.cfg.Timeout}).ServeHTTP)
	handleVerb(s, mux, "GET "+PathTargets, s.listTargets)
	handle(mux, "GET "+PathProfiles, pprof.Index)
	handle(mux, "GET "+PathProfiles+"cmdline", pprof.Cmdline)
	handle(mux, "GET "+PathProfiles+"profile", pprof.Profile)
	handle(mux, "GET "+PathProfiles+"symbol", pprof.Symbol)
	handle(mux, "GET "+PathProfiles+"trace", pprof.Trace)
	return mux
}

// guardCluster adds the cluster's id to every response and refuses requests for another cluster. It also converts
// errors of the mux to problem details (RFC 9457).
func (s *server) guardCluster(mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ours := s.cfg.Cluster()
		if !ours.IsZero() {
			w.Header().Set(protocol.HeaderCluster, ours.String())
		}
		if named := r.Header.Get(protocol.HeaderCluster); named != "" && named != ours.String() {
			writeError(w, protocol.Errorf(protocol.WrongCluster, "this is cluster %s, not %s", ours, protocol.Quote(named)))
			return
		}
		_, pattern := mux.Handler(r)
		if pattern == "" {
			writeError(w, noRouteError(w, mux, r))
			return
		}
		if err := checkPage(pattern, r); err != nil {
			s.refuse(w, err)
			return
		}
		r = r.WithContext(context.WithValue(r.Context(), proofKey{}, r.Header.Get("Authorization")))
		key, err := s.checkRole(pattern, w, r)
		if err != nil {
			s.refuse(w, err)
			return
		}
		if key != nil {
			r = r.WithContext(context.WithValue(r.Context(), holderKey{}, key))
		}
		mux.ServeHTTP(w, r)
	})
}

// noRouteError returns MethodNotAllowed if the path exists for another method, and NotFound
// if it does not exist.
func noRouteError(w http.ResponseWriter, mux *http.ServeMux, r *http.Request) error {
	for method, allowed := range map[string]string{http.MethodGet: "GET, HEAD", http.MethodPost: "POST"} {
		other := r.Clone(r.Context())
		other.Method = method
		if _, pattern := mux.Handler(other); pattern != "" {
			w.Header().Set("Allow", allowed)
			return protocol.Errorf(protocol.MethodNotAllowed, "%s takes %s", protocol.Quote(r.URL.Path), allowed)
		}
	}
	return protocol.Errorf(protocol.NotFound, "no such path: %s", protocol.Quote(r.URL.Path))
}

// logVerb logs a request that may change something.
func (s *server) logVerb(pattern string, r *http.Request, err error) {
	level, args := slog.LevelInfo, []any{"verb", pattern, "from", r.RemoteAddr}
	if err != nil {
		args = append(args, "error", err)
	}
	isFromServer := r.URL.Path == PathJoin || r.URL.Path == PathMeet || r.URL.Path == join.PathEnroll
	switch kind := protocol.KindOf(err); {
	case kind == protocol.NotLeader, kind == protocol.Unavailable && isFromServer:
		level = slog.LevelDebug // The caller tries again, and says so if that does not help.
	case err == nil && r.URL.Path == PathMeet:
		level = slog.LevelDebug // Members meet whenever they look for the leader.
	case err == nil && r.URL.Path == join.PathEnroll:
		level = slog.LevelDebug // The certificate has a line of its own.
	}
	s.cfg.Logger.Log(r.Context(), level, "admin verb", args...)
}

// handleVerb registers the handler of one JSON request. The body is decoded strictly. The response is a JSON object or
// problem details (RFC 9457).
func handleVerb[Q, A any](s *server, mux *http.ServeMux, pattern string, fn func(context.Context, Q) (A, error)) {
	handle(mux, pattern, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if err := decodeBody(w, r, &q); err != nil {
			writeError(w, err)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), s.cfg.Timeout)
		defer cancel()
		a, err := fn(ctx, q)
		if r.Method == http.MethodPost {
			s.logVerb(pattern, r, err)
		}
		if err != nil {
			s.refuse(w, s.explainNotLeader(ctx, err))
			return
		}
		writeJSON(w, http.StatusOK, protocol.TypeJSON, a)
	})
}

// decodeBody reads a body with one JSON value. It refuses unknown fields, and everything
// that JSON readers may understand differently. No body means the zero value.
func decodeBody(w http.ResponseWriter, r *http.Request, into any) error {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind == "text/plain" {
		// Prevent cross-site request forgery: an HTML form can send JSON only as text/plain, and old browsers send no
		// Origin header.
		return protocol.Errorf(protocol.Unsupported, "the Content-Type of a request must be application/json, not text/plain")
	}
	conn := connlimit.Of(r.Context())
	if err := conn.Reserve(2 * connlimit.BodySize(r, MaxBody)); err != nil {
		return err
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxBody))
	var long *http.MaxBytesError
	switch {
	case errors.As(err, &long):
		return protocol.Errorf(protocol.TooLarge, "an admin request must have at most %d bytes", MaxBody)
	case err != nil:
		return protocol.Errorf(protocol.ShortBody, "the body was truncated after %d bytes: %w", len(body), err)
	case len(bytes.TrimSpace(body)) == 0:
		return nil
	}
	if err := conn.Reserve(jsonbody.Memory(body)); err != nil {
		return err
	}
	if err = jsonbody.Check(body); err == nil {
		d := json.NewDecoder(bytes.NewReader(body))
		d.DisallowUnknownFields()
		err = d.Decode(into)
	}
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "the body is not the JSON that this path takes: %s", protocol.AsError(err).Detail)
	}
	return nil
}

func writeJSON(w http.ResponseWriter, status int, mediaType string, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		writePlain(w, http.StatusInternalServerError, err.Error())
		return
	}
	w.Header().Set("Content-Type", mediaType)
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n'))
}

// refuse responds with err, and counts authorization failures.
func (s *server) refuse(w http.ResponseWriter, err error) {
	s.cfg.Refused.Count(err)
	writeError(w, err)
}

func writeError(w http.ResponseWriter, err error) {
	e := protocol.AsError(err)
	writeJSON(w, e.Kind.HTTPStatus(), protocol.TypeProblem, problem{
		Type: "about:blank", Title: http.StatusText(e.Kind.HTTPStatus()), Status: e.Kind.HTTPStatus(),
		Kind: e.Kind.String(), Detail: e.Detail, Leader: e.Leader,
	})
}

func writePlain(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text)
}
