package blockserver

import (
	"bytes"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// checkPut checks everything about a PUT except its body. The result may no longer be true
// when the body has arrived.
func (s *Server) checkPut(ctx *fasthttp.RequestCtx, h protocol.Hash) (store.PutRequest, error) {
	r, err := s.checkHeaders(ctx, h)
	if err != nil {
		return r, err
	}
	r.Hash = h
	if declared := ctx.Request.Header.ContentLength(); declared > maxBodySize(&r) {
		return r, tooLarge(maxBodySize(&r))
	}
	if err := s.checkConditions(ctx, h); err != nil {
		return r, err
	}
	return r, s.store.CheckRoom(h)
}

// putBlock handles PUT /v1/blocks/{hash}. It reads the body only after checkPut has
// accepted the request.
func (s *Server) putBlock(ctx *fasthttp.RequestCtx, h protocol.Hash) error {
	r, err := s.checkPut(ctx, h)
	if err != nil {
		return err
	}
	body, err := s.readBody(ctx, maxBodySize(&r))
	if err != nil {
		return err
	}
	return s.storeAndReply(ctx, r, body)
}

// maxBodySize bounds the body of r.
func maxBodySize(r *store.PutRequest) int {
	if r.Zstd {
		return protocol.MaxStoredSize
	}
	return protocol.MaxBlockSize
}

// checkHeaders checks the client's pass (access token) and reads the headers of a PUT or POST. The hash is zero if the
// client does not name it. Before the node is registered, it returns NotRegistered.
func (s *Server) checkHeaders(ctx *fasthttp.RequestCtx, h protocol.Hash) (store.PutRequest, error) {
	if _, err := s.requireRegistration(); err != nil {
		return store.PutRequest{}, err
	}
	if err := s.checkPass(ctx, access.Write, h); err != nil {
		return store.PutRequest{}, err
	}
	return s.readPutHeaders(ctx)
}

// checkPost checks everything of a POST except its body.
func (s *Server) checkPost(ctx *fasthttp.RequestCtx) (store.PutRequest, error) {
	if err := checkMethod(ctx, "POST", fasthttp.MethodPost); err != nil {
		return store.PutRequest{}, err
	}
	r, err := s.checkHeaders(ctx, protocol.Hash{})
	if err == nil && r.Zstd {
		err = protocol.Errorf(protocol.Unsupported, "the body of a POST must be uncompressed; PUT a compressed block under its hash")
	}
	return r, err
}

// postBlock handles POST /v1/blocks: the server computes the hash of the uncompressed bytes in the body.
func (s *Server) postBlock(ctx *fasthttp.RequestCtx) error {
	r, err := s.checkPost(ctx)
	if err != nil {
		return err
	}
	body, err := s.readBody(ctx, protocol.MaxBlockSize)
	if err != nil {
		return err
	}
	r.Hash = protocol.HashOf(body.bytes)
	return s.storeAndReply(ctx, r, body)
}

// readPutHeaders reads the headers of a PUT or POST.
func (s *Server) readPutHeaders(ctx *fasthttp.RequestCtx) (store.PutRequest, error) {
	r := store.PutRequest{Version: s.highestSeen(), PlainSize: -1, Warm: len(ctx.Request.Header.Peek(protocol.HeaderWarm)) > 0}
	r.WithForm = len(ctx.Request.Header.Peek(protocol.HeaderForm)) > 0
	var err error
	if v := ctx.Request.Header.Peek(protocol.HeaderVersion); len(v) > 0 {
		if r.Version, err = protocol.ParseVersion(string(v)); err != nil {
			return r, err
		}
		if err := s.checkVersion(rpc.Context(ctx), r.Version); err != nil {
			return r, err
		}
	}
	if size := ctx.Request.Header.Peek(protocol.HeaderPlainSize); len(size) > 0 {
		if r.PlainSize, err = parsePlainSize(string(size)); err != nil {
			return r, err
		}
	}
	if len(ctx.Request.Header.Peek(fasthttp.HeaderContentRange)) > 0 {
		return r, protocol.Errorf(protocol.InvalidArgument, "a block must be sent whole, not in ranges; leave out Content-Range")
	}
	r.Zstd, err = isZstd(ctx)
	return r, err
}

// isZstd reports whether Content-Encoding is zstd. Any other encoding, or zstd twice, is
// Unsupported.
func isZstd(ctx *fasthttp.RequestCtx) (zstd bool, err error) {
	for coding := range rpc.HeaderMembers(&ctx.Request.Header, fasthttp.HeaderContentEncoding) {
		switch {
		case bytes.EqualFold(coding, []byte("identity")):
		case bytes.EqualFold(coding, []byte("zstd")) && !zstd:
			zstd = true
		default:
			ctx.Response.Header.Set(fasthttp.HeaderAcceptEncoding, "zstd")
			return false, protocol.Errorf(protocol.Unsupported, "Content-Encoding must be zstd, once, or absent; %s is not supported",
				protocol.Quote(string(coding)))
		}
	}
	return zstd, nil
}

// parsePlainSize reads a decimal number of bytes, without sign or leading zeros.
func parsePlainSize(s string) (int, error) {
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil || strconv.FormatUint(n, 10) != s {
		return 0, protocol.Errorf(protocol.InvalidArgument, "%s must be a decimal number of bytes, not %s", protocol.HeaderPlainSize, protocol.Quote(s))
	}
	if n > protocol.MaxBlockSize {
		return 0, protocol.Errorf(protocol.TooLarge, "a block must have at most %d uncompressed bytes, not %d", protocol.MaxBlockSize, n)
	}
	return int(n), nil
}

// storeAndReply stores r with this body, releases the body, and responds with the acknowledgement. To check and store
// the block, the node also compresses or decompresses it, which takes memory. That memory is charged only now, when the
// body has arrived, so a request that never sends its body takes none.
func (s *Server) storeAndReply(ctx *fasthttp.RequestCtx, r store.PutRequest, body *body) error {
	r.Body = body.bytes
	who, work := rpc.SenderOf(ctx), otherFormSize(&r)
	if err := s.memory.charge(who, work); err != nil {
		body.release()
		return err
	}
	r.LowMemory = s.memory.isLow()
	r.Written = sync.OnceFunc(func() {
		s.memory.discharge(who, work)
		body.release()
	})
	defer r.Written()
	if isConditional(&ctx.Request.Header) {
		leave, err := s.lockConditional(rpc.Context(ctx), r.Hash)
		if err != nil {
			return err
		}
		defer leave()
		if err := s.checkConditions(ctx, r.Hash); err != nil {
			return err
		}
	}
	s.metrics.received.Add(float64(len(r.Body)))
	shard := parity.ShardKind(ctx.Request.Header.Peek(protocol.HeaderShard))
	// The version, size and form of a file that exists would tell a tenant that somebody else has stored the block.
	pass := readPass(ctx)
	hidesFile := !s.mayReadAll(rpc.Context(ctx), pass)
	if hidesFile {
		r.Version, r.WithForm, shard = r.Version.Max(s.highestSeen()), false, ""
	}
	if r.WithForm {
		s.noteStripes(rpc.Context(ctx))
	}
	writing := rpc.BeginSpan(ctx, trace.Disk)
	claim, err := s.putWithChecksum(rpc.Context(ctx), r, shard)
	writing.End()
	if err != nil {
		return err
	}
	if hidesFile && r.Zstd {
		claim.StoredSize = uint32(len(r.Body))
	} else if hidesFile {
		claim.StoredSize = claim.PlainSize
	}
	header := &ctx.Response.Header
	header.Set(protocol.HeaderVersion, claim.Version.String())
	header.Set(protocol.HeaderNode, claim.Node.String())
	header.Set(fasthttp.HeaderETag, etag(claim.Hash))
	header.Set(fasthttp.HeaderLocation, protocol.PathBlocks+"/"+claim.Hash.String())
	return rpc.Reply(ctx, fasthttp.StatusCreated, s.acknowledgePut(claim, pass))
}

// acknowledgePut is acknowledge for a client that has sent the block, and so gets a pass (read token) for it.
func (s *Server) acknowledgePut(c protocol.Claim, pass string) *pb.Ack {
	ack, k := s.acknowledge(c, pass)
	if k != nil {
		ack.Pass = []byte(k.GiveBack(pass, c.Hash, time.Now()))
	}
	return ack
}

// otherFormSize returns the largest possible size of r's body after decompression or, for an uncompressed body, after
// compression.
func otherFormSize(r *store.PutRequest) int {
	switch {
	case !r.Zstd:
		return len(r.Body)
	case r.PlainSize >= 0:
		return r.PlainSize
	}
	return protocol.MaxBlockSize
}

// acknowledge returns the write acknowledgement for a client that presented this pass, and the keys with which the node
// has authenticated the acknowledgement; nil if it has not.
func (s *Server) acknowledge(c protocol.Claim, pass string) (*pb.Ack, *access.NodeKeys) {
	ack := &pb.Ack{
		Hash: c.Hash[:], Node: uint32(c.Node), Incarnation: uint64(c.Incarnation), Disk: c.Disk, Ack: c.Ack,
		Version: pbversion.To(c.Version), PlainSize: c.PlainSize, StoredSize: c.StoredSize, Checksum: []byte(c.Checksum),
	}
	if c.Form != (protocol.Form{}) {
		ack.Form = c.Form[:]
	}
	k := s.keys.Load()
	if !k.sealsFor(pass, c.Hash) {
		return ack, nil
	}
	ack.Seal = []byte(k.node.Seal(c))
	return ack, k.node
}
