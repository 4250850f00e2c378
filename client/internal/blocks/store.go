package blocks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/client/internal/meta"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// EncodedBlock is a compressed block that is being uploaded. The caller and every request that
// may still read Body hold it. Free runs once, when the last holder releases it.
type EncodedBlock struct {
	// Hash must have been computed from, or checked against, the very bytes that Body was made of.
	Hash  protocol.Hash
	Plain int
	Body  []byte
	// PageHashes are precomputed hashes for the block's index, so that a blockserver in this process need not hash the
	// data again. They may be nil.
	PageHashes blockindex.Hashes
	// Form is the checksum of Body, the stored encoding. Only the data shards of a stripe need it.
	Form protocol.Form
	// Free releases Body.
	Free func()

	holders atomic.Int32
	lent    atomic.Bool
	// check ensures that Fleet.isSound verifies the block only once; sound caches the result.
	check sync.Once
	sound bool
	// index is computed by the first node in this process that needs it.
	index blockindex.Shared
}

// IsLent reports whether a node in this process may still read Body, although nobody waits for it any more. Free must
// then leave Body to the garbage collector.
func (p *EncodedBlock) IsLent() bool { return p.lent.Load() }

// Hold increments the reference count. The first reference is the caller's.
func (p *EncodedBlock) Hold() { p.holders.Add(1) }

// Release decrements the reference count.
func (p *EncodedBlock) Release() {
	if p.holders.Add(-1) == 0 && p.Free != nil {
		p.Free()
	}
}

// sendResult is the result of one upload.
type sendResult struct {
	node  protocol.NodeID
	claim protocol.Claim
	err   error
}

// delivery is the state of one call of Store, which uploads one block to its nodes.
type delivery struct {
	fleet   *Fleet
	encoded *EncodedBlock
	version protocol.Version
	need    Need
	layout  *layout
	// warm is the node that gets the copy that stays in the page cache (warm.go).
	warm protocol.NodeID
	// queue holds the nodes to try next, best first. healthy is how many of them, counted
	// from the front, are in good health.
	queue   []protocol.NodeID
	healthy int
	results chan sendResult
	ctx     context.Context
	cancel  context.CancelFunc

	// asked lists the nodes that have acknowledged the block, or are getting it.
	asked   []protocol.NodeID
	pending int
	claims  []protocol.Claim
	causes  []error
	// failures has the last error of each node.
	failures map[protocol.NodeID]error
	// outage says that the metaservers do not respond either. Then the layout may be wrong, and no commit is possible.
	outage error
}

// Store uploads block p, stamped with metadata version u, to as many nodes as need specifies. It returns the write
// acknowledgements of the first quorum, or need.Awaited of them, and passes later ones to late, from another goroutine.
// If a node fails, the next one in the layout is tried. The error is Canceled, or it is Full, Unavailable, Unauthorized
// or LayoutUnready and contains a protocol.Obstacle with the causes. Store retries for about five seconds, unless that
// cannot help, and for maxGarbageWait while garbage collection frees space. The caller must hold a reference to p.
func (f *Fleet) Store(ctx context.Context, p *EncodedBlock, u protocol.Version, need Need, late func(protocol.Claim)) ([]protocol.Claim, error) {
	d := &delivery{fleet: f, encoded: p, version: u, need: need}
	d.ctx, d.cancel = context.WithCancel(trace.Carry(f.ctx, ctx))
	defer trace.Begin(ctx, trace.Blockservers).End()
	unlink := context.AfterFunc(ctx, d.cancel)
	begun := time.Now()
	for round := 0; d.mayBeginRound(round, need.Waited+time.Since(begun)); round++ {
		if round > 0 {
			roundBackoff.Wait(ctx, round)
		}
		d.outage = f.checkWritable(ctx)
		if d.outage != nil {
			break
		}
		before := len(d.causes)
		done, err := d.runRound(ctx, round > 0)
		if done {
			// The remaining uploads continue even if the caller's context is done.
			unlink()
			return d.takeClaims(late, time.Since(begun)), nil
		}
		if ctx.Err() != nil || err != nil || areRefusals(d.causes[before:]) && (d.layout == nil || d.layout.fetched.After(begun)) {
			break // a new access token was refused too
		}
		if d.outage = f.layouts.failedSince(begun); d.outage != nil {
			break
		}
		if s := d.findShortage(); s.isHopeless() && d.layout.fetched.After(begun) {
			break
		}
		if time.Since(begun) >= meta.WaitingNotice {
			f.meta.NotifyWaiting(d.storeError(ctx))
		}
	}
	unlink()
	d.cancel()
	err := d.storeError(ctx)
	d.awaitRest(nil)
	return nil, err
}

