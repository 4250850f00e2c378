package blockserver

import (
	"context"
	"slices"
	"time"

	"github.com/valyala/fasthttp"
	"golang.org/x/sync/semaphore"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/blockserver/internal/pieces"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// degradedReadTimeout bounds a degraded read. It is below the SDK's timeout of ten seconds, after which the SDK would
	// avoid this node even for the node's own blocks.
	degradedReadTimeout = 8 * time.Second
	// How long client reads, and background work ordered by the leader, wait for an unresponsive node before they try
	// other shards.
	readIdleTimeout  = time.Second
	orderIdleTimeout = 5 * time.Second
)

// rule names a safety rule of stripes.md or of package inprocess. Mutation tests (build tag "mutants") can switch it off.
type rule string

const (
	standInOnlyReads  rule = "StandInOnlyReads"
	standInSaysBusy   rule = "StandInSaysBusy"
	standInAsksLeader rule = "StandInAsksLeader"
)

// newFetcher returns a Fetcher that may use this much of the memory for blocks.
func (s *Server) newFetcher(memory int64, shared *semaphore.Weighted, timeout time.Duration) *pieces.Fetcher {
	return pieces.New(pieces.Config{
		Store: s.store, Client: s.peers, Self: s.cfg.Advertise, Patience: timeout, Memory: memory, Charge: s.charge,
		Shared: shared, ChargeStripe: s.memory.chargeStripe, Indexes: s.cfg.SharedMemory.indexes, Direct: s.cfg.Direct,
		Caller: func() inprocess.Caller {
			return inprocess.Caller{Cluster: s.store.Cluster(), Trust: s.cfg.trust, IsNode: true}
		},
		Report: func(ctx context.Context, h protocol.Hash, node protocol.NodeID) {
			s.reportCopy(ctx, h, node, protocol.HashMismatch)
		},
	})
}

// notePieces enables degraded reads if one of the leader's orders concerns an erasure-coded stripe. Until the node gets
// such an order, or a client uploads a shard, a read of a missing block costs no request to the metaservers.
func (s *Server) notePieces(ctx context.Context, q *pb.OrdersRequest) {
	if slices.ContainsFunc(q.GetOrders(), func(o *pb.Order) bool {
		return o.GetKind() == pb.OrderKind_ORDER_KIND_MAKE || len(o.GetForm()) > 0
	}) {
		s.noteStripes(ctx)
	}
}

// noteStripes enables degraded reads durably, so that they also work between the node's next start and its
// registration.
func (s *Server) noteStripes(ctx context.Context) {
	if err := s.store.NoteStripes(ctx); err != nil {
		s.cfg.Logger.Warn("cannot record that this node has shards of stripes; after its next start it serves degraded reads only once it has registered", "error", err)
	}
}

// allowsDegradedRead reports whether a read that failed with cause may be served as a degraded read. The request must look like
// one from the SDK. Other programs and servers get only the blocks that this node stores.
func (s *Server) allowsDegradedRead(ctx *fasthttp.RequestCtx, h protocol.Hash, cause error) bool {
	kind, header := protocol.KindOf(cause), &ctx.Request.Header
	if !s.store.HasStripes() || kind != protocol.NotFound && kind != protocol.Quarantined && kind != protocol.Disk {
		return false
	}
	if wantsOwnFile(ctx) && s.leftOut.enforces(standInOnlyReads) {
		return false
	}
	wanted, err := readWanted(header, h)
	return err == nil && wanted.zstd && !wanted.notModified && checksHash(ctx)
}

func wantsOwnFile(ctx *fasthttp.RequestCtx) bool {
	return len(ctx.Request.Header.Peek(protocol.HeaderOwnFile)) > 0
}

func readAvoided(ctx *fasthttp.RequestCtx) (addresses []string) {
	for address := range rpc.HeaderMembers(&ctx.Request.Header, protocol.HeaderAvoid) {
		addresses = append(addresses, string(address))
	}
	return addresses
}

