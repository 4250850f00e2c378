package s3

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/sigv4"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// DefaultMaxRequests is how many requests a gateway handles at once.
	DefaultMaxRequests = 256
	// fairness is how many requests one client may have in progress, as a multiple of those that there is still room
	// for. So one busy client gets seven eighths.
	fairness = 7
	// DefaultRegion is the region that clients use if they have no other setting.
	DefaultRegion = "us-east-1"
	// DefaultStallTimeout is how long a client may send or accept no byte of a body.
	DefaultStallTimeout = time.Minute
	// maxXML bounds the XML of a request. 1000 names of 1024 bytes fit.
	maxXML = 2 << 20
	// maxWrite is how much of a body is sent under one deadline. Smaller pieces need more processor time.
	maxWrite = 256 << 10
)

// Config describes a Gateway. Client and Keys are required; zero fields take defaults.
type Config struct {
	Client *client.Client
	Keys   Keys
	// Domain lets clients write the bucket into the host name, as in BUCKET.DOMAIN. With
	// localhost as the domain it always works.
	Domain string
	// Region is what the gateway says about the place of buckets. Clients may sign for any.
	Region string
	// MaxRequests bounds the requests that are handled at once, and seven eighths of it those of one client, which is
	// a key at an address. More get the error SlowDown.
	MaxRequests int
	// StallTimeout ends requests whose client sends or accepts no byte for this long. An answer also ends if 256 KiB of
	// it take longer, unless the connection renews its write deadline, as those of `ashlar s3` do.
	StallTimeout time.Duration
	// KeepUploads is how long a multipart upload may take, from its beginning. Then
	// EndAbandonedUploads deletes it.
	KeepUploads time.Duration
	// AllowPublic lets access control lists give access to everybody, without a key.
	AllowPublic bool
	// Logger receives requests at Debug and faults of the cluster at Warn; nil means none.
	Logger *slog.Logger
	// Served is called after each request, if it is set. It must be safe for concurrent use.
	Served func(Served)
	// Now replaces the clock in tests.
	Now func() time.Time
}

// Gateway serves S3 clients.
type Gateway struct {
	cfg     Config
	client  *client.Client
	buckets bucketCache
	// settled remembers which buckets have objects with settings.
	settled bucketCache
	// slots are the requests in progress.
	slots *rpc.Share
}

// New returns a gateway to the cluster of cfg.Client, which must stay open.
func New(cfg Config) (*Gateway, error) {
	if cfg.Client == nil || cfg.Keys == nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "an S3 gateway needs a Client and Keys")
	}
	if cfg.Region == "" {
		cfg.Region = DefaultRegion
	}
	if cfg.MaxRequests <= 0 {
		cfg.MaxRequests = DefaultMaxRequests
	}
	if cfg.StallTimeout <= 0 {
		cfg.StallTimeout = DefaultStallTimeout
	}
	if cfg.KeepUploads <= 0 {
		cfg.KeepUploads = DefaultKeepUploads
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Gateway{cfg: cfg, client: cfg.Client, buckets: bucketCache{now: cfg.Now}, settled: bucketCache{now: cfg.Now}, slots: rpc.NewShareWith("requests in progress", int64(cfg.MaxRequests), fairness)}, nil
}

// request is one request on its way through the gateway.
type request struct {
	gateway   *Gateway
	http      *http.Request
	answer    *answer
	id        string
	query     url.Values
	bucket    string
	name      string
	operation operation
	signature *sigv4.Signature
	key       Key
	// keyID is the id of key.
	keyID string
	// sender is the client that the request counts for.
	sender rpc.Sender
	// received counts the bytes of the body.
	received int64
	// anonymous means that the request is not signed.
	anonymous bool
	// allowed is the version of the object that an access control list lets the caller read.
	allowed client.Version
}

func (q *request) ctx() context.Context { return q.http.Context() }

// endpoint returns the address of the gateway as the client knows it.
func (q *request) endpoint() string {
	if q.http.TLS != nil {
		return "https://" + q.http.Host
	}
	return "http://" + q.http.Host
}

// ServeHTTP answers one request.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) { g.serve(w, r, nil) }

