package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"html/template"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/clientaddress"
	"github.com/ashlar/ashlar/internal/pacing/ratelimit"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// maxForm bounds the body of a form, in bytes.
	maxForm = 1 << 20
	// pageTimeout limits every request except streaming uploads and downloads.
	pageTimeout = 30 * time.Second
	// defaultCheckTimeout is the default limit for validating a browser session with the cluster. It is short, because
	// the overview must still load during an outage.
	defaultCheckTimeout = 2 * time.Second
)

// Section is a group of pages.
type Section struct {
	// Files contains the directory "templates", and optionally "assets". Templates named *.part.html are shared by the
	// section's pages.
	Files  fs.FS
	Funcs  template.FuncMap
	Routes []Route
}

// Route binds a URL pattern to its handler.
type Route struct {
	// Pattern is for http.ServeMux, and names a method.
	Pattern string
	// Handle serves the request. Its error becomes a page, or the alert in a form.
	Handle func(*Request) error
	// Subject returns the id of what the request names, if another one can get that name later (shown.go). A route
	// with {bucket} needs none.
	Subject func(*Request) (id string, err error)
	// Operator restricts the route to cluster administrators. The metaservers would refuse other users too; this check
	// gives them an explanation.
	Operator bool
	// GrantsNothing marks a change that gives nobody access. Before any other, the provider of the sign-in is asked.
	GrantsNothing bool
	// NeedsNoLeader marks a page that works without a quorum (PreferLeader).
	NeedsNoLeader bool
	// Stream marks a route for uploads or downloads. Its requests time out only if they stall, and their body is not
	// parsed as a form.
	Stream bool
	// Operation names the requests of a Stream route for Config.Served and Config.TrackLoad.
	Operation string
}

// Gateway describes the cluster's S3 gateway.
type Gateway struct {
	// Endpoint is "" if the console knows no gateway.
	Endpoint, Region string
	// LacksPublicURL is set for a server without --s3-url.
	LacksPublicURL bool
	// HTTP trusts the gateway's certificate; nil means http.DefaultClient.
	HTTP *http.Client
	// Key is the signed-in user's access key. It is zero if the user has no key that outlives the browser session.
	Key s3.OneKey
}

// Config describes a console. Client and Logger are required.
type Config struct {
	// Client is the console's own cluster client. Sessions from one-time links use it directly, and it makes delegated
	// requests for users with access keys. Key is its own access key, if any.
	Client *client.Client
	Key    access.Key
	// OpenWithKey opens a client that authenticates with a key. It must be nil if the cluster has no TLS.
	OpenWithKey func(context.Context, access.Key) (*client.Client, error)
	// OwnKey is an access key that only the console verifies; the cluster does not know it. Like a one-time link, it
	// gives the rights of Client.
	OwnKey s3.OneKey
	// S3 is the gateway, without its Key.
	S3 Gateway
	// IsWebsite reports whether a bucket's website could be served at host, and so share its cookies. It may be nil.
	IsWebsite func(host string) bool
	// Invite returns the command line that joins a new machine to the cluster. The join token in it must become invalid
	// when the given access key does, unless that key is zero. Invite may be nil.
	Invite func(context.Context, access.Key) (string, error)
	// Blockservers is a client with operator rights, used to list the blockservers' disks. It may be nil.
	Blockservers *rpc.Client
	// Place completes the commands of the cluster's findings. Diagnose replaces those findings by the ones of the
	// server that runs the console, which also knows its own disks and links. It may be nil.
	Place    advice.Place
	Diagnose func(context.Context) (found []*pb.Finding, isFromLeader bool)
	// Move may be nil. It returns the move from MinIO of the server that runs the console, or nil.
	Move func() *moving.Move
	// Served is called after each request of an upload or download, as a gateway calls s3.Config.Served. It may be nil.
	Served func(s3.Served)
	// TrackLoad is that of the process's gateway, and shows the same requests in `ashlar top`. It may be nil.
	TrackLoad func(begun s3.Served) (add func(received, sent int), end func(s3.Served))
	// URL is where browsers reach the console, such as https://host1:7490. Without TLS, its host is the only DNS name
	// that is served beside localhost.
	URL string
	// TrustedProxies are the reverse proxies whose forwarded headers are believed.
	TrustedProxies s3.Proxies
	Logger         *slog.Logger
	// CheckTimeout bounds the check of a sign-in before each page, and is Request.Timeout; 0 means defaultCheckTimeout.
	// No other wait for the cluster is shorter (Request.Stretch).
	CheckTimeout time.Duration
	// Now replaces time.Now in tests.
	Now func() time.Time
}