// mayBeginRound reports whether Store goes on with a block that has waited this long. It waits for garbage collection
// only if that can give the block a quorum.
func (d *delivery) mayBeginRound(round int, waited time.Duration) bool {
	if d.layout == nil {
		return round < maxRounds
	}
	s := d.findShortage()
	full := s.troubled[collectsGarbage]
	switch {
	case len(full) == 0 || s.isLasting():
		return round < maxRounds
	case waited < maxGarbageWait:
		return true
	}
	return round < maxRounds && !s.lacksQuorumWithout(full)
}

// areRefusals reports whether nodes have refused the client's access token, and nothing else went wrong.
func areRefusals(causes []error) bool {
	return len(causes) > 0 && !slices.ContainsFunc(causes, func(e error) bool { return protocol.KindOf(e) != protocol.Unauthorized })
}

// roundBackoff is the backoff between rounds of attempts to store a block.
var roundBackoff = sleep.Backoff{First: 25 * time.Millisecond, Max: 2 * time.Second}

// runRound sends the block to nodes that have not acknowledged it yet, until a quorum
// has. It returns an error only if another round cannot help.
func (d *delivery) runRound(ctx context.Context, refresh bool) (done bool, err error) {
	l, err := d.fleet.layoutFor(ctx, refresh, d.need)
	if err != nil {
		d.causes = append(d.causes, err)
		return false, err
	}
	size := len(d.encoded.Body) * d.need.withDefaults(l).Redundancy
	if !d.fleet.up.Acquire(ctx, size) {
		return false, nil
	}
	begun := time.Now()
	defer func() { d.fleet.up.Release(size, begun, done) }()
	// Reload the layout: while this upload waited, earlier ones may have found unreachable nodes and fetched a newer
	// layout.
	d.layout = d.fleet.layouts.current.Load()
	healthy, others := d.candidates()
	if d.results == nil {
		// Store always receives every result in the end, so any capacity is enough.
		d.results = make(chan sendResult, protocol.MaxRedundancy)
	}
	need := d.need.withDefaults(d.layout)
	quorum, redundancy := need.Quorum, need.Redundancy
	d.replaceLagging(healthy, redundancy)
	d.queue, d.healthy = append(healthy, others...), len(healthy)
	if !d.layout.isQuorum(slices.Concat(d.asked, d.queue), quorum) {
		return false, nil
	}
	copies := max(min(redundancy, len(healthy)), quorum)
	if len(d.claims) == 0 {
		d.warm = d.fleet.chooseWarm(d.layout, d.encoded.Hash, d.encoded.Plain, d.queue[:min(copies, len(d.queue))])
	}
	for range copies - len(d.claims) {
		d.sendToNext(quorum)
	}
	if !d.layout.isQuorum(d.asked, quorum) { // an earlier round has reached only one zone
		d.sendToNext(quorum)
	}
	isStored := func() bool { return d.layout.isQuorum(claimants(d.claims), quorum) }
	var late <-chan time.Time
	for (!isStored() || len(d.claims) < need.Awaited) && d.pending > 0 {
		if late == nil && isStored() {
			late = time.After(slowFactor*time.Since(begun) + lateWrite)
		}
		select {
		case <-late:
			if late = nil; d.healthy > 0 {
				d.sendToNext(quorum)
			}
		case r := <-d.results:
			if !d.recordResult(r) && (d.healthy > 0 || !d.layout.isQuorum(d.asked, quorum)) {
				d.sendToNext(quorum)
			}
		case <-ctx.Done():
			return false, nil
		}
	}
	if !isStored() {
		return false, nil
	}
	d.awaitMirror(ctx, need)
	return true, nil
}

// candidates returns the nodes to try, the preferred ones first. healthy nodes are up,
// without recent failures and not full. others holds first those that failed
// recently, then those that should get no new blocks. Nodes that respond to neither the leader nor this client
// are left out. Trying them would cost a timeout each time, also for the uploads that wait.
func (d *delivery) candidates() (healthy, others []protocol.NodeID) {
	var unplaced []protocol.NodeID
	preferred := d.layout.preferredNodes(d.encoded.Hash, d.need.Redundancy)
	for _, n := range append(preferred, d.layout.otherNodes(d.encoded.Hash, preferred)...) {
		acked := slices.ContainsFunc(d.claims, func(c protocol.Claim) bool { return c.Node == n })
		switch {
		case acked:
		case d.layout.nodeState(n) == pb.NodeState_NODE_STATE_DOWN && (!d.fleet.roster.isHealthy(n) || d.fleet.roster.hangs(n)):
		case !takesNewBlocks(d.layout.nodeState(n)):
			unplaced = append(unplaced, n)
		case d.fleet.roster.isHealthy(n) && d.fleet.roster.hasRoom(n):
			healthy = append(healthy, n)
		default:
			others = append(others, n)
		}
	}
	return healthy, append(others, unplaced...)
}

