package rpc

import (
	"github.com/valyala/fasthttp"
)

// continues is the only expectation that HTTP defines (RFC 9110, 10.1.1).
const continues = "100-continue"

// noBody is fasthttp's content length for a request that declares no body.
const noBody = -2

// readExpectation normalizes the header Expect for fasthttp, which does not read it as a
// list. It removes the header if no body follows, and for clients older than
// HTTP/1.1, which do not wait.
func readExpectation(h *fasthttp.RequestHeader) {
	if len(h.Peek(fasthttp.HeaderExpect)) == 0 {
		return
	}
	if h.IsHTTP11() && h.ContentLength() != 0 && h.ContentLength() != noBody && listContains(h, fasthttp.HeaderExpect, continues) {
		h.Set(fasthttp.HeaderExpect, continues)
		return
	}
	h.Del(fasthttp.HeaderExpect)
}

// HandleExpect registers fn to check the headers of a HandleRaw request before its body is
// sent. The server calls fn for clients that wait for its consent (Expect: 100-continue).
// If fn returns an error, the server responds with it, and the client never sends the body.
// The handler must check again, because other clients do not wait and the state may have
// changed.
func (s *Server) HandleExpect(path string, fn func(ctx *fasthttp.RequestCtx) error) {
	s.routes.getRegistered(path).checkHeaders = func(x *exchange) error {
		x.http.SetUserValue(exchangeKey{}, x)
		return fn(x.http)
	}
}

// respondToExpectation decides whether a client that waits should send its body. It writes a
// refusal itself, because fasthttp closes the connection right after it.
func (s *Server) respondToExpectation(ctx *fasthttp.RequestCtx) (status int) {
	x := &exchange{server: s, http: ctx}
	x.checkWaiting()
	if !x.refused {
		s.renewWriteDeadline(ctx)
		return fasthttp.StatusContinue
	}
	s.requests.Add(1)
	status = ctx.Response.StatusCode()
	respondAndDrain(ctx)
	return status
}

// checkWaiting runs the header-only checks for a client that is waiting for 100 Continue, and writes the error if one
// fails.
func (x *exchange) checkWaiting() {
	defer func() {
		x.uncount()
		if x.end != nil {
			x.end()
		}
	}()
	defer x.recoverPanic()
	r, err := x.checkRequest()
	if err == nil && r.checkHeaders != nil {
		err = r.checkHeaders(x)
	}
	if err != nil {
		x.writeError(err)
	}
}
