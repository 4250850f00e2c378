package blocks

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Copy is one copy of a block that the metadata records.
type Copy struct {
	Node    protocol.NodeID
	Trusted bool
	// StandIn means that the node has no copy, but reconstructs the block from the shards of other nodes.
	StandIn bool
}

// Ref names a block to read. Size is its length in bytes, or negative if unknown. Pass is the read token for this
// block; it is empty if the client's general token, received with the cluster layout, is enough.
type Ref struct {
	Hash   protocol.Hash
	Size   int
	Copies []Copy
	Pass   string
	// Range, unless it is empty, is the part that the reader needs (Narrow).
	Range blockindex.Range
}

func (r Ref) isStandIn(n protocol.NodeID) bool {
	return slices.ContainsFunc(r.Copies, func(c Copy) bool { return c.Node == n && c.StandIn })
}

// fetchResult is the result of one request.
type fetchResult struct {
	node  protocol.NodeID
	plain []byte
	err   error
}

// Fetch reads r from the best of its copies into a slice of the fleet's Buffers, which
// then belongs to the caller. It tries the next copy after a failure, and also while the
// first is slow. The error names the block and the causes: DataLost if every copy is
// missing or corrupt, Unavailable if some copy could not be asked, or Canceled.
//
// For a range, the result is either that range or the whole block; its length tells which.
func (f *Fleet) Fetch(ctx context.Context, r Ref) (plain []byte, err error) {
	l, err := f.currentLayout(ctx, f.hasUnknownNode(r))
	if err != nil {
		return nil, err
	}
	line := f.rankCopies(l, r)
	if len(line) == 0 {
		return nil, protocol.Errorf(protocol.DataLost, "block %s: the metaservers know no copy; `ashlar doctor` says what helps", r.Hash)
	}
	size := max(r.Size, 0)
	// The first request has a context of its own, which would learn too late that ctx is done already.
	if ctx.Err() != nil || !f.down.Acquire(ctx, size) {
		return nil, fetchError(ctx, r.Hash, false, nil)
	}
	begun := time.Now()
	defer func() { f.down.Release(size, begun, err == nil) }()
	race, cancel := context.WithCancel(ctx)
	defer cancel()
	first := f.newLeadRequest(ctx, line[0])
	results := make(chan fetchResult, len(line))
	pending, latest := 0, first.node
	next := func(ctx context.Context) {
		n := line[0]
		latest, line = n, line[1:]
		pending++
		f.work.Go(func() {
			plain, err := f.getBlock(ctx, l, n, r)
			results <- fetchResult{n, plain, err}
		})
	}
	next(first.ctx)
	hedge := time.NewTimer(f.pace.hedgeDelay())
	defer hedge.Stop()
	var causes []error
	lost := true
	isStalled := false // whether the timer's next tick means that the fetch has stalled
	for pending > 0 {
		select {
		case g := <-results:
			pending--
			if g.node == first.node {
				first.end()
			}
			if g.err == nil {
				cancel()
				f.finishLosers(first, results, pending)
				return g.plain, nil
			}
			causes = append(causes, fmt.Errorf("node %d: %w", g.node, g.err))
			lost = lost && provesCopyBad(g.err)
			f.reportBadCopy(r.Hash, g)
			if len(line) > 0 && ctx.Err() == nil {
				next(race)
			}
		case <-hedge.C:
			if !isStalled && len(line) > 0 {
				patience := f.patienceLeft(r, first, latest, line[0], begun)
				untilStall := f.pace.stallDelay(thinLinkFactor*size) - time.Since(begun)
				if patience > 0 && untilStall > 0 {
					hedge.Reset(min(patience, untilStall))
					continue
				}
				isStalled = patience > 0
			}
			if len(line) > 0 && (isStalled || f.pace.takeHedge()) {
				next(race)
			}
			isStalled = true
			hedge.Reset(f.pace.stallDelay(size))
		}
	}
	return nil, fetchError(ctx, r.Hash, lost, causes)
}

// fetchError makes the error for a block that no copy returned.
func fetchError(ctx context.Context, h protocol.Hash, lost bool, causes []error) error {
	if ctx.Err() != nil {
		return protocol.Errorf(protocol.Canceled, "reading block %s: %w", h.Short(), context.Cause(ctx))
	}
	if lost {
		return protocol.Errorf(protocol.DataLost, "block %s: every copy is missing or corrupt: %w", h, joinLastCauses(causes))
	}
	return protocol.Errorf(protocol.Unavailable, "block %s: no copy could be read: %w", h, joinLastCauses(causes))
}

