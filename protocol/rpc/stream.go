package rpc

import (
	"errors"
	"fmt"
	"io"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
)

// bodyStream is the body of a request that is still on the connection.
type bodyStream struct {
	from io.Reader
	// left is how many bytes of a declared length are still to be read; -1 for a chunked
	// body.
	left int
	// ended: the body was read to its end, so the next byte belongs to the next request.
	ended bool
}

var tooSlow = fmt.Sprintf("the request came too slowly: send its body at %d KiB per second or faster", MinBodyRate>>10)

// Body returns the body of a HandleRaw request, which is read from the connection as needed. A declared
// length above the path's limit was refused before; the reader must limit a chunked body
// itself. Read returns io.EOF at the end of a complete body, another error if the
// body ended early, and a protocol.Error of kind ShortBody if it came more slowly than
// MinBodyRate.
func Body(ctx *fasthttp.RequestCtx) io.Reader {
	if x, ok := ctx.UserValue(exchangeKey{}).(*exchange); ok && x.body != nil {
		return x.body
	}
	return &bodyStream{ended: true}
}

// Read reads more of the body and notes when it has ended.
func (b *bodyStream) Read(p []byte) (int, error) {
	if b.ended || b.left == 0 {
		b.ended = true
		return 0, io.EOF
	}
	n, err := b.from.Read(p)
	if b.left > 0 {
		b.left -= n
		b.ended = b.left == 0
	} else {
		b.ended = err == io.EOF
	}
	switch {
	case errors.Is(err, io.EOF) && !b.ended:
		err = io.ErrUnexpectedEOF
	case isTimeout(err):
		err = &protocol.Error{Kind: protocol.ShortBody, Detail: tooSlow, Err: err}
	}
	return n, err
}

// openBody finds the request's body and refuses one with GET or HEAD. It runs before
// every other check, so that dropUnreadBody knows about the body.
func (x *exchange) openBody() error {
	h := &x.http.Request.Header
	if from := x.http.RequestBodyStream(); from != nil && h.ContentLength() != 0 {
		x.body = &bodyStream{from: from, left: max(h.ContentLength(), -1)}
	}
	if x.body != nil && (h.IsGet() || h.IsHead()) {
		return protocol.Errorf(protocol.InvalidArgument, "a %s request must not have a body", h.Method())
	}
	return nil
}

// maxBody returns the largest body of a route.
func (s *Server) maxBody(r *route) int {
	if r.maxBody > 0 {
		return r.maxBody
	}
	return s.cfg.MaxBody
}

// wholeBody reads the complete body, for Handle. The caller calls giveBack with reserved when it no longer
// needs the body.
func (x *exchange) wholeBody(r *route) (body []byte, reserved int64, err error) {
	if x.body == nil {
		return nil, 0, nil
	}
	most, declared := x.server.maxBody(r), x.http.Request.Header.ContentLength()
	if reserved = int64(declared); declared < 0 {
		reserved = int64(most)
	}
	if err := x.budgeted().Reserve(int(reserved)); err != nil {
		return nil, 0, err
	}
	if reserved <= smallBody {
		reserved = 0
	} else if err := x.server.arriving.Take(x.sender, reserved); err != nil {
		x.server.busy.Add(1)
		return nil, 0, err
	}
	defer x.watch.Begin(trace.Client).End()
	n := 0
	if declared >= 0 {
		body = make([]byte, declared)
		n, err = io.ReadFull(x.body, body)
	} else {
		body, err = io.ReadAll(io.LimitReader(x.body, int64(most)+1))
		n = len(body)
	}
	switch {
	case n > most:
		err = protocol.Errorf(protocol.TooLarge, "the request body must be at most %d bytes long for this path", most)
	case err != nil:
		err = protocol.Errorf(protocol.ShortBody, "the body ended early, after %d bytes: %w", n, err)
	default:
		return body, reserved, nil
	}
	x.giveBack(reserved)
	return nil, 0, err
}

// giveBack gives back the memory that wholeBody has reserved.
func (x *exchange) giveBack(reserved int64) {
	if reserved > 0 {
		x.server.arriving.Give(x.sender, reserved)
	}
}

// dropUnreadBody runs last. It makes sure that the unread rest of a body is never taken
// for the next request.
func (x *exchange) dropUnreadBody() {
	switch {
	case x.body == nil || x.body.ended || x.isInProcess:
	case x.refused:
		x.http.Response.SkipBody = x.http.IsHead()
		respondAndDrain(x.http)
	default:
		x.http.SetConnectionClose()
	}
}
