package meta

import (
	"container/list"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/internal/text/confignames"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Limits on a client's requests to the metaservers.
const (
	// DefaultRetryTimeout bounds how long one request is retried, unless its context is done
	// earlier. It is longer than several elections. The pauses (backoff) and MaxHops
	// bound the number of attempts.
	DefaultRetryTimeout = 30 * time.Second
	// MaxHops bounds how many not-leader responses are followed in a row without a pause.
	MaxHops = 3
	// MaxEndpoints bounds the known addresses, including learned ones.
	MaxEndpoints = 4 * protocol.MaxMetaservers
	// DefaultMaxSessions bounds the sessions of one client.
	DefaultMaxSessions = 4
	// DefaultAttemptTimeout bounds how long an attempt waits for a server that shows no sign of life.
	DefaultAttemptTimeout = 5 * time.Second
	// defaultLongestAttempt is the timeout of one attempt when the server still responds to other requests. It leaves
	// time for a retry, because the fault may lie in this one connection.
	defaultLongestAttempt = DefaultRetryTimeout / 2

	// WaitingNotice is how long a request is retried before Config.Waiting is called. Most
	// elections are over by then.
	WaitingNotice = 2 * time.Second

	minBackoff = 10 * time.Millisecond
	maxBackoff = time.Second
)

// Caller sends one request and decodes one response; *rpc.Client implements it. Its errors
// are *protocol.Error. Unavailable means that the request was certainly not executed;
// after UnknownOutcome or Canceled it may have been.
type Caller interface {
	Call(ctx context.Context, addr, path string, req, ans rpc.Message) error
}

// Config describes a Group. Caller and Endpoints are required.
type Config struct {
	Caller Caller
	// Batch sends lookups and commits together if they are made at the same moment.
	Batch bool
	// Endpoints are host:port addresses of metaservers' client ports.
	Endpoints []string
	// MaxSessions bounds the sessions; 0 means DefaultMaxSessions.
	MaxSessions int
	// AttemptTimeout bounds one attempt; 0 means DefaultAttemptTimeout, and more for a server that is only slow.
	AttemptTimeout time.Duration
	// RetryTimeout bounds how long one request is retried; 0 means DefaultRetryTimeout.
	RetryTimeout time.Duration
	Logger       *slog.Logger
	// Waiting, if set, is called once, when a request has been retried for
	// WaitingNotice. why is its last error.
	Waiting func(why error)
	// Pause waits for d or until ctx is done; nil uses a timer. Tests pass one that does not
	// wait.
	Pause func(ctx context.Context, d time.Duration)
	// VersionAge bounds how stale the metadata version may be with which new uploads stamp their blocks. 0 means that
	// they use the highest version seen.
	VersionAge time.Duration
	// Quiet waits until a client without uploads counts as idle, or until ctx is done; nil
	// uses a timer.
	Quiet func(ctx context.Context)
	// DrawID returns the id of a new session; nil draws it at random.
	DrawID func() protocol.ID
	// Cluster returns the cluster that Caller is pinned to now. ReadFromAny compares clusters
	// only if it is set and Pinned is false. Pinned means that the user chose the
	// cluster.
	Cluster func() protocol.ID
	Pinned  bool
}

// Group is a client's view of the metaservers. It is safe for concurrent use.
type Group struct {
	cfg      Config
	sessions *pool
	// longestAttempt is the hard timeout of one attempt, even if the server passes health checks.
	longestAttempt time.Duration
	// batcher is nil without Config.Batch.
	batcher *batcher
	// notified ensures that Config.Waiting is called only once.
	notified sync.Once

	mu        sync.Mutex
	endpoints []string
	preferred string
	// silent holds the unresponsive endpoints, which let an attempt time out and have not responded since (walk.go).
	silent map[string]struct{}
	// distances says which voter is nearest (near.go).
	distances distances
	// check is the running health check of the metaservers, or nil (watch.go).
	check *check
	// roundTrip estimates the round-trip time to the metaservers. It is 0 until a follower has responded.
	roundTrip time.Duration
	seen      protocol.Version
	// fresh is the metadata version with which new uploads stamp their blocks: the highest one seen as of freshAt.
	fresh   protocol.Version
	freshAt time.Time
	// uploads counts the running uploads by the metadata version at which they began. Its elements are *uploadsFrom, in
	// ascending order because the highest version seen never decreases. uploading is the total number of running
	// uploads.
	uploads   list.List
	uploading int
	// begun counts all uploads that this client has started. closingIdle is set while closeIdleSessions runs.
	begun       uint64
	closingIdle bool
	// spareID is the id of a client session whose open request had an unknown outcome. The next session reuses it.
	spareID []byte

	// life is canceled by Close, which then waits for the background goroutines.
	life       context.Context
	end        context.CancelFunc
	background sync.WaitGroup
}

// NewGroup returns a client for the metaservers, without contacting them yet.
func NewGroup(cfg Config) (*Group, error) {
	if len(cfg.Endpoints) == 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "no endpoints; give at least one metaserver's client address, such as 127.0.0.1:7400")
	}
	if cfg.MaxSessions <= 0 {
		cfg.MaxSessions = DefaultMaxSessions
	}
	longestAttempt := cfg.AttemptTimeout
	if cfg.AttemptTimeout <= 0 {
		cfg.AttemptTimeout, longestAttempt = DefaultAttemptTimeout, defaultLongestAttempt
	}
	if cfg.RetryTimeout <= 0 {
		cfg.RetryTimeout = DefaultRetryTimeout
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Pause == nil {
		cfg.Pause = func(ctx context.Context, d time.Duration) { sleep.For(ctx, d) }
	}
	if cfg.Quiet == nil {
		cfg.Quiet = waitQuietMoment
	}
	if cfg.DrawID == nil {
		cfg.DrawID = securerandom.ID
	}
	g := &Group{cfg: cfg, longestAttempt: longestAttempt}
	if cfg.Batch {
		g.batcher = newBatcher(cfg.Caller)
	}
	g.life, g.end = context.WithCancel(context.Background())
	g.sessions = newPool(cfg.MaxSessions, g.openSession)
	g.AddEndpoints(cfg.Endpoints)
	if len(g.endpoints) == 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "every endpoint is empty; give a metaserver's client address, such as 127.0.0.1:7400")
	}
	g.preferred = g.endpoints[0]
	return g, nil
}