// Refuse answers one request with err and does nothing else, for servers with limits of their own.
func (g *Gateway) Refuse(w http.ResponseWriter, r *http.Request, err error) { g.serve(w, r, err) }

// serve answers with refusal, unless it is nil.
func (g *Gateway) serve(w http.ResponseWriter, r *http.Request, refusal error) {
	control := http.NewResponseController(w)
	expects := strings.EqualFold(r.Header.Get("Expect"), "100-continue")
	if expects || r.ContentLength != 0 {
		// The last request on this connection has left its own deadline, and net/http can ask for a body before
		// there is an answer.
		_ = control.SetWriteDeadline(time.Time{})
	}
	if expects && r.ContentLength == 0 {
		// net/http does not answer this without a body. aws and boto3 need it: otherwise they
		// misread the next answer on the connection, and wait a minute for its end.
		w.WriteHeader(http.StatusContinue)
	}
	// A handler must not change its request.
	own := r.WithContext(r.Context())
	q := &request{gateway: g, http: own, answer: &answer{ResponseWriter: w, control: control, patience: g.cfg.StallTimeout}, id: newRequestID()}
	if r.ContentLength != 0 {
		own.Body = countedBody{own.Body, &q.received}
	}
	ids := []string{q.id}
	w.Header()[requestIDHeader], w.Header()[hostIDHeader] = ids, ids
	begin := g.cfg.Now()
	err := refusal
	if err == nil {
		q.sender = rpc.SenderAt(q.address(), "")
		if err = g.slots.Take(q.sender, 1); err == nil {
			defer func() { g.slots.Give(q.sender, 1) }()
			err = q.run()
		}
	}
	if r.ContentLength != 0 {
		// If the body was not read, net/http waits for it before it sends the answer. That must
		// end before the time for the answer does.
		_ = q.answer.control.SetReadDeadline(time.Now().Add(g.cfg.StallTimeout / 2))
	}
	if err != nil {
		err = explainLeft(r.Context(), err)
		q.fail(err)
	}
	if g.cfg.Served != nil {
		g.cfg.Served(q.summarize(begin, err))
	}
	if g.cfg.Logger.Enabled(r.Context(), slog.LevelDebug) {
		g.cfg.Logger.Debug("request", "request", q.id, "operation", q.operation.name, "path", r.URL.Path, "took", g.cfg.Now().Sub(begin), "err", err)
	}
}

// newRequestID returns 16 hexadecimal digits.
func newRequestID() string {
	var id [16]byte
	bits := rand.Uint64()
	for i := range id {
		id[i] = "0123456789ABCDEF"[bits>>(4*i)&15]
	}
	return string(id[:])
}

func (q *request) run() error {
	if q.http.Method == http.MethodOptions {
		return q.preflight()
	}
	if isForm(q.http) {
		return q.postForm()
	}
	if q.isHealthCheck() {
		return q.checkHealth()
	}
	err := q.authenticate()
	if err == nil {
		err = q.route()
	}
	if err != nil {
		// A page may read why it was refused. That reason matters more than an error in reading the rules.
		bucket, _ := q.gateway.splitPath(q.http)
		_, _ = q.allowOrigin(bucket)
		return err
	}
	if _, err := q.allowOrigin(q.bucket); err != nil {
		return err
	}
	if verb := q.operation.verb; verb != 0 && !q.key.allows(verb, q.bucket, q.name) {
		return refuse("AccessDenied", "the key may not do this here")
	}
	if err := q.checkAccess(); err != nil {
		return err
	}
	if v := q.query.Get("versionId"); v != "" && v != onlyVersion {
		return refuse("NoSuchVersion", "buckets keep no versions")
	}
	return q.operation.run(q)
}

// authenticate checks the signature, before anything of the body is read.
func (q *request) authenticate() error {
	s, err := sigv4.Parse(q.http)
	if err != nil {
		return err
	}
	if s == nil && q.gateway.cfg.AllowPublic {
		q.anonymous = true
		q.signature, err = sigv4.Unsigned(q.http)
		return err
	}
	if s == nil {
		return refuse("AccessDenied", "the request is not signed")
	}
	at := SigningPlace{s.Day, s.Region}
	key, err := q.findKey(s.KeyID, at)
	if err != nil {
		return err
	}
	q.signature, q.key = s, key
	if err := s.Verify(q.http, key.signingKeys(at), q.gateway.cfg.Now()); err != nil {
		return err
	}
	return q.countForKey()
}

