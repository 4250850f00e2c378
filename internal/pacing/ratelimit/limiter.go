// Package ratelimit enforces the rate limits of keys, users and owners in one S3 gateway or console. A [Limiter] polls
// the cluster for the limits, and keeps token buckets for each. A [Request] takes tokens from all that apply to its sender.
//
// Invariants:
//
//   - Memory is proportional to the number of limits and of requests in progress, not to the number of senders.
//   - A slowed request holds its resources for longer. So limited requests together hold at most Config.MaxRequests
//     connections and Config.MaxMemory, and no sender holds all of that.
//   - A request that Admit refuses takes no tokens.
//   - While the cluster does not respond, the last known limits stay in force.
package ratelimit

import (
	"context"
	"log/slog"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// refreshInterval is the age at which the limits are read again. Only requests trigger that, so an idle server sends nothing.
	refreshInterval = 2 * time.Second
	// unauthorizedInterval replaces refreshInterval in a server that may not read the limits.
	unauthorizedInterval = 10 * time.Minute
	fetchTimeout         = 10 * time.Second

	anonymousPrefix = "anonymous/"
)

// Config describes a Limiter.
type Config struct {
	// Fetch is admin.Client.RateLimits.
	Fetch func(ctx context.Context, known *pb.Version) (*pb.RateLimitsAnswer, error)
	// MaxRequests bounds the requests of all limited senders. Half is for admitted requests, and half for those that wait.
	MaxRequests int64
	// MaxMemory bounds the memory of these requests, in any unit.
	MaxMemory int64
	Logger    *slog.Logger
}

// Limiter has the token buckets of one server. It is safe for concurrent use.
type Limiter struct {
	cfg                      Config
	running, waiting, memory *rpc.Share

	table atomic.Pointer[table]
	// due is the time of the next refresh, as a time.Duration since origin.
	due    atomic.Int64
	origin time.Time
	// loaded is closed when the first refresh has ended.
	loaded chan struct{}
	// admitting makes it atomic to check and take the request tokens of several limits.
	admitting sync.Mutex
}

// table is one version of the cluster's limits. It is immutable.
type table struct {
	version   *pb.Version
	bySubject map[string]*limit
}

// limit has the token buckets of one subject. A nil bucket means no limit.
type limit struct {
	subject         string
	rates           *pb.RateLimit
	requests, bytes *rate.Limiter
	// running counts the requests in progress.
	running atomic.Int64
}

// New returns a Limiter, which reads the limits at its first request.
func New(cfg Config) *Limiter {
	half := max(cfg.MaxRequests/2, 1)
	l := &Limiter{
		cfg: cfg, origin: time.Now(), loaded: make(chan struct{}), memory: rpc.NewShare("memory", cfg.MaxMemory),
		running: rpc.NewShare("requests", half), waiting: rpc.NewShare("waiting requests", half),
	}
	l.table.Store(&table{})
	return l
}

// AnonymousSubject returns the subject of unsigned requests to an owner's buckets. It has the owner's rates, but token
// buckets of its own, so that strangers cannot lock the owner out.
func AnonymousSubject(owner string) string {
	return anonymousPrefix + identities.LimitSubject(identities.OwnerLimit(owner))
}

// current returns the known limits, and starts a refresh if one is due.
func (l *Limiter) current() *table {
	if due := l.due.Load(); int64(time.Since(l.origin)) >= due && l.due.CompareAndSwap(due, math.MaxInt64) {
		go l.refresh(due == 0)
	}
	return l.table.Load()
}

// awaitTable is like current, but waits for up to maxWait until the first refresh has ended.
func (l *Limiter) awaitTable(ctx context.Context) *table {
	if t := l.current(); t.bySubject != nil {
		return t
	}
	sleep.OrWake(ctx, maxWait, l.loaded)
	return l.table.Load()
}

// HasLimits reports whether the cluster has any rate limit.
func (l *Limiter) HasLimits(ctx context.Context) bool { return len(l.awaitTable(ctx).bySubject) > 0 }

func (l *Limiter) refresh(isFirst bool) {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	old, interval := l.table.Load(), refreshInterval
	switch resp, err := l.cfg.Fetch(ctx, old.version); {
	case protocol.KindOf(err) == protocol.Unauthorized && isFirst:
		l.cfg.Logger.Info("rate limits do not apply here; to enforce them, start this process with a key that has the grant gateway")
		fallthrough
	case protocol.KindOf(err) == protocol.Unauthorized && old.bySubject == nil:
		interval = unauthorizedInterval
	case err != nil:
		l.cfg.Logger.Debug("could not read the rate limits; the last known ones stay in force", "err", err)
	case !resp.GetUnchanged():
		l.table.Store(old.replaceBy(resp))
	}
	l.due.Store(int64(time.Since(l.origin) + interval))
	if isFirst {
		close(l.loaded)
	}
}

// replaceBy returns a table with the listed limits. Unchanged limits keep their token buckets.
func (t *table) replaceBy(list *pb.RateLimitsAnswer) *table {
	next := &table{version: list.GetChanged(), bySubject: map[string]*limit{}}
	add := func(subject string, rates *pb.RateLimit) {
		requests, bytes := rates.GetRequestsPerSecond(), rates.GetBytesPerSecond()
		one := t.bySubject[subject]
		if one == nil || one.rates.GetRequestsPerSecond() != requests || one.rates.GetBytesPerSecond() != bytes {
			one = &limit{subject: subject, rates: rates, requests: newBucket(requests), bytes: newBucket(bytes)}
		}
		next.bySubject[subject] = one
	}
	for _, rates := range list.GetLimits() {
		if add(rates.GetSubject(), rates); strings.HasPrefix(rates.GetSubject(), identities.ScopeOwner+"/") {
			add(anonymousPrefix+rates.GetSubject(), rates)
		}
	}
	return next
}

// newBucket returns a token bucket with a burst of one second, or nil for 0.
func newBucket(perSecond uint64) *rate.Limiter {
	if perSecond == 0 {
		return nil
	}
	return rate.NewLimiter(rate.Limit(perSecond), int(min(perSecond, math.MaxInt32)))
}

// title names the subject in an error. It does not tell anonymous clients who owns a bucket.
func (m *limit) title() string {
	scope, name, _ := strings.Cut(m.subject, "/")
	switch {
	case strings.HasPrefix(m.subject, anonymousPrefix):
		return "anonymous access"
	case scope == identities.ScopeUser:
		name, _, _ = strings.Cut(name, "/")
	}
	return "the " + scope + " " + protocol.Quote(name)
}