// AddEndpoints adds addresses, up to MaxEndpoints. It skips known and empty ones.
func (g *Group) AddEndpoints(addresses []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, a := range addresses {
		if a != "" && len(a) <= protocol.MaxAddressLength && len(g.endpoints) < MaxEndpoints && !slices.Contains(g.endpoints, a) {
			g.endpoints = append(g.endpoints, a)
		}
	}
}

// removeEndpoint removes an address that is not a metaserver's, unless it is the last one.
func (g *Group) removeEndpoint(addr string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if at := slices.Index(g.endpoints, addr); at >= 0 && len(g.endpoints) > 1 {
		g.endpoints = slices.Delete(g.endpoints, at, at+1)
	}
}

// Endpoints returns the addresses known now.
func (g *Group) Endpoints() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.endpoints)
}

// HighestSeen returns the highest metadata version in any response so far.
func (g *Group) HighestSeen() protocol.Version {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.seen
}

// NoteVersion records the metadata version from a response, if it is the highest so far.
func (g *Group) NoteVersion(v protocol.Version) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.seen = g.seen.Max(v)
}

// Read sends an idempotent request. The error has the kind that a server returned, Unavailable if no server responded,
// or Canceled.
func (g *Group) Read(ctx context.Context, path string, req, ans rpc.Message) error {
	if served, err := g.readNear(ctx, path, req, ans); served {
		return err
	}
	err, _ := g.call(ctx, path, req, ans)
	if protocol.KindOf(err) == protocol.UnknownOutcome {
		return protocol.Errorf(kindOfSilence(ctx), "%s: no response: %w", path, err)
	}
	return err
}

// kindOfSilence returns the error kind for an idempotent request that got no response: Unavailable after a timeout, but
// Canceled if the caller canceled, which says nothing about the server.
func kindOfSilence(ctx context.Context) protocol.Kind {
	if errors.Is(ctx.Err(), context.Canceled) {
		return protocol.Canceled
	}
	return protocol.Unavailable
}

