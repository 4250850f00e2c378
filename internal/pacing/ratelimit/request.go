package ratelimit

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

const (
	// maxWait is how long a request waits for admission. A refusal comes no earlier, so that a client without backoff
	// cannot keep the CPU busy with refusals.
	maxWait = time.Second
	// retryInterval is the time between the attempts of a waiting request.
	retryInterval = maxWait / 4
	// A bandwidth limit admits one concurrent request for each minBandwidth bytes per second, and at least minConcurrency.
	minBandwidth, minConcurrency = 1 << 10, 64
)

// ErrExceeded is wrapped by each refusal. Refusals have the kind protocol.Busy.
var ErrExceeded = errors.New("rate limit exceeded")

// Request is the state of one HTTP request. It limits nothing before Begin and after End. After Admit, it is safe for
// concurrent use.
type Request struct {
	ctx      context.Context
	limiter  *Limiter
	subjects func() []string

	mu    sync.Mutex
	ended bool
	// limits are those in table that apply to the request. Unless limits is empty, the request holds a slot of
	// Limiter.running and its memory, both in the name of holder.
	table  *table
	limits []*limit
	holder rpc.Sender
	memory int64
}

// Begin attaches r to l once its sender is authenticated. subjects lists the sender's subjects in any order; it is
// not called in a cluster without limits. If Begin returns true, Admit must follow. End must follow in any case.
func (r *Request) Begin(ctx context.Context, l *Limiter, subjects func() []string, memory int64) (isLimited bool) {
	r.ctx, r.limiter, r.subjects, r.memory = ctx, l, subjects, l.clamp(memory)
	t := l.awaitTable(ctx)
	if isLimited = len(r.findLimits(t)) > 0; !isLimited {
		r.table = t
	}
	return isLimited
}

// clamp lets even the largest request fit.
func (l *Limiter) clamp(memory int64) int64 { return min(memory, l.memory.Limit()/4) }

func (r *Request) findLimits(t *table) (limits []*limit) {
	if len(t.bySubject) == 0 {
		return nil
	}
	for _, subject := range r.subjects() {
		if one := t.bySubject[subject]; one != nil && !slices.Contains(limits, one) {
			limits = append(limits, one)
		}
	}
	return limits
}

// narrowestOf returns the limit whose share of the capacity a request uses. So a limited key cannot use up its owner's.
func narrowestOf(limits []*limit) *limit {
	for _, scope := range []string{identities.ScopeKey, identities.ScopeUser} {
		if at := slices.IndexFunc(limits, func(m *limit) bool { return strings.HasPrefix(m.subject, scope) }); at >= 0 {
			return limits[at]
		}
	}
	return limits[0]
}

func holderOf(limits []*limit) rpc.Sender {
	return rpc.SenderAt(netip.Addr{}, narrowestOf(limits).subject)
}

// Admit waits until the request may run, for at most maxWait. The caller should hold no resources meanwhile.
func (r *Request) Admit() error {
	t := r.limiter.table.Load()
	limits := r.findLimits(t)
	if len(limits) == 0 {
		return nil
	}
	conn := connlimit.Of(r.ctx)
	if conn.Enqueue() != nil { // There is no memory to wait, but the request may not have to.
		_, err := r.tryAdmit(t, limits, 0)
		return err
	}
	defer conn.Dequeue()
	var delay time.Duration
	if err := r.retry(holderOf(limits), func(left time.Duration) (err error) {
		delay, err = r.tryAdmit(t, limits, left)
		return err
	}); err != nil {
		return err
	}
	return r.pause(delay)
}

// tryAdmit takes a token of each limit, or none, and returns the time until all are due.
func (r *Request) tryAdmit(t *table, limits []*limit, maxDelay time.Duration) (delay time.Duration, err error) {
	r.limiter.admitting.Lock()
	defer r.limiter.admitting.Unlock()
	now := time.Now()
	for _, m := range limits {
		if m.requests != nil && m.requests.TokensAt(now.Add(maxDelay)) < 1 {
			return 0, protocol.Errorf(protocol.Busy, "%w: the requests per second of %s are limited to %d; retry with backoff",
				ErrExceeded, m.title(), m.rates.GetRequestsPerSecond())
		}
		if m.bytes != nil && m.running.Load() >= int64(max(m.bytes.Burst()/minBandwidth, minConcurrency)) {
			return 0, refuseConcurrency(m)
		}
	}
	if !r.bind(t, limits) {
		return 0, refuseConcurrency(narrowestOf(limits))
	}
	return reserveRequest(limits, now), nil
}