// provesCopyBad reports whether err proves that the copy is missing or corrupt.
func provesCopyBad(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.NotFound, protocol.Quarantined, protocol.Corrupt, protocol.HashMismatch, protocol.SizeExceeded, protocol.ShortBody:
		return true
	}
	return false
}

// reportBadCopy reports a missing or corrupt copy to the leader.
func (f *Fleet) reportBadCopy(h protocol.Hash, g fetchResult) {
	if provesCopyBad(g.err) {
		f.notifier.queueReport(report{h, g.node, protocol.KindOf(g.err)})
	}
}

// leadRequest is the first request of a fetch. It ends with the caller's context, until unlink is
// called.
type leadRequest struct {
	node   protocol.NodeID
	ctx    context.Context
	cancel context.CancelCauseFunc
	unlink func() bool
	// progress is when bytes have moved.
	progress *progress
}

func (f *Fleet) newLeadRequest(caller context.Context, n protocol.NodeID) leadRequest {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(caller))
	ctx, progress := f.watchProgress(ctx, n)
	return leadRequest{n, ctx, cancel, context.AfterFunc(caller, func() { cancel(context.Cause(caller)) }), progress}
}

func (r leadRequest) end() {
	r.unlink()
	r.cancel(nil)
}

// finishLosers cleans up after a hedged read: it recycles the buffers of the requests that end after the first success.
// Losing the race does not show whether a node is only slow or hangs. So if the original request is still pending, it
// continues until it is served or times out, and reads prefer other nodes meanwhile. At most one such request per node
// is kept running.
func (f *Fleet) finishLosers(first leadRequest, results chan fetchResult, pending int) {
	if pending == 0 {
		return
	}
	first.unlink()
	goesOn := first.ctx.Err() == nil && f.roster.setOvertaken(first.node, true)
	if !goesOn {
		first.end()
	}
	f.work.Go(func() {
		defer context.AfterFunc(f.ctx, first.end)()
		defer first.end()
		for range pending {
			g := <-results
			if goesOn && g.node == first.node {
				f.roster.setOvertaken(g.node, false)
			}
			if g.err == nil {
				f.cfg.Buffers.Put(g.plain)
			}
		}
	})
}

// hasUnknownNode reports whether r has a copy on a node that is not in the layout.
func (f *Fleet) hasUnknownNode(r Ref) bool {
	l := f.layouts.current.Load()
	return l != nil && slices.ContainsFunc(r.Copies, func(c Copy) bool { return l.nodes[c.Node] == nil })
}

// rankedCopy is one copy, with the reasons not to ask its node first (demerits). The first
// reason in which two copies differ decides their order. If there is none, cost decides:
// the time that the node is expected to take.
type rankedCopy struct {
	node     protocol.NodeID
	demerits [7]bool
	cost     time.Duration
}

// rankCopies sorts r's nodes, best first: healthy nodes, nodes without a slow disk, copies that do not await
// re-verification, nodes that respond quickly, this host, this zone, nodes that are not about to be removed, then the
// fastest expected response, with a bonus for the copy that is kept in the page cache.
func (f *Fleet) rankCopies(l *layout, r Ref) []protocol.NodeID {
	list, slow := make([]rankedCopy, 0, len(r.Copies)), f.slowAbove(r.Copies)
	warm := f.findWarm(l, r)
	for _, c := range r.Copies {
		n, state := l.nodes[c.Node], l.nodeState(c.Node)
		cost := f.roster.expectedTime(c.Node)
		if c.Node == warm {
			cost = cost/warmBonus - 1 // It also wins if no node was asked yet.
		}
		list = append(list, rankedCopy{node: c.Node, cost: cost, demerits: [...]bool{
			state == pb.NodeState_NODE_STATE_DOWN || !f.roster.isHealthy(c.Node) || f.roster.isOvertaken(c.Node),
			n.GetSlow(),
			!c.Trusted,
			f.roster.isSlow(c.Node, slow),
			f.isOnOtherHost(n),
			f.isInOtherZone(n),
			!takesNewBlocks(state) && state != pb.NodeState_NODE_STATE_JOINING,
		}})
	}
	slices.SortStableFunc(list, func(a, b rankedCopy) int {
		for i := range a.demerits {
			if a.demerits[i] != b.demerits[i] {
				if a.demerits[i] {
					return 1
				}
				return -1
			}
		}
		return cmp.Compare(a.cost, b.cost)
	})
	out := make([]protocol.NodeID, len(list))
	for i, k := range list {
		out[i] = k.node
	}
	return out
}