// Server is the console's http.Handler.
type Server struct {
	cfg      Config
	url      *url.URL
	mux      *http.ServeMux
	assets   assets
	own      pages
	signIns  signIns
	links    links
	failures failures
	limiter  *ratelimit.Limiter
	// attemptSecret is the per-process secret that authenticates OIDC sign-ins in progress.
	attemptSecret string
}

// New makes a console with these pages. Close it when it has stopped serving.
func New(cfg Config, sections ...Section) (s *Server, err error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.CheckTimeout = cmp.Or(cfg.CheckTimeout, defaultCheckTimeout)
	cfg.S3.Region = cmp.Or(cfg.S3.Region, s3.DefaultRegion)
	s = &Server{cfg: cfg, mux: http.NewServeMux(), assets: assets{}, attemptSecret: rand.Text(), limiter: newLimiter(cfg)}
	s.signIns.prefix = rand.Text()
	if s.url, err = ParseURL(cfg.URL); err != nil {
		return nil, err
	}
	if s.own, err = s.load(Section{Files: files}); err != nil {
		return nil, err
	}
	for _, section := range sections {
		pages, err := s.load(section)
		if err != nil {
			return nil, err
		}
		for _, route := range section.Routes {
			s.mux.Handle(route.Pattern, s.serve(pages, route, s.behindSignIn(route)))
		}
	}
	for _, route := range []Route{
		{Pattern: "GET /signin", Handle: s.showSignIn},
		{Pattern: "POST /signin", Handle: s.signIn},
		{Pattern: "GET /signin/oidc/{owner}/{provider}", Handle: s.beginAtProvider},
		{Pattern: "GET /signin/oidc/{owner}/{provider}/callback", Handle: s.finishAtProvider},
		{Pattern: "POST /signout", Handle: s.signOut},
		{Pattern: "GET /assets/{name}", Handle: s.assets.serve},
	} {
		s.mux.Handle(route.Pattern, s.serve(s.own, route, route.Handle))
	}
	s.mux.Handle("/", s.serve(s.own, Route{}, s.behindSignIn(Route{Handle: func(*Request) error {
		return protocol.Errorf(protocol.NotFound, "the console has no page at this address")
	}})))
	return s, nil
}

// ParseURL checks the address of a console.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.Path != "" && u.Path != "/" {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the address of a console must look like https://console.example.com, without a path, not %s",
			protocol.Quote(text))
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	setDefenses(w.Header())
	if r.ContentLength != 0 { // net/http waits even for a body that nobody reads
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(stallTimeout))
	}
	if err := s.checkSender(r); err != nil {
		http.Error(w, protocol.AsError(err).Detail, http.StatusForbidden)
		return
	}
	s.mux.ServeHTTP(w, r)
}

// Close ends all sign-ins.
func (s *Server) Close() {
	s.signIns.endIf(func(*signIn) bool { return true })
	s.signIns.closing.Wait()
}

// EndExpired releases the clients of expired sign-ins. Such sign-ins are refused even before it runs.
func (s *Server) EndExpired() {
	now := s.cfg.Now()
	s.signIns.endIf(func(in *signIn) bool { return in.hasExpired(now) })
}

func (s *Server) stretch(limit time.Duration) time.Duration { return max(limit, s.cfg.CheckTimeout) }

// pageLimit returns a page's timeout, which leaves time for the sign-in check and for one fetch of optional data.
func (s *Server) pageLimit() time.Duration { return max(pageTimeout, 3*s.cfg.CheckTimeout) }

