package blockserver

import (
	"context"
	"io"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/blockserver/internal/pieces"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// getBlock handles GET /v1/blocks/{hash}.
func (s *Server) getBlock(ctx *fasthttp.RequestCtx, h protocol.Hash) error {
	if err := s.checkPass(ctx, access.Read, h); err != nil {
		return err
	}
	onDisk := rpc.BeginSpan(ctx, trace.Disk)
	block, err := s.store.Get(rpc.Context(ctx), h)
	if err != nil {
		onDisk.End()
		return s.degradedRead(ctx, h, err)
	}
	defer onDisk.End()
	sending := false
	defer func() {
		if !sending {
			_ = block.Close()
		}
	}()
	wanted, err := readWanted(&ctx.Request.Header, h)
	if err != nil {
		return err
	}
	if wanted.notModified {
		s.setBlockHeaders(ctx, block.Info, wanted.zstd)
		ctx.SetStatusCode(fasthttp.StatusNotModified)
		return nil
	}
	if wanted.zstd {
		if asked := ctx.Request.Header.Peek(blockindex.HeaderRange); len(asked) > 0 && block.HasIndex() {
			return s.sendRange(ctx, block, string(asked))
		}
		if asked := ctx.Request.Header.Peek(pieces.HeaderStoredRange); len(asked) > 0 && wantsOwnFile(ctx) && checksHash(ctx) {
			return s.sendStoredPart(ctx, block, string(asked))
		}
		if sending = s.sendFile(ctx, block); sending {
			return errSending
		}
		if sent, err := s.sendStored(ctx, block); sent || err != nil {
			return err
		}
	}
	s.setBlockHeaders(ctx, block.Info, false)
	part, err := parseRange(wanted.span, int(block.Info.PlainSize))
	if err != nil {
		ctx.Response.Header.Set(fasthttp.HeaderContentRange, "bytes */"+strconv.Itoa(int(block.Info.PlainSize)))
		return err
	}
	return s.sendPlain(ctx, block, part)
}

// headBlock handles HEAD /v1/blocks/{hash} with the headers that GET without a range
// returns. It reads only the file's header, unless the client accepts zstd frames.
func (s *Server) headBlock(ctx *fasthttp.RequestCtx, h protocol.Hash) error {
	if err := s.checkPass(ctx, access.Read, h); err != nil {
		return err
	}
	defer rpc.BeginSpan(ctx, trace.Disk).End()
	block, err := s.store.Get(rpc.Context(ctx), h)
	if err != nil {
		return err
	}
	defer func() { _ = block.Close() }()
	wanted, err := readWanted(&ctx.Request.Header, h)
	if err != nil {
		return err
	}
	size := block.Info.PlainSize
	if wanted.zstd = acceptsZstd(&ctx.Request.Header); wanted.zstd {
		l, _, err := s.readFrames(ctx, block)
		if err != nil {
			return err
		}
		if wanted.zstd = l != nil; wanted.zstd {
			l.release()
			size = block.Info.StoredSize
		}
	}
	s.setBlockHeaders(ctx, block.Info, wanted.zstd)
	if wanted.notModified {
		ctx.SetStatusCode(fasthttp.StatusNotModified)
		return nil
	}
	ctx.Response.SkipBody = true
	ctx.Response.Header.SetContentLength(int(size))
	return nil
}

// setBlockHeaders sets the headers that every response about a block has. The compressed form
// gets a weak entity tag, because a strong one promises identical bytes.
func (s *Server) setBlockHeaders(ctx *fasthttp.RequestCtx, info store.Info, zstd bool) {
	header := &ctx.Response.Header
	header.SetContentType(protocol.TypeBytes)
	header.Set(fasthttp.HeaderAcceptRanges, "bytes")
	header.Set(fasthttp.HeaderVary, fasthttp.HeaderAcceptEncoding)
	header.Set(protocol.HeaderVersion, info.Version.String())
	header.Set(protocol.HeaderPlainSize, strconv.FormatUint(uint64(info.PlainSize), 10))
	if m := s.member.Load(); m != nil {
		header.Set(protocol.HeaderNode, m.node.String())
	}
	if zstd {
		header.SetContentEncoding("zstd")
		header.Set(fasthttp.HeaderETag, "W/"+etag(info.Hash))
	} else {
		header.Set(fasthttp.HeaderETag, etag(info.Hash))
	}
}

// etag is the hash in quotes: a block's content never changes.
func etag(h protocol.Hash) string { return `"` + h.String() + `"` }

// readFrames reads the zstd frames as they are in the file, into leased memory. It returns no
// lease if some clients could not decode them: a web client need not support a window above
// protocol.MaxZstdWindow (RFC 9659), and older files may need one. A request with protocol.HeaderOwnFile gets the frames
// anyway.
func (s *Server) readFrames(ctx *fasthttp.RequestCtx, block *store.Block) (*lease, []byte, error) {
	l, err := s.memory.lease(rpc.SenderOf(ctx), int(block.Info.StoredSize))
	if err != nil {
		return nil, nil, err
	}
	stored, err := block.AppendStored(l.buf[:0])
	if err != nil {
		l.release()
		return nil, nil, s.recheckCopy(rpc.Context(ctx), block.Info.Hash, err)
	}
	if window, err := blockfile.WidestWindow(stored); err != nil || window > protocol.MaxZstdWindow && !wantsOwnFile(ctx) {
		l.release()
		return nil, nil, nil
	}
	return l, stored, nil
}

// sendStored responds with the stored zstd frames, if every client can decode them. The SDK and blockservers,
// recognized by the cluster id in their requests, check the block's hash themselves. Other clients, such as curl, would
// not notice a changed byte, because a frame need not have a checksum. For them the frames are verified first.
func (s *Server) sendStored(ctx *fasthttp.RequestCtx, block *store.Block) (sent bool, err error) {
	l, stored, err := s.readFrames(ctx, block)
	if l == nil || err != nil {
		return false, err
	}
	if !checksHash(ctx) {
		if err := block.CheckStored(stored); err != nil {
			l.release()
			return false, s.recheckCopy(rpc.Context(ctx), block.Info.Hash, err)
		}
	}
	s.setBlockHeaders(ctx, block.Info, true)
	s.send(ctx, l, stored)
	return true, nil
}

// sendRange responds with the block's frame index and the zstd frames that cover the requested byte range. The client
// verifies them.
func (s *Server) sendRange(ctx *fasthttp.RequestCtx, block *store.Block, asked string) error {
	r, err := blockindex.ParseRange(asked)
	if err != nil {
		return err
	}
	var l *lease
	body, err := block.ReadRange(r, func(size int) (buf []byte, err error) {
		if l, err = s.memory.lease(rpc.SenderOf(ctx), size); err != nil {
			return nil, err
		}
		return l.buf, nil
	})
	if err != nil {
		if l != nil {
			l.release()
		}
		return s.recheckCopy(rpc.Context(ctx), block.Info.Hash, err)
	}
	setRangeHeaders(ctx, blockindex.HeaderRange)
	s.send(ctx, l, body)
	return nil
}

// sendStoredPart responds with a part of the zstd frames, from which another node reconstructs a range.
func (s *Server) sendStoredPart(ctx *fasthttp.RequestCtx, block *store.Block, asked string) error {
	r, err := blockindex.ParseRange(asked)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%s must be OFFSET+LENGTH in bytes, not %s", pieces.HeaderStoredRange, protocol.Quote(asked))
	}
	l, err := s.memory.lease(rpc.SenderOf(ctx), min(r.Len(), int(block.Info.StoredSize)))
	if err != nil {
		return err
	}
	part, err := block.AppendStoredPart(l.buf[:0], r.From, r.To, s.charge)
	if err != nil {
		l.release()
		return s.recheckCopy(rpc.Context(ctx), block.Info.Hash, err)
	}
	setRangeHeaders(ctx, pieces.HeaderStoredRange)
	s.send(ctx, l, part)
	return nil
}