// address returns where the request comes from, or the zero Addr if that is not an IP address.
func (q *request) address() netip.Addr {
	from, _ := netip.ParseAddrPort(q.http.RemoteAddr)
	return from.Addr()
}

// countForKey lets the request count for its key too, after the check of the signature. All clients may come through
// one proxy, and all may have the same key, so neither the address nor the key is enough.
func (q *request) countForKey() error {
	signed := rpc.SenderAt(q.address(), q.keyID)
	if err := q.gateway.slots.Move(q.sender, signed, 1); err != nil {
		return err
	}
	q.sender = signed
	return nil
}

// findKey returns the key that somebody has signed with.
func (q *request) findKey(id string, at SigningPlace) (Key, error) {
	key, err := q.gateway.cfg.Keys.FindKey(q.ctx(), id, at)
	if err == nil {
		q.keyID = id
	}
	if err == nil && key.OfCluster {
		q.http = q.http.WithContext(client.ForKey(q.ctx(), id))
	}
	if errors.Is(err, client.ErrNotFound) {
		err = refuse("InvalidAccessKeyId", "there is no access key "+protocol.Quote(id)+", or it is no longer valid")
	}
	return key, err
}

// openBody returns the body without frames. Reading fails if the client stalls.
func (q *request) openBody() (*sigv4.Body, error) {
	q.http.Body = &steadyBody{ReadCloser: q.http.Body, control: q.answer.control, patience: q.gateway.cfg.StallTimeout}
	return q.signature.OpenBody(q.http)
}

func (q *request) writeXML(status int, v any) {
	text, err := xml.Marshal(v)
	if err != nil {
		q.gateway.cfg.Logger.Error("an answer has no XML form", "err", err)
		status = http.StatusInternalServerError
	}
	q.answer.Header().Set("Content-Type", "application/xml")
	q.answer.WriteHeader(status)
	_, _ = io.WriteString(q.answer, xml.Header+string(text))
}

// answer is a ResponseWriter that remembers whether the status was sent, and that gives up
// on clients that take nothing.
type answer struct {
	http.ResponseWriter
	control  *http.ResponseController
	patience time.Duration
	status   int
	written  bool
	// extended is when the client last got patience more.
	extended time.Time
	// sent counts the bytes of the body.
	sent int64
}

// setStatus sets the status for the first Write.
func (a *answer) setStatus(status int) { a.status = status }

func (a *answer) WriteHeader(status int) {
	a.written, a.status = true, status
	a.extendDeadline()
	a.ResponseWriter.WriteHeader(status)
}

// extendDeadline gives the client patience for what is written next, or a little less.
func (a *answer) extendDeadline() {
	if now := time.Now(); now.Sub(a.extended) > a.patience/100 {
		a.extended = now
		_ = a.control.SetWriteDeadline(now.Add(a.patience))
	}
}

// Write sends p in pieces, because a slow client may need longer than patience for a whole block.
func (a *answer) Write(p []byte) (int, error) {
	if !a.written {
		a.WriteHeader(cmp.Or(a.status, http.StatusOK))
	}
	sent := 0
	for piece := range slices.Chunk(p, maxWrite) {
		a.extendDeadline()
		n, err := a.ResponseWriter.Write(piece)
		sent += n
		a.sent += int64(n)
		if err != nil {
			return sent, err
		}
	}
	return sent, nil
}

// steadyBody ends a body whose client sends nothing for some time.
type steadyBody struct {
	io.ReadCloser
	control  *http.ResponseController
	patience time.Duration
	set      time.Time
}

func (b *steadyBody) Read(p []byte) (int, error) {
	if now := time.Now(); now.Sub(b.set) > b.patience/8 {
		b.set = now
		_ = b.control.SetReadDeadline(now.Add(b.patience))
	}
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return n, refuse("RequestTimeout", "the client has sent nothing for "+b.patience.String())
	}
	if err != nil {
		// net/http goes on to watch the connection, which must not end the request.
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}