// degradedRead serves a block that this node cannot open, from another node's copy or by reconstruction. If the block
// is in no stripe, or is lost, it returns cause. If the outcome is inconclusive, the error is Busy: Unavailable would
// make the SDK avoid this node, and the SDK would take NotFound as evidence of data loss.
func (s *Server) degradedRead(ctx *fasthttp.RequestCtx, h protocol.Hash, cause error) error {
	if !s.allowsDegradedRead(ctx, h, cause) {
		return cause
	}
	work, cancel := context.WithTimeout(rpc.Context(ctx), degradedReadTimeout)
	defer cancel()
	// Without a valid range, the response has the whole block.
	pages, _ := blockindex.ParseRange(string(ctx.Request.Header.Peek(blockindex.HeaderRange)))
	piece, err := s.findElsewhere(work, pieces.Request{Hash: h, Range: pages, Avoid: readAvoided(ctx)})
	if err == nil {
		defer piece.Release()
		err = s.sendPiece(ctx, h, piece)
	}
	switch {
	case protocol.KindOf(err) == protocol.NotFound:
		s.metrics.degradedReads.WithLabelValues("absent").Inc()
		return cause
	case err != nil:
		s.metrics.degradedReads.WithLabelValues("busy").Inc()
		return s.explainBusy(ctx, h, err)
	case piece.Computed:
		s.metrics.degradedReads.WithLabelValues("computed").Inc()
	default:
		s.metrics.degradedReads.WithLabelValues("fetched").Inc()
	}
	return nil
}

// explainBusy returns the error of a degraded read that is inconclusive for now. cause can name the hashes of other
// access keys' blocks, so only a client that may read all blocks gets its text.
func (s *Server) explainBusy(ctx *fasthttp.RequestCtx, h protocol.Hash, cause error) error {
	kind, why := protocol.Busy, cause.Error()
	if !s.leftOut.enforces(standInSaysBusy) {
		kind = protocol.KindOf(cause)
	}
	if s.checkPass(ctx, access.Read, protocol.Hash{}) != nil {
		why = "the cause is " + protocol.KindOf(cause).String() + ", and an operator who reads the block gets the details"
	}
	return protocol.Errorf(kind, "this node lacks block %s and cannot reconstruct it now; try again: %s", h, why)
}

// findElsewhere gets a block from other nodes. It first uses a possibly stale stripe descriptor from any metaserver,
// and if that fails, the leader's descriptor. So NotFound is based on a linearizable read. The result is checked
// against the hash, so a stale descriptor cannot yield wrong bytes. Only the client checks the range of a copy.
func (s *Server) findElsewhere(ctx context.Context, q pieces.Request) (piece *pieces.Piece, failed error) {
	var tried *pb.RecipeAnswer
	for _, level := range []pb.Level{pb.Level_LEVEL_STALE, pb.Level_LEVEL_LINEARIZABLE} {
		response, err := s.askDescriptors(ctx, q.Hash, level)
		if err != nil {
			failed = err
			if level == pb.Level_LEVEL_STALE {
				break // the leader was asked too
			}
			continue
		}
		if response.Version = nil; tried != nil && proto.Equal(response, tried) {
			break
		}
		tried = response
		if piece, failed = s.followDescriptors(ctx, q, response); failed == nil || protocol.KindOf(failed) == protocol.Busy {
			break
		}
	}
	return piece, failed
}

func (s *Server) askDescriptors(ctx context.Context, h protocol.Hash, level pb.Level) (*pb.RecipeAnswer, error) {
	defer trace.Begin(ctx, trace.Metaservers).End()
	if !s.leftOut.enforces(standInAsksLeader) {
		level = pb.Level_LEVEL_STALE
	}
	response := &pb.RecipeAnswer{}
	return response, s.askLeader(ctx, protocol.PathRecipe, &pb.RecipeRequest{Hash: h[:], Level: level}, response)
}

func (s *Server) followDescriptors(ctx context.Context, q pieces.Request, response *pb.RecipeAnswer) (*pieces.Piece, error) {
	// If this node should have the block, the client must get an error, because the client's report starts the repair.
	if len(response.GetRecipes()) == 0 || slices.Contains(response.GetSources(), s.cfg.Advertise) {
		return nil, protocol.Errorf(protocol.NotFound, "this node should have block %s itself, so it does not reconstruct it", q.Hash)
	}
	defer trace.Begin(ctx, trace.Blockservers).End()
	q.Sources, q.Recipes = response.GetSources(), response.GetRecipes()
	return s.degradedReads.Get(ctx, q)
}

// sendPiece responds with a block that was fetched from other nodes or reconstructed. There is no local file, so the
// response carries no file version.
func (s *Server) sendPiece(ctx *fasthttp.RequestCtx, h protocol.Hash, piece *pieces.Piece) error {
	l, err := s.memory.lease(rpc.SenderOf(ctx), len(piece.Content))
	if err != nil {
		return err
	}
	if piece.IsRange {
		setRangeHeaders(ctx, blockindex.HeaderRange)
	} else {
		s.setBlockHeaders(ctx, store.Info{Hash: h, PlainSize: uint32(piece.PlainSize)}, piece.Zstd)
		ctx.Response.Header.Del(protocol.HeaderVersion)
	}
	s.send(ctx, l, append(l.buf[:0], piece.Content...))
	return nil
}
