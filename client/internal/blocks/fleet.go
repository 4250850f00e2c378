package blocks

import (
	"context"
	"encoding/base64"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/client/internal/meta"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/internal/pacing/inflight"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Limits on a client's requests to the blockservers.
const (
	// DefaultExchangeTimeout bounds how long a request to a blockserver may make no
	// progress. Each MiB of the block adds a second.
	DefaultExchangeTimeout = 10 * time.Second
	// maxRounds bounds how many times Store tries all candidate nodes. It pauses between rounds.
	maxRounds = 8
	// maxGarbageWait bounds how long Store goes on while garbage collection frees space on full nodes. S3 clients give up
	// on a silent request after 30 s or more.
	maxGarbageWait = 20 * time.Second
	// maxResponse bounds the bytes of a response that carries no block.
	maxResponse = 64 << 10
)

// Doer sends one request to one server; *rpc.Client implements it. Its errors are
// *protocol.Error. A response with a status outside 2xx is an error too.
type Doer interface {
	Do(ctx context.Context, addr, path string, req *fasthttp.Request, resp *fasthttp.Response) error
}

// Config describes a Fleet. Doer, Meta, Codec, Buffers and DiskBytes are required.
type Config struct {
	Doer    Doer
	Meta    *meta.Group
	Codec   *Codec
	Buffers *Buffers
	// DiskBytes limits the compressed bytes of the uploads in flight to one disk.
	DiskBytes int64
	// CapacityChanged is called, from any goroutine, when the result of Fleet.Capacity may have changed.
	CapacityChanged func()
	// ExchangeTimeout bounds how long a request may make no progress; 0 means
	// DefaultExchangeTimeout.
	ExchangeTimeout time.Duration
	// Zone is the client's zone; copies in it are read first. Empty means no zone.
	Zone   string
	Logger *slog.Logger
	// Trust supplies the TLS certificates that Doer connects with; nil means no TLS.
	Trust *trust.Source
	// Direct lists the blockservers in this process, which are called without a socket. It may be nil. Cluster is the
	// id of the cluster that they must belong to.
	Direct  *inprocess.Table
	Cluster protocol.ID
}

// Fleet is a client's view of the blockservers. It is safe for concurrent use.
type Fleet struct {
	// LateShard is lateWrite for the shards of a stripe. Tests may change it before the first write.
	LateShard time.Duration

	cfg     Config
	meta    *meta.Group
	layouts layouts
	roster  *roster
	local   map[string]bool
	pace    pace
	// up and down limit the bytes in flight to and from the nodes.
	up, down *inflight.Flow
	windows  nodeWindows
	disks    atomic.Int64
	asks     asker[Prepared]
	touches  asker[[]protocol.Claim]
	needs    needs
	notifier *notifier

	// ctx is done when Close no longer waits for the background goroutines. work counts these
	// goroutines.
	ctx  context.Context
	stop context.CancelFunc
	work sync.WaitGroup

	stragglers stragglers
	// refusedBucket is the bucket of the last prepare request, if the store served only reads then.
	refusedBucket atomic.Pointer[string]
}

// NewFleet returns a client for the blockservers. It fetches the layout (the block placement table) on first use.
func NewFleet(cfg Config) *Fleet {
	if cfg.ExchangeTimeout <= 0 {
		cfg.ExchangeTimeout = DefaultExchangeTimeout
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.CapacityChanged == nil {
		cfg.CapacityChanged = func() {}
	}
	f := &Fleet{LateShard: lateWrite, cfg: cfg, meta: cfg.Meta, roster: newRoster(), local: localHosts()}
	f.ctx, f.stop = context.WithCancel(context.Background())
	f.up = inflight.NewFlow(cfg.ExchangeTimeout, firstUp, smallUpload)
	f.up.Changed = cfg.CapacityChanged
	f.down = inflight.NewFlow(cfg.ExchangeTimeout, firstDown, smallBlock)
	f.windows.of = map[protocol.NodeID]*nodeWindow{}
	f.layouts.asking = make(chan struct{}, 1)
	f.asks = &queries[Prepared]{maxWait: liveQueryWait}
	f.touches = &queries[[]protocol.Claim]{}
	f.notifier = newNotifier(f.meta, cfg.Logger)
	f.work.Go(func() { f.notifier.run(f.ctx) })
	f.work.Go(f.keepConnectionsOpen)
	return f
}

// SetDoer replaces Config.Doer. Tests may call it before the first request.
func (f *Fleet) SetDoer(d Doer) { f.cfg.Doer = d }

// Close waits until background uploads and reports are done or ctx is done, and then cancels
// those that still run. No other call may be running or follow.
func (f *Fleet) Close(ctx context.Context) {
	f.stragglers.closeAndWait(ctx)
	f.notifier.drain(ctx)
	f.stop()
	f.work.Wait()
}

// setPass adds the client's pass (block access token) to a request; nothing if the cluster has none.
func setPass(req *fasthttp.Request, pass []byte) {
	if len(pass) > 0 {
		req.Header.Set(protocol.HeaderPass, base64.RawURLEncoding.EncodeToString(pass))
	}
}

// NeedsPasses reports whether a commit needs a pass (read token) for each block, because the client's key may not read
// every object.
func (f *Fleet) NeedsPasses() bool {
	l := f.layouts.current.Load()
	return l != nil && access.IsLimited(string(l.response.GetPass()))
}

// RenewPass requests a new pass (block access token). A new policy or owner of a bucket may have restricted the client
// since it got its pass to all blocks. Errors are ignored, because the old pass may be enough.
func (f *Fleet) RenewPass(ctx context.Context) {
	if l := f.layouts.current.Load(); l == nil || len(l.response.GetPass()) == 0 || f.NeedsPasses() {
		return
	}
	select {
	case f.layouts.asking <- struct{}{}:
		_, _ = f.fetchLayout(ctx)
		<-f.layouts.asking
	case <-ctx.Done():
	}
}

// sendRequest sends one request to node n and updates the node's health. size is the
// number of bytes that the node must read or send. The request fails if nothing moves for
// ExchangeTimeout plus one second per MiB. It also fails if it is slower than a server
// would accept (rpc.MinBodyRate).
func (f *Fleet) sendRequest(ctx context.Context, l *layout, n protocol.NodeID, path string, size int, req *fasthttp.Request, resp *fasthttp.Response) error {
	return f.sendWithShortcut(ctx, l, n, path, size, req, resp, nil)
}

// sendWithShortcut is sendRequest for a request that a node in this process can take without a socket.
func (f *Fleet) sendWithShortcut(
	ctx context.Context, l *layout, n protocol.NodeID, path string, size int, req *fasthttp.Request, resp *fasthttp.Response, short shortcut,
) error {
	node, ok := l.nodes[n]
	if !ok {
		return protocol.Errorf(protocol.Unavailable, "node %d is not in the layout", n)
	}
	if !req.Header.IsPut() { // Store counts only the time until a quorum has responded
		defer trace.Begin(ctx, trace.Blockservers).End()
	}
	size = max(size, 0)
	timed, end := rpc.BoundByProgress(ctx, f.cfg.ExchangeTimeout, size)
	defer end()
	f.roster.beginExchange(n)
	begun := time.Now()
	done, err := f.tryShortcut(timed, node.GetAddress(), short)
	if !done && err == nil {
		err = f.cfg.Doer.Do(timed, node.GetAddress(), path, req, resp)
	}
	took := time.Since(begun)
	if took > lateResponse {
		l.sawDelay.Store(true)
	}
	if err != nil && ctx.Err() == nil && timed.Err() != nil {
		err = protocol.Errorf(protocol.Unavailable, "node %d did not respond within %v: %v", n, took.Round(time.Millisecond), err)
	}
	// A request that the caller cancels has an unknown outcome, but that is no fault of the node, unless it has run
	// into a long timeout.
	if cutOff := context.Cause(ctx); cutOff != nil && isNodeFault(err) && (took < longFailure || !errors.Is(cutOff, context.DeadlineExceeded)) {
		f.roster.endExchange(n, took, protocol.Errorf(protocol.Canceled, "%w", cutOff))
	} else {
		f.roster.endExchange(n, took, err)
	}
	if protocol.KindOf(err) == protocol.Unauthorized {
		l.refused.Store(true)
	}
	return err
}
