package blocks

import (
	"context"
	"sync"

	"github.com/ashlar/ashlar/internal/pacing/inflight"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// firstUp and firstDown are the initial limits on bytes in flight to and from the nodes, before the link's speed is
	// known. firstUp is enough for two 1 MiB blocks with three copies each, firstDown for three blocks.
	firstUp   = 6 << 20
	firstDown = 3 << 20
	// smallBlock is the size of the largest block that may pass waiting larger ones, and smallUpload that of its three
	// copies.
	smallBlock  = 512 << 10
	smallUpload = 3 * smallBlock
)

const (
	// leastNodeWindow is the lowest limit of a nodeWindow, and leastWindowStep the least by which an upload raises it.
	leastNodeWindow = protocol.NewClusterBlockSize
	leastWindowStep = 64 << 10
	// maxBusyRetries bounds how often an upload is sent again to a node that has no memory for it.
	maxBusyRetries = 6
)

// nodeWindow limits the bytes that the client uploads to one node at once. The client's memory budget suits all disks
// together. Without this limit, most of it would pile up at whichever disk is slowest at the moment, delay its reads,
// and use up the node's memory.
//
// The limit falls when the node is busy, as it may be with other clients, and then slowly returns.
type nodeWindow struct {
	gate *inflight.Gate

	mu   sync.Mutex
	most int64
}

// nodeWindows has the window of each node that was sent a block.
type nodeWindows struct {
	mu sync.Mutex
	of map[protocol.NodeID]*nodeWindow
}

// windowOf returns the window of a node. It allows Config.DiskBytes for each of the node's disks, as far as half of the
// node's memory holds that.
func (f *Fleet) windowOf(node *pb.BlockNode) *nodeWindow {
	most := max(f.cfg.DiskBytes, min(countDisks(node)*f.cfg.DiskBytes, int64(node.GetMemoryBytes()/2)))
	f.windows.mu.Lock()
	defer f.windows.mu.Unlock()
	w := f.windows.of[protocol.NodeID(node.GetNode())]
	if w == nil {
		w = &nodeWindow{gate: inflight.New(inflight.Config{Small: smallBlock, Soft: true})}
		f.windows.of[protocol.NodeID(node.GetNode())] = w
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.most != most {
		w.most = most
		w.gate.SetLimit(most)
	}
	return w
}

// release ends an upload. It reports whether the upload should be sent again, because the node is busy, and this
// client's other uploads will free memory there.
func (w *nodeWindow) release(size int64, err error) (again bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.gate.Release(size)
	limit, others := w.gate.Limit(), w.gate.Held()-size
	switch {
	case protocol.KindOf(err) == protocol.Busy && others > 0:
		w.gate.SetLimit(min(limit, max(others*3/4, leastNodeWindow)))
		return true
	case err == nil && limit < w.most:
		w.gate.SetLimit(min(limit+max(size/8, leastWindowStep), w.most))
	}
	return false
}

// putBlock uploads p to node n when the node's window allows it. Waiting for a busy node is cheaper than its
// alternatives: a copy on a spare node must be moved later, and a stripe would be replaced by copies.
func (f *Fleet) putBlock(ctx context.Context, l *layout, n protocol.NodeID, p *EncodedBlock, q putRequest) (protocol.Claim, error) {
	w, size := f.windowOf(l.nodes[n]), int64(len(p.Body))
	for retry := 0; ; retry++ {
		hungUntil := f.roster.hungUntil(n)
		if !w.gate.Acquire(ctx, size) {
			return protocol.Claim{}, protocol.Errorf(protocol.Canceled, "waiting for node %d: %w", n, context.Cause(ctx))
		}
		if f.roster.hungUntil(n).After(hungUntil) { // Otherwise each waiting upload would take its own timeout.
			w.gate.Release(size)
			return protocol.Claim{}, protocol.Errorf(protocol.Unavailable, "node %d did not respond to the requests before this one", n)
		}
		claim, err := f.sendPut(ctx, l, n, p, q)
		if !w.release(size, err) || retry == maxBusyRetries || !roundBackoff.Wait(ctx, retry) {
			return claim, err
		}
	}
}
