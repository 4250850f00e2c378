package readproof

import (
	"context"
	"sync"
	"time"
)

// maxAge is how long a proof is used. A request is linearizable with a proof of any age. The limit only keeps one that
// waits for a change from asking a member that is cut off for ever.
const maxAge = time.Second

// Proof is what one S3 request knows about the state. It is safe for concurrent use, and all methods accept nil, which
// never holds.
type Proof struct {
	mu sync.Mutex
	// floor is the latest position that any call has shown.
	floor Position
	// provedAt is zero while the next read must prove leadership.
	provedAt time.Time
	// drops counts the calls of Drop. A call that began before one of them may have missed its cause.
	drops    uint64
	hasEnded bool
}

type proofKey struct{}

// With returns a context whose reads share p. With nil, each of them proves leadership at the leader.
func With(ctx context.Context, p *Proof) context.Context {
	return context.WithValue(ctx, proofKey{}, p)
}

// Of returns the proof of [With], or nil.
func Of(ctx context.Context) *Proof {
	p, _ := ctx.Value(proofKey{}).(*Proof)
	return p
}

// Begin returns the floor for a call that begins now, and what [Proof.Learn] needs to know about that moment.
func (p *Proof) Begin() (floor Position, drops uint64) {
	if p == nil {
		return floor, 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.hasEnded && !p.provedAt.IsZero() && time.Since(p.provedAt) < maxAge {
		floor = p.floor
	}
	return floor, p.drops
}

// Learn takes the outcome of a call. A response that shows no position may have revealed or changed anything, so it drops
// the proof.
func (p *Proof) Learn(c *Call, drops uint64) {
	shown := c.Shown()
	if p == nil || shown.IsZero() {
		p.Drop()
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.floor = p.floor.Max(shown)
	if c.Floor.IsZero() && drops == p.drops {
		p.provedAt = time.Now()
	}
}

// Drop makes the next read prove leadership again. A request calls it when it has learnt of a change in another way than
// from a covered call: from a blockserver, for example, or by waiting for another request.
func (p *Proof) Drop() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.provedAt = time.Time{}
	p.drops++
}

// End makes every later read prove leadership. A gateway calls it when the response begins, so that a revoked key ends a
// stream at its next read.
func (p *Proof) End() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hasEnded = true
}
