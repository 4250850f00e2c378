package blockserver

import (
	"errors"
	"io"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// body is a request's body, in a buffer that is charged to the node's memory limit.
type body struct {
	bytes []byte
	lease *lease
}

func (b *body) release() { b.lease.release() }

// readBody reads the whole body. It returns TooLarge above limit bytes, ShortBody if the
// body ends before its declared length or within a chunk, and Busy at the memory limit. The
// buffer grows with the bytes that have arrived, not with the declared length. So a client
// that declares much and sends little takes little memory.
func (s *Server) readBody(ctx *fasthttp.RequestCtx, limit int) (*body, error) {
	declared := ctx.Request.Header.ContentLength()
	if declared > limit {
		return nil, tooLarge(limit)
	}
	defer rpc.BeginSpan(ctx, trace.Client).End()
	from := rpc.Body(ctx)
	want, first := declared, min(declared, leaseSizes[1])
	if declared < 0 {
		want, first = limit+1, leaseSizes[0]
	}
	l, err := s.memory.lease(rpc.SenderOf(ctx), first)
	if err != nil {
		return nil, err
	}
	n := 0
	for err == nil && n < want {
		if n == len(l.buf) {
			if l, err = s.memory.grow(l); err != nil {
				return nil, err
			}
		}
		n, err = readInto(from, l.buf[:min(want, len(l.buf))], n)
	}
	if err = checkWhole(n, declared, limit, err); err != nil {
		l.release()
		return nil, err
	}
	return &body{l.buf[:n], l}, nil
}

// readInto reads into buf from index n on until it is full or the stream ends.
func readInto(from io.Reader, buf []byte, n int) (int, error) {
	for n < len(buf) {
		got, err := from.Read(buf[n:])
		n += got
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// checkWhole returns an error unless the body is complete. n is the number of bytes read,
// and end is the error that ended the reading.
func checkWhole(n, declared, limit int, end error) error {
	switch {
	case n > limit:
		return tooLarge(limit)
	case declared >= 0 && n < declared:
		return protocol.Errorf(protocol.ShortBody, "the body ended after %d of %d bytes: %w", n, declared, end)
	case declared < 0 && !errors.Is(end, io.EOF):
		return protocol.Errorf(protocol.ShortBody, "the chunked body was truncated after %d bytes: %w", n, end)
	}
	return nil
}

func tooLarge(limit int) error {
	return protocol.Errorf(protocol.TooLarge, "the body of a block must be at most %d bytes long; split the data into smaller blocks", limit)
}