// callWithRetries sends req until a server responds to it. With an error, it reports whether some attempt may have been
// executed or may still be. unknown says so of earlier calls with the same req.
func (g *Group) callWithRetries(ctx context.Context, path string, req, ans rpc.Message, timeout time.Duration, unknown bool) (error, bool) {
	defer trace.Begin(ctx, trace.Metaservers).End()
	w := g.newWalk()
	p := g.newRetryBudget(timeout)
	var last error
	foreign, renewals := 0, 0
	for ; ; p.attempts++ {
		switch {
		case ctx.Err() != nil:
			return contextError(ctx, path, last, unknown), unknown
		case p.isUsedUp():
			return p.timeoutError(last, unknown), unknown
		case p.attempts > 0:
			// A response that failed to decode may have set some fields.
			proto.Reset(ans)
		}
		err := g.attempt(ctx, w.addr, path, delegated(ctx, req), ans)
		if err == nil {
			g.noteResponse(w.addr, ans)
			return nil, false
		}
		if protocol.KindOf(err) == protocol.WrongCluster {
			// Another cluster may now use this address. Try the other endpoints, and fail
			// only if all of them belong to other clusters.
			if foreign++; foreign == len(g.Endpoints()) {
				return err, unknown
			}
			last = clearerError(last, err)
			w.skipEndpoint()
			continue
		}
		foreign = 0
		if protocol.KindOf(err) == protocol.TicketRefused {
			g.setPreferred(w.addr) // its clock must suit the next ticket
			if err = renewTicket(ctx, err, renewals); err != nil {
				return refusalAfter(err, unknown), unknown
			}
			renewals++
			continue
		}
		if readonly.Is(err) {
			g.setPreferred(w.addr)
			return readonly.Explain(err, unknown), unknown
		}
		if !mayRetry(err) {
			g.setPreferred(w.addr)
			return err, unknown
		}
		unknown = unknown || mayHaveRun(err)
		last = clearerError(last, err)
		p.notifyWaiting(last)
		if !w.moveOn(err) {
			p.pause(ctx)
		}
	}
}

// clearerError returns the more useful of two consecutive errors. The most useful one says
// that no leader is known. The next one says that a server is unreachable. A timeout says
// least.
func clearerError(before, now error) error {
	b, n := protocol.AsError(before), protocol.AsError(now)
	switch {
	case before == nil:
	case n.Kind == protocol.Canceled, n.Kind == protocol.Unavailable && b.Kind == protocol.NotLeader && b.Leader == "":
		return before
	}
	return now
}

// callOnce sends one request and remembers whether the server responded in time.
func (g *Group) callOnce(ctx context.Context, to target, req, ans rpc.Message) error {
	addr, begun := to.addr, time.Now()
	ctx, proof := attachProof(ctx, to)
	var err error
	if g.batcher != nil {
		err = g.batcher.call(ctx, to, req, ans)
	} else {
		err = to.callAlone(ctx, g.cfg.Caller, req, ans)
	}
	proof.learn(err)
	if err != nil {
		g.cfg.Logger.Debug("metaserver call failed", "addr", addr, "path", to.path, "err", err)
	}
	switch kind, took := protocol.KindOf(err), time.Since(begun); {
	case err == nil || kind != protocol.Unavailable && !mayHaveRun(err):
		g.markResponsive(addr, took, kind == protocol.NotLeader)
	case took >= to.timeout || errors.Is(ctx.Err(), context.DeadlineExceeded):
		g.markSilent(addr)
	}
	if protocol.KindOf(err) == protocol.Unauthorized {
		return confignames.Reword(err)
	}
	return err
}

// mayRetry reports whether another attempt may follow err.
func mayRetry(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.NotLeader, protocol.Unavailable, protocol.Busy, protocol.UnknownOutcome, protocol.Canceled:
		return true
	}
	return false
}

// mayHaveRun reports whether an attempt that failed with err may have been executed.
func mayHaveRun(err error) bool {
	k := protocol.KindOf(err)
	return k == protocol.UnknownOutcome || k == protocol.Canceled
}

func contextError(ctx context.Context, path string, last error, unknown bool) error {
	kind := protocol.Canceled
	if unknown {
		kind = protocol.UnknownOutcome
	}
	if last == nil {
		return protocol.Errorf(kind, "%s: %w", path, context.Cause(ctx))
	}
	return protocol.Errorf(kind, "%s: %w (last error: %v)", path, context.Cause(ctx), last)
}

func (g *Group) noteResponse(addr string, ans rpc.Message) {
	g.noteVersionOf(ans)
	g.setPreferred(addr)
}

func (g *Group) noteVersionOf(ans rpc.Message) {
	if v, ok := ans.(interface{ GetVersion() *pb.Version }); ok && v.GetVersion() != nil {
		g.NoteVersion(pbversion.From(v.GetVersion()))
	}
}

// setPreferred makes addr the endpoint to ask first.
func (g *Group) setPreferred(addr string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.preferred = addr
}

// preferredEndpoint is the one that responded last.
func (g *Group) preferredEndpoint() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.preferred
}

// backoff is the pause between two attempts.
var backoff = sleep.Backoff{First: minBackoff, Max: maxBackoff, Jitter: true}