// setRangeHeaders marks the response as the range that this header of the request asks for.
func setRangeHeaders(ctx *fasthttp.RequestCtx, header string) {
	ctx.Response.Header.SetContentType(protocol.TypeBytes)
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store") // An HTTP cache would take the body for the block.
	ctx.Response.Header.SetBytesV(header, ctx.Request.Header.Peek(header))
}

// sendPlain responds with all uncompressed bytes or with part of them, after all of them were verified.
func (s *Server) sendPlain(ctx *fasthttp.RequestCtx, block *store.Block, part *span) error {
	who, stored := rpc.SenderOf(ctx), int(block.Info.StoredSize)
	if err := s.memory.charge(who, stored); err != nil {
		return err
	}
	defer s.memory.discharge(who, stored)
	l, err := s.memory.lease(who, int(block.Info.PlainSize))
	if err != nil {
		return err
	}
	plain, err := block.AppendPlain(l.buf[:0])
	if err != nil {
		l.release()
		return s.recheckCopy(rpc.Context(ctx), block.Info.Hash, err)
	}
	if part != nil {
		ctx.SetStatusCode(fasthttp.StatusPartialContent)
		ctx.Response.Header.Set(fasthttp.HeaderContentRange, part.contentRange(len(plain)))
		plain = plain[part.first : part.last+1]
	}
	s.send(ctx, l, plain)
	return nil
}

// recheckCopy verifies a copy again, under the block's lock, after a read found bad bytes. If the copy is bad, the
// store moves it to quarantine. recheckCopy returns the error for the reader: that of the new check, or cause if the
// copy is good by now.
func (s *Server) recheckCopy(ctx context.Context, h protocol.Hash, cause error) error {
	kind := protocol.KindOf(cause)
	if kind != protocol.Corrupt && kind != protocol.Quarantined {
		return cause
	}
	s.metrics.corrupt.Inc()
	if _, verdict := s.store.Verify(ctx, h); verdict != nil {
		return verdict
	}
	return cause
}

// send makes content the body of the response. content is part of the leased buffer l, which is released after the body
// is written.
func (s *Server) send(ctx *fasthttp.RequestCtx, l *lease, content []byte) {
	s.metrics.sent.Add(float64(len(content)))
	ctx.Response.SetBodyStream(&outgoing{content: content, lease: l}, len(content))
}

// outgoing is the body of a response in leased memory. fasthttp writes it in one piece and
// always closes it, also after an error.
type outgoing struct {
	content []byte
	lease   *lease
}

// WriteTo writes all remaining bytes without copying them.
func (o *outgoing) WriteTo(w io.Writer) (int64, error) {
	n, err := w.Write(o.content)
	o.content = o.content[n:]
	return int64(n), err
}

// Read implements io.Reader. fasthttp uses WriteTo instead.
func (o *outgoing) Read(p []byte) (int, error) {
	if len(o.content) == 0 {
		return 0, io.EOF
	}
	n := copy(p, o.content)
	o.content = o.content[n:]
	return n, nil
}

// Close releases the memory, once.
func (o *outgoing) Close() error {
	if o.lease != nil {
		o.lease.release()
		o.lease, o.content = nil, nil
	}
	return nil
}
