package blocks

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// An idle connection is closed after rpc.MaxIdle, and a new one costs two round trips. So a client that uses distant
// nodes now and then keeps one connection to each open, with health checks.
const (
	keepOpenEvery = rpc.MaxIdle * 2 / 3
	// keepOpenFor is for how long after its last use a connection is kept open.
	keepOpenFor = time.Hour
	// maxKeptOpen bounds the nodes that get these checks, and so the traffic of an idle client.
	maxKeptOpen = 16
)

// keepConnectionsOpen runs until the fleet is closed.
func (f *Fleet) keepConnectionsOpen() {
	for sleep.For(f.ctx, keepOpenEvery) {
		nodes, l := f.roster.listDistantInUse(), f.layouts.current.Load()
		var checks sync.WaitGroup
		for _, n := range nodes {
			if node := l.nodes[n]; node != nil {
				checks.Go(func() { f.checkHealth(n, node.GetAddress()) })
			}
		}
		checks.Wait()
	}
}

// checkHealth also corrects the distance of a near node that has only seemed distant, because of its disk.
func (f *Fleet) checkHealth(n protocol.NodeID, address string) {
	ctx, cancel := context.WithTimeout(f.ctx, rpc.DialTimeout)
	defer cancel()
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	begun := time.Now()
	if f.cfg.Doer.Do(ctx, address, mtuprobe.NodePath(ctx), req, resp) == nil {
		f.roster.noteResponseTime(n, time.Since(begun))
	}
}

// listDistantInUse returns the distant nodes that have worked within keepOpenFor, the last used first.
func (r *roster) listDistantInUse() (nodes []protocol.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for n, h := range r.nodes {
		if h.quickest >= pathcheck.FarResponse && h.failures == 0 && time.Since(h.responded) < keepOpenFor {
			nodes = append(nodes, n)
		}
	}
	slices.SortFunc(nodes, func(a, b protocol.NodeID) int { return r.nodes[b].responded.Compare(r.nodes[a].responded) })
	return nodes[:min(len(nodes), maxKeptOpen)]
}
