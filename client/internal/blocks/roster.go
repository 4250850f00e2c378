package blocks

import (
	"net"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// minPenalty and maxPenalty bound how long a node that failed is tried only after all
	// others.
	minPenalty = 500 * time.Millisecond
	maxPenalty = 30 * time.Second
	// longFailure is how long a failed request takes if the node does not respond at all. Other failures return
	// quickly.
	longFailure = time.Second
	// ewmaWeight is the share of the newest sample in a node's latency.
	ewmaWeight = 0.2
)

// health is this client's record of one node's latency and failures. Its times only affect the order of nodes; nothing
// depends on the clock being right.
type health struct {
	failures int
	until    time.Time
	// hungUntil is the time until which the node is considered hung, after a request to it got no response.
	hungUntil time.Time
	latency   time.Duration
	// quickest is the shortest time until a response has begun; 0 before the first.
	quickest time.Duration
	// recent are the last samples of the latency, newest first. responded is the time of the newest.
	recent    [slowInARow]time.Duration
	responded time.Time
	inflight  int
	// puts counts the running uploads of copies. putsMoved is when one has last succeeded, or begun alone.
	puts      int
	putsMoved time.Time
	// lagsUntil is the time until which writes avoid the node, after it alone kept a put waiting for a long time.
	lagsUntil time.Time
	// noPiecesUntil is the time until which the node gets no erasure-coded shards, because it was too slow for a stripe write.
	noPiecesUntil time.Time
	// overtaken is set while a read that lost to a hedged request is still running on this node.
	overtaken bool
	// full counts refusals for lack of space since the last block that the node stored.
	// Until fullUntil, new blocks go to other nodes first. Reads are not affected.
	full      int
	fullUntil time.Time
}

// roster holds the health of every node contacted so far.
type roster struct {
	mu    sync.Mutex
	nodes map[protocol.NodeID]*health
}

func newRoster() *roster { return &roster{nodes: map[protocol.NodeID]*health{}} }

func (r *roster) healthOf(n protocol.NodeID) *health {
	h := r.nodes[n]
	if h == nil {
		h = &health{}
		r.nodes[n] = h
	}
	return h
}

func (r *roster) beginExchange(n protocol.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.healthOf(n).inflight++
}

// endExchange records the result of a request to n. A canceled request changes nothing.
func (r *roster) endExchange(n protocol.NodeID, took time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.healthOf(n)
	h.inflight--
	switch {
	case err == nil:
		h.failures, h.until, h.hungUntil = 0, time.Time{}, time.Time{}
		if h.latency == 0 {
			h.latency = took
		}
		h.noteResponseTime(took)
		copy(h.recent[1:], h.recent[:])
		h.recent[0], h.responded = took, time.Now()
		h.latency += time.Duration(ewmaWeight * float64(took-h.latency))
	case protocol.KindOf(err) == protocol.Full:
		h.full++
		h.fullUntil = time.Now().Add(penalty(h.full))
	case isNodeFault(err):
		h.failures++
		h.until = time.Now().Add(penalty(h.failures))
		if took >= longFailure {
			h.hungUntil = time.Now().Add(maxPenalty)
		}
	}
}

func (r *roster) beginPut(n protocol.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.healthOf(n)
	if h.puts == 0 {
		h.putsMoved = time.Now()
	}
	h.puts++
}

func (r *roster) endPut(n protocol.NodeID, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.healthOf(n)
	h.puts--
	if err == nil {
		h.putsMoved = time.Now()
	}
}

// measureStall returns how long n has had uploads running, and completed none.
func (r *roster) measureStall(n protocol.NodeID) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.nodes[n]; h != nil && h.puts > 0 {
		return time.Since(h.putsMoved)
	}
	return 0
}

// penalty returns how long a failed node is tried only as a last choice. The time doubles with each consecutive
// failure.
func penalty(failures int) time.Duration {
	return sleep.Backoff{First: minPenalty, Max: maxPenalty}.Pause(failures - 1)
}

// noteStored records that n stored a block. If n was full, the other full nodes may have space too, so they are asked again.
// A stripe needs more nodes than a block's copies reach, and further copies would soon fill the cluster again.
func (r *roster) noteStored(n protocol.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.healthOf(n)
	if h.full == 0 {
		return
	}
	h.full = 0
	for _, node := range r.nodes {
		node.fullUntil = time.Time{}
	}
}

// hasRoom reports whether n has not recently said that it is full.
func (r *roster) hasRoom(n protocol.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.nodes[n]
	return h == nil || !time.Now().Before(h.fullUntil)
}

// isNodeFault reports whether err is a fault of the node as a whole, and not of one copy
// or request.
func isNodeFault(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.Unavailable, protocol.UnknownOutcome, protocol.NotRegistered, protocol.Disk,
		protocol.WrongCluster, protocol.Internal, protocol.Removed:
		return true
	}
	return false
}

// isHealthy reports whether node n is not in backoff after a failure. When the backoff ends, the node gets one request
// at a time until one succeeds, so that a hung node delays only one block.
func (r *roster) isHealthy(n protocol.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.nodes[n]
	return h == nil || h.until.IsZero() || h.inflight == 0 && time.Now().After(h.until)
}

// setOvertaken records whether a read at n is still running after it lost to a hedged request. It reports whether that
// is a change.
func (r *roster) setOvertaken(n protocol.NodeID, to bool) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.healthOf(n)
	changed, h.overtaken = h.overtaken != to, to
	return changed
}

func (r *roster) isOvertaken(n protocol.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.nodes[n]
	return h != nil && h.overtaken
}

// hangs reports whether n has recently left a request unanswered.
func (r *roster) hangs(n protocol.NodeID) bool { return time.Now().Before(r.hungUntil(n)) }

func (r *roster) hungUntil(n protocol.NodeID) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.nodes[n]; h != nil {
		return h.hungUntil
	}
	return time.Time{}
}

// expectedTime estimates how long n takes: its latency times the number of its open
// requests. It is 0 for a node never asked, so that each is tried once.
func (r *roster) expectedTime(n protocol.NodeID) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.nodes[n]
	if h == nil {
		return 0
	}
	return h.latency * time.Duration(1+h.inflight)
}

// localHosts returns the addresses of this machine, to recognize copies on the same host.
func localHosts() map[string]bool {
	local := map[string]bool{"localhost": true, "127.0.0.1": true, "::1": true}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return local
	}
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok {
			local[n.IP.String()] = true
		}
	}
	return local
}

func (f *Fleet) isSameHost(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && f.local[host]
}