// sendToNext uploads the encoded block to the next node of the queue.
func (d *delivery) sendToNext(quorum int) {
	if len(d.queue) == 0 {
		return
	}
	at := d.nextInQueue(quorum)
	n := d.queue[at]
	if d.queue = slices.Delete(d.queue, at, at+1); at < d.healthy {
		d.healthy--
	}
	d.asked = append(d.asked, n)
	d.pending++
	d.encoded.Hold()
	l, warm := d.layout, n == d.warm
	d.fleet.roster.beginPut(n)
	go func() {
		claim, err := d.fleet.putBlock(d.ctx, l, n, d.encoded, putRequest{version: d.version, warm: warm})
		d.fleet.roster.endPut(n, err)
		d.encoded.Release()
		d.results <- sendResult{n, claim, err}
	}()
}

// nextInQueue returns the index of the node to try next. If the quorum must span zones, it prefers a healthy node in a
// zone without a copy. While too few zones are covered, it also prefers an unhealthy node in such a zone.
func (d *delivery) nextInQueue(quorum int) int {
	zones, choice := d.layout.quorumZones(quorum), d.queue
	if zones == 0 {
		return 0
	}
	if d.layout.spansZones(d.asked, zones) {
		// Follow the layout even if it places two copies in one zone: it does so only when other zones lack the space.
		preferred := d.layout.preferredNodes(d.encoded.Hash, d.need.Redundancy)
		if at := slices.Index(preferred, d.queue[0]); at >= 0 && at < d.need.withDefaults(d.layout).Redundancy {
			return 0
		}
		choice = d.queue[:d.healthy]
	}
	return max(0, slices.IndexFunc(choice, func(n protocol.NodeID) bool { return d.layout.addsZone(d.asked, n) }))
}

// recordResult records a result and reports whether it was an acknowledgement.
func (d *delivery) recordResult(r sendResult) bool {
	d.pending--
	if r.err != nil {
		d.causes = append(d.causes, fmt.Errorf("node %d: %w", r.node, r.err))
		if d.failures == nil {
			d.failures = map[protocol.NodeID]error{}
		}
		d.failures[r.node] = r.err
		d.asked = slices.DeleteFunc(d.asked, func(n protocol.NodeID) bool { return n == r.node })
		return false
	}
	d.claims = append(d.claims, r.claim)
	return true
}

// takeClaims returns the write acknowledgements received so far. The remaining uploads continue in the background if
// the byte limit for background uploads allows; otherwise takeClaims waits for them. took is the time spent on the
// block so far.
func (d *delivery) takeClaims(late func(protocol.Claim), took time.Duration) []protocol.Claim {
	size := int64(len(d.encoded.Body))
	if d.pending > 0 && !d.fleet.stragglers.tryAdd(size) {
		d.awaitLast(took)
	}
	claims := slices.Clone(d.claims)
	if d.pending == 0 {
		d.cancel()
		return claims
	}
	d.fleet.work.Go(func() {
		defer d.fleet.stragglers.remove(size)
		d.awaitRest(late)
		d.cancel()
	})
	return claims
}

// awaitRest waits for the remaining uploads and passes new acknowledgements to late.
func (d *delivery) awaitRest(late func(protocol.Claim)) {
	for d.pending > 0 {
		if r := <-d.results; d.recordResult(r) && late != nil {
			late(r.claim)
		}
	}
}

func (d *delivery) storeError(ctx context.Context) error {
	if ctx.Err() != nil {
		return protocol.Errorf(protocol.Canceled, "storing block %s: %w", d.encoded.Hash.Short(), context.Cause(ctx))
	}
	if d.outage != nil {
		return protocol.Errorf(protocol.Unavailable, "block %s cannot be stored: %w", d.encoded.Hash.Short(), d.outage)
	}
	kind := protocol.Unavailable
	for _, c := range d.causes {
		if k := protocol.KindOf(c); k == protocol.Full || k == protocol.LayoutUnready || k == protocol.WrongCluster || k == protocol.Unauthorized {
			kind = k
		}
	}
	cause := joinLastCauses(d.causes)
	if d.layout != nil {
		s := d.findShortage()
		if kind == protocol.Full && len(s.troubled[collectsGarbage]) > 0 {
			kind = protocol.Unavailable // so that S3 clients and commands retry
		}
		if len(s.registered) < s.quorum {
			kind = protocol.LayoutUnready
		}
		obstacle := s.explain()
		obstacle.Err, cause = cause, obstacle
	}
	return protocol.Errorf(kind, "block %s cannot be stored: %w", d.encoded.Hash.Short(), cause)
}

