package blocks

import (
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A slow disk fails no requests, so the backoff for failed nodes does not apply to it. This file keeps a node with such
// a disk from dominating the latency of reads and writes.
const (
	// slowFactor is how many times longer than the other nodes a node must take to be considered slow.
	slowFactor = 4
	// slowRead is a margin added to the read latency above which a node is considered slow. It exceeds the cost of
	// reading from a nearby zone.
	slowRead = 25 * time.Millisecond
	// slowInARow is how many consecutive slow responses mark a node as slow. A single stall must not divert reads to
	// other zones.
	slowInARow = 3
	// retrySlow is the delay before one read probes whether the node is still slow.
	retrySlow = 5 * time.Second
	// slowWrite is a margin added to the write latency above which a node is considered slow. It exceeds the pauses of
	// a healthy disk.
	slowWrite = 100 * time.Millisecond
	// avoidLagging is for how long new blocks go to spare nodes, after a put had to wait for a slow one.
	avoidLagging = 10 * time.Second
	// lateResponse is the request latency above which the client starts to poll the leader more frequently for the list
	// of slow nodes.
	lateResponse = 250 * time.Millisecond
	// maxAvoidBytes bounds the length of protocol.HeaderAvoid, which lists the addresses of slow nodes.
	maxAvoidBytes = 1 << 10
)

// listSlow returns the addresses of the nodes that the leader has marked as slow, separated by commas.
func listSlow(nodes []*pb.BlockNode) (list string) {
	for _, n := range nodes {
		if n.GetSlow() && len(list)+len(n.GetAddress()) < maxAvoidBytes {
			list += "," + n.GetAddress()
		}
	}
	return strings.TrimPrefix(list, ",")
}

// slowAbove returns the latency above which a node is much slower than the best of the copies.
func (f *Fleet) slowAbove(copies []Copy) time.Duration {
	best := f.cfg.ExchangeTimeout
	for _, c := range copies {
		if latency, counts := f.roster.latencyOf(c.Node); counts && c.Trusted && f.roster.isHealthy(c.Node) {
			best = min(best, latency)
		}
	}
	return slowFactor*best + slowRead
}

// latencyOf returns the mean latency of n. A node that has never responded counts as fast, but only for one request at a time.
func (r *roster) latencyOf(n protocol.NodeID) (latency time.Duration, counts bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.healthOf(n)
	return h.latency, h.latency > 0 || h.inflight == 0
}

// isSlow reports whether n has recently taken longer than limit each time. After retrySlow, it gets one request at a time.
func (r *roster) isSlow(n protocol.NodeID, limit time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.healthOf(n)
	return slices.Min(h.recent[:]) > limit && (h.inflight > 0 || time.Since(h.responded) < retrySlow)
}

// awaitLast waits for the copies still being uploaded after the write quorum was reached. toQuorum is how long the
// quorum took; a node that takes much longer is marked as lagging.
func (d *delivery) awaitLast(toQuorum time.Duration) {
	begun := time.Now()
	for d.pending > 0 {
		r := <-d.results
		if d.recordResult(r) && time.Since(begun) > slowFactor*toQuorum+slowWrite {
			d.fleet.roster.noteLagging(r.node)
		}
	}
}

// rememberSlow avoids the nodes that only the old layout calls slow a little longer, and asks again soon. A slow disk
// often costs its metaserver the leadership, and the next leader knows no slow node before it has pinged them.
func (f *Fleet) rememberSlow(old, next *layout) {
	if old == nil {
		return
	}
	for n, node := range old.nodes {
		if node.GetSlow() && !next.nodes[n].GetSlow() {
			f.roster.noteLagging(n)
			next.sawDelay.Store(true)
		}
	}
}

func (r *roster) noteLagging(n protocol.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.healthOf(n).lagsUntil = time.Now().Add(avoidLagging)
}

func (r *roster) lags(n protocol.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Now().Before(r.healthOf(n).lagsUntil)
}

// replaceLagging swaps lagging nodes with spare nodes later in healthy, so that the lagging ones are not among the
// initial targets. The block still gets as many copies, in as many zones. Dropping slow copies instead would give
// repair more work than the slow disk can do.
func (d *delivery) replaceLagging(healthy []protocol.NodeID, copies int) {
	if len(healthy) <= copies || len(d.claims) > 0 {
		return
	}
	chosen, spares, l := healthy[:copies], healthy[copies:], d.layout
	lags := func(n protocol.NodeID) bool { return l.nodes[n].GetSlow() || d.fleet.roster.lags(n) }
	for i, n := range chosen {
		if !lags(n) {
			continue
		}
		at := slices.IndexFunc(spares, func(spare protocol.NodeID) bool {
			return !lags(spare) && (l.nodes[spare].GetZone() == l.nodes[n].GetZone() || l.addsZone(chosen, spare))
		})
		if at >= 0 {
			chosen[i], spares[at] = spares[at], n
		}
	}
}