// isOnOtherHost and isInOtherZone are true for a node that is not in the layout (nil).
func (f *Fleet) isOnOtherHost(n *pb.BlockNode) bool { return n == nil || !f.isSameHost(n.GetAddress()) }

func (f *Fleet) isInOtherZone(n *pb.BlockNode) bool {
	return n == nil || n.GetZone() != f.cfg.Zone && f.cfg.Zone != ""
}

// getBlock sends one GET and returns verified uncompressed bytes.
func (f *Fleet) getBlock(ctx context.Context, l *layout, n protocol.NodeID, r Ref) ([]byte, error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(fasthttp.MethodGet)
	req.Header.Set(fasthttp.HeaderAcceptEncoding, "zstd")
	if r.IsRange() {
		req.Header.Set(blockindex.HeaderRange, r.Range.String())
	}
	if l.avoid != "" {
		req.Header.Set(protocol.HeaderAvoid, l.avoid)
	}
	if r.Pass != "" {
		setPass(req, []byte(r.Pass))
	} else {
		setPass(req, l.response.GetPass())
	}
	size := r.Size
	if size < 0 {
		size = protocol.DefaultBlockSize
	}
	own := resp.SwapBody(f.cfg.Buffers.Get(MaxEncoded(r.Range.ExpectedSize(size)))[:0])
	begun := time.Now()
	err := f.sendWithShortcut(ctx, l, n, blockPath(r.Hash), r.Size, req, resp, f.getDirectly(r, resp))
	isZstd := bytes.Equal(resp.Header.ContentEncoding(), []byte("zstd"))
	body := resp.SwapBody(own)
	if err != nil {
		f.cfg.Buffers.Put(body)
		return nil, err
	}
	var plain []byte
	if r.IsRange() && len(resp.Header.Peek(blockindex.HeaderRange)) > 0 {
		if plain, err = f.decodeRange(r, body); err != nil {
			return f.getWholeInstead(ctx, l, n, r, err)
		}
	} else if plain, err = f.decodeBody(r, isZstd, body); err != nil {
		return nil, err
	}
	f.pace.recordDuration(time.Since(begun))
	return plain, nil
}

// decodeBody decodes and verifies a block. The caller must not use body afterwards: it
// becomes the result, or returns to the pool.
func (f *Fleet) decodeBody(r Ref, isZstd bool, body []byte) (plain []byte, err error) {
	plain = body
	if isZstd {
		if whole, ok := unwrap(body); ok {
			plain = whole
		} else if plain, err = f.decompress(r, body); err != nil {
			return nil, err
		}
	}
	switch {
	case r.Size >= 0 && len(plain) < r.Size:
		err = protocol.Errorf(protocol.ShortBody, "the node sent %d of %d bytes", len(plain), r.Size)
	case r.Size >= 0 && len(plain) > r.Size:
		err = protocol.Errorf(protocol.SizeExceeded, "the node sent %d bytes of a block of %d", len(plain), r.Size)
	default:
		err = r.Hash.Verify(plain)
	}
	if err != nil {
		f.cfg.Buffers.Put(plain)
		return nil, err
	}
	return plain, nil
}

// decompress decodes frames into another buffer, and returns frames to the pool.
func (f *Fleet) decompress(r Ref, frames []byte) ([]byte, error) {
	defer f.cfg.Buffers.Put(frames)
	size := r.Size
	if size < 0 {
		size = protocol.MaxBlockSize
	}
	buf := f.cfg.Buffers.Get(size)
	plain, err := f.cfg.Codec.Decode(buf[:0:size], frames)
	if err != nil {
		f.cfg.Buffers.Put(buf)
		return nil, err
	}
	return buf[:len(plain)], nil
}

// LikelyCopies returns the nodes that may have a block without recorded copies: first those where it belongs, then all
// others.
func (f *Fleet) LikelyCopies(ctx context.Context, h protocol.Hash) ([]Copy, error) {
	l, err := f.currentLayout(ctx, false)
	if err != nil {
		return nil, err
	}
	preferred := l.preferredNodes(h, 0)
	var out []Copy
	for _, n := range preferred {
		out = append(out, Copy{Node: n, Trusted: true})
	}
	for _, n := range l.otherNodes(h, preferred) {
		out = append(out, Copy{Node: n})
	}
	return out, nil
}