// serve applies the limits of a route, and shows the error of handle.
func (s *Server) serve(pages pages, route Route, handle func(*Request) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, plain *http.Request) {
		out := &response{ResponseWriter: w, transfer: &transfer{}}
		ctx := plain.Context()
		if !route.Stream {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, s.pageLimit())
			defer cancel()
		}
		r := &Request{Request: plain.WithContext(ctx), W: out, server: s, pages: pages, out: out}
		r.Body = &stallingBody{r.Body, http.NewResponseController(w), out.transfer}
		var err error
		defer func() { s.endTransfer(plain.Context(), out, err) }()
		if !route.Stream {
			err = r.ReadForm()
		}
		if err == nil {
			err = handle(r)
		}
		switch {
		case err == nil:
		case out.status != 0:
			panic(http.ErrAbortHandler) // or the browser would take half a download for all of it
		default:
			r.showError(err)
		}
	})
}

// behindSignIn runs a route with the rights of whoever has signed in.
func (s *Server) behindSignIn(route Route) func(*Request) error {
	return func(r *Request) error {
		in := s.signIns.find(readCookie(r.Request), s.cfg.Now())
		if in == nil {
			return r.askForSignIn(false)
		}
		err := s.askProvider(r, in, route)
		hasEnded := errors.Is(err, errSignInEnded)
		if err == nil {
			err = in.check(r.Context(), s.cfg.CheckTimeout)
		} else if !hasEnded {
			r.signIn, r.Who = in, Identity{Operator: in.isOperator.Load(), Person: in.person} // The error page offers to sign out.
			return err
		}
		if hasEnded || protocol.KindOf(err) == protocol.Unauthorized {
			s.signIns.end(in)
			return r.askForSignIn(true)
		}
		// If the session check failed for a reason other than an invalid key, serve the page anyway: it may work
		// without a leader, and the metaservers still verify the key on each call.
		r.signIn, r.Client, r.Direct, r.Admin = in, in.client, in.client, admin.New(in.client)
		r.Who = Identity{Key: in.key, Operator: in.isOperator.Load(), Person: in.person, KeyIsTemporary: in.revokeKey != nil}
		s.beginTransfer(r, route.Operation)
		switch r.S3 = s.cfg.S3; {
		case in.key.ID == "":
			r.S3.Key = s.cfg.OwnKey
		case !r.Who.KeyIsTemporary && in.key.Token == "":
			r.S3.Key = s3.OneKey{ID: in.key.ID, Secret: in.key.SecretText()}
		}
		if r.Who.Operator && err == nil {
			r.Blockservers, r.Place, r.Diagnose = s.cfg.Blockservers, s.cfg.Place, s.cfg.Diagnose
		}
		if r.Who.Operator && err == nil && s.cfg.Invite != nil { // Invite has the machine's rights
			r.Invite = func(ctx context.Context) (string, error) {
				s.cfg.Logger.Info("somebody asks the console for a join token", "from", s.clientAddress(r.Request), "key", in.key.ID)
				return s.cfg.Invite(ctx, in.key)
			}
		}
		if route.Operator && !r.Who.Operator {
			return protocol.Errorf(protocol.Unauthorized,
				"this page is for operators. Sign in with a key that has the permission `admin`, or with a link from `ashlar console link`")
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(in.life, cancel)() // Config.Client outlasts the sign-in, and a download must not
		browser := s.clientAddress(r.Request)
		r.Request, r.lasting = r.WithContext(clientaddress.With(ctx, browser)), clientaddress.With(in.life, browser)
		if r.Method == http.MethodGet && !route.Stream && !route.NeedsNoLeader {
			return s.runWhileLed(r, func() error { return s.handle(r, route) })
		}
		return s.handle(r, route)
	}
}

func (s *Server) handle(r *Request, route Route) error {
	for name, values := range r.Form {
		if err := literal.CheckPeriod(name, strings.Join(values, " ")); err != nil {
			return err
		}
	}
	if r.signIn.ownsClient && !r.Who.Operator {
		if err := s.delegateToBrowser(r); err != nil {
			return err
		}
	}
	if err := r.checkShown(route); err != nil {
		return err
	}
	if route.Stream {
		return s.limitTransfer(r, route.Handle)
	}
	return route.Handle(r)
}