func reserveRequest(limits []*limit, now time.Time) (delay time.Duration) {
	for _, m := range limits {
		if m.requests != nil {
			delay = max(delay, m.requests.ReserveN(now, 1).DelayFrom(now))
		}
	}
	return delay
}

// AwaitRequest counts an admitted request once more, for one that does the work of many. It waits, and never refuses.
func (r *Request) AwaitRequest() error { return r.pause(reserveRequest(r.currentLimits(), time.Now())) }

func refuseConcurrency(m *limit) error {
	return protocol.Errorf(protocol.Busy, "%w: %s has a rate limit, and there is no capacity beyond its %d requests in progress; send fewer at once",
		ErrExceeded, m.title(), m.running.Load())
}

// retry calls try until it succeeds or maxWait has passed. It gives up at once if too many requests wait.
func (r *Request) retry(holder rpc.Sender, try func(left time.Duration) error) error {
	err := try(maxWait)
	if err == nil || r.limiter.waiting.Take(holder, 1) != nil {
		return err
	}
	defer r.limiter.waiting.Give(holder, 1)
	for left := maxWait - retryInterval; err != nil && left >= 0; left -= retryInterval {
		if err := r.pause(retryInterval); err != nil {
			return err
		}
		err = try(left)
	}
	return err
}

func (r *Request) pause(d time.Duration) error {
	if d <= 0 {
		return nil
	}
	defer trace.Begin(r.ctx, trace.RateLimit).End()
	if !sleep.For(r.ctx, d) {
		return protocol.Errorf(protocol.Canceled, "the request ended while it waited for its rate limit: %w", r.ctx.Err())
	}
	return nil
}

// bind replaces the request's limits. It changes nothing and returns false if there is no capacity for one more limited
// request. After Admit, the caller must hold mu.
func (r *Request) bind(t *table, limits []*limit) bool {
	switch l := r.limiter; {
	case len(r.limits) == 0 && len(limits) > 0:
		holder := holderOf(limits)
		if l.running.Take(holder, 1) != nil {
			return false
		}
		if l.memory.Take(holder, r.memory) != nil {
			l.running.Give(holder, 1)
			return false
		}
		r.holder = holder
	case len(r.limits) > 0 && len(limits) == 0:
		l.running.Give(r.holder, 1)
		l.memory.Give(r.holder, r.memory)
	}
	for _, m := range r.limits {
		m.running.Add(-1)
	}
	for _, m := range limits {
		m.running.Add(1)
	}
	r.table, r.limits = t, limits
	return true
}

// currentLimits returns the limits that apply now. A request that is older than its limit runs at full speed while there
// is no capacity for it: slowing it down would keep its resources from other senders.
func (r *Request) currentLimits() []*limit {
	if r == nil || r.limiter == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.limiter.current(); t != r.table && !r.ended {
		r.bind(t, r.findLimits(t))
	}
	return r.limits
}

// Grow raises the request's memory to this amount. It may wait and refuse like Admit.
func (r *Request) Grow(memory int64) error {
	if r.limiter == nil {
		return nil
	}
	r.mu.Lock()
	holder := r.holder
	r.mu.Unlock()
	return r.retry(holder, func(time.Duration) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		more := max(r.limiter.clamp(memory)-r.memory, 0)
		if more > 0 && len(r.limits) > 0 && r.limiter.memory.Take(r.holder, more) != nil {
			return refuseConcurrency(narrowestOf(r.limits))
		}
		r.memory += more
		return nil
	})
}

// Borrow reserves memory that the request can do without. It returns nil if that would leave too little for new requests.
func (r *Request) Borrow(memory int64) (giveBack func()) {
	limits := r.currentLimits()
	if len(limits) == 0 {
		return func() {}
	}
	share, holder := r.limiter.memory, holderOf(limits)
	if share.Used()+memory > share.Limit()/2 || share.Take(holder, memory) != nil {
		return nil
	}
	return func() { share.Give(holder, memory) }
}

// End releases the request's capacity.
func (r *Request) End() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	r.bind(nil, nil)
}
