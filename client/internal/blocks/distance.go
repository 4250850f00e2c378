package blocks

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// The delay of a hedged request follows all recent fetches, and most of them may be local. A distant node is always later
// than that, and a second request would only bring the same bytes over the same link. So a distant node is hedged when it
// is silent, not when it is late.
const (
	// silentTrips is for how many round trips a distant node may be silent. A new connection needs three.
	silentTrips = 4
	// standInSilence is the least silence after which a stand-in replaces a node that may be distant. It first asks that
	// node itself, and then fetches several shards.
	standInSilence = time.Second
	// thinLinkFactor is how many times longer the bytes of a distant node may take, before its fetch counts as stalled.
	thinLinkFactor = 4
)

// progress records when the bytes of one request have moved.
type progress struct {
	mu    sync.Mutex
	moves int
	last  time.Time
}

// watchProgress returns the context for one GET to node n. The request is the first move, so the time until the second
// is that of the node's response, without the connection's set-up and the block's bytes.
func (f *Fleet) watchProgress(ctx context.Context, n protocol.NodeID) (context.Context, *progress) {
	p := &progress{}
	return rpc.OnProgress(ctx, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		now := time.Now()
		p.moves++
		if p.moves == 2 {
			f.roster.noteResponseTime(n, now.Sub(p.last))
		}
		p.last = now
	}), p
}

// silenceSince returns for how long nothing has moved of a request that began at begun.
func (p *progress) silenceSince(begun time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.moves == 0 {
		return time.Since(begun)
	}
	return time.Since(p.last)
}

// patienceLeft returns how long a late fetch of r should wait before it asks node next. It is not positive if that is
// due. latest is the node that was asked last.
func (f *Fleet) patienceLeft(r Ref, first leadRequest, latest, next protocol.NodeID, begun time.Time) time.Duration {
	isDistant := func(c Copy) bool { return f.roster.quickestResponse(c.Node) >= pathcheck.FarResponse }
	if r.isStandIn(latest) && r.isStandIn(next) && slices.ContainsFunc(r.Copies, isDistant) {
		return standInSilence // A stand-in is silent until it has all shards, and the next would fetch the same ones.
	}
	quickest := f.roster.quickestResponse(first.node)
	isFar, isUnknown := quickest >= pathcheck.FarResponse, quickest == 0
	patience := max(f.pace.hedgeDelay(), silentTrips*quickest)
	switch {
	case first.ctx.Err() != nil:
		return 0
	case r.isStandIn(next) && (isFar || isUnknown):
		patience = max(patience, standInSilence)
	case !isFar:
		return 0
	}
	return patience - first.progress.silenceSince(begun)
}

func (r *roster) noteResponseTime(n protocol.NodeID, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.healthOf(n).noteResponseTime(took)
}

func (h *health) noteResponseTime(took time.Duration) {
	if h.quickest == 0 || took < h.quickest {
		h.quickest = max(took, 1)
	}
}

// quickestResponse returns the distance of n, or 0 if it has never responded. A disk that becomes slow does not raise it.
func (r *roster) quickestResponse(n protocol.NodeID) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.healthOf(n).quickest
}