// joinLastCauses joins the last few different causes. If a block failed for a long time,
// most causes are repetitions.
func joinLastCauses(causes []error) error {
	const most = 6
	var some []error
	for _, c := range slices.Backward(causes) {
		same := func(e error) bool { return withoutRequest(e) == withoutRequest(c) }
		if len(some) < most && !slices.ContainsFunc(some, same) {
			some = append(some, withoutNotFound(c))
		}
	}
	slices.Reverse(some)
	return errors.Join(some...)
}

// withoutNotFound keeps only the text of a NotFound. A missing copy must not match the error for a missing object:
// callers would take lost data for data that never existed.
func withoutNotFound(err error) error {
	if protocol.KindOf(err) == protocol.NotFound {
		return errors.New(err.Error())
	}
	return err
}

// withoutRequest returns the text of an error up to the id of its request, which is different
// each time.
func withoutRequest(err error) string {
	text, _, _ := strings.Cut(err.Error(), " (request ")
	return text
}

// putRequest has the parameters of a PUT other than its block.
type putRequest struct {
	version       protocol.Version
	warm, isPiece bool
	shard         parity.ShardKind
}

// sendPut sends one PUT and checks that the acknowledgement names this block and this
// node.
func (f *Fleet) sendPut(ctx context.Context, l *layout, n protocol.NodeID, p *EncodedBlock, q putRequest) (protocol.Claim, error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	req.Header.SetMethod(fasthttp.MethodPut)
	req.Header.Set(protocol.HeaderVersion, q.version.String())
	req.Header.Set(protocol.HeaderPlainSize, strconv.Itoa(p.Plain))
	req.Header.Set(fasthttp.HeaderContentEncoding, "zstd")
	req.Header.Set(fasthttp.HeaderAccept, protocol.TypeProtobuf)
	req.Header.SetContentType(protocol.TypeBytes)
	if q.warm {
		req.Header.Set(protocol.HeaderWarm, "1")
	}
	if q.isPiece {
		req.Header.Set(protocol.HeaderForm, "1")
	}
	if q.shard != "" {
		req.Header.Set(protocol.HeaderShard, string(q.shard))
	}
	setPass(req, l.response.GetPass())
	req.SetBodyRaw(p.Body)
	err := f.sendWithShortcut(ctx, l, n, blockPath(p.Hash), len(p.Body), req, resp, f.putDirectly(l, p, q, resp))
	var ack pb.Ack
	if err == nil && len(resp.Body()) <= maxResponse {
		err = ack.UnmarshalVT(resp.Body())
	}
	fasthttp.ReleaseRequest(req)
	fasthttp.ReleaseResponse(resp)
	if err != nil {
		return protocol.Claim{}, err
	}
	f.roster.noteStored(n)
	return claimFromWire(&ack, p.Hash, n)
}

func blockPath(h protocol.Hash) string { return protocol.PathBlocks + "/" + h.String() }

// claimFromWire converts n's acknowledgement of h.
func claimFromWire(a *pb.Ack, h protocol.Hash, n protocol.NodeID) (protocol.Claim, error) {
	got, err := protocol.HashFromBytes(a.GetHash())
	if err != nil || got != h || protocol.NodeID(a.GetNode()) != n {
		return protocol.Claim{}, protocol.Errorf(protocol.Internal, "node %d acknowledged block %x as node %d; the request was for block %s",
			n, a.GetHash(), a.GetNode(), h)
	}
	var form protocol.Form
	copy(form[:], a.GetForm())
	return protocol.Claim{
		Hash: h, Node: n, Form: form, Checksum: string(a.GetChecksum()),
		Version:     pbversion.From(a.GetVersion()),
		Incarnation: protocol.Incarnation(a.GetIncarnation()),
		Disk:        a.GetDisk(), Ack: a.GetAck(),
		PlainSize: a.GetPlainSize(), StoredSize: a.GetStoredSize(), Seal: string(a.GetSeal()), Pass: string(a.GetPass()),
	}, nil
}
