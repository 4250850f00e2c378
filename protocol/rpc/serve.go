package rpc

import (
	"bytes"
	"context"
	"encoding/hex"
	"runtime/debug"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/protocol"
)

const (
	protobufType = protocol.TypeProtobuf
	jsonType     = protocol.TypeJSON
)

// chunked is fasthttp's content length for a chunked body.
const chunked = -1

// exchange is one request that the server is handling.
type exchange struct {
	server *Server
	http   *fasthttp.RequestCtx
	id     string
	// isInProcess: the request came by a function call, so none of its bytes are on the connection.
	isInProcess bool
	// path and query are the raw parts of the target.
	path, query []byte
	// body is nil if there is none or if it was read before the handler ran.
	body *bodyStream
	// refused: the response is an error (RFC 9457 problem). json: the body was JSON.
	refused, json bool
	// hasReplied means that the response is a message, in a buffer of fasthttp.
	hasReplied bool
	// ctx is created on first use, and again once the body has arrived; both contexts end with the request. timed is
	// set if ctx was created after the body arrived.
	ctx   context.Context
	end   context.CancelFunc
	timed bool
	// key is the access key from ServerConfig.FindKey. sender is the client whose concurrency limit the request counts
	// against.
	key    any
	sender Sender
	// counted is set while the request holds one of its sender's concurrency slots.
	counted bool
	// route is nil until the request's path has been matched.
	route *route
	watch trace.Stopwatch
	// proof is nil unless the request has its header.
	proof *readproof.Call
}

type exchangeKey struct{}

// serve is fasthttp's handler. It runs for every request that could be read.
func (s *Server) serve(ctx *fasthttp.RequestCtx) {
	x := &exchange{server: s, http: ctx}
	s.serveExchange(x)
	x.dropLargeBuffers()
}

func (s *Server) serveExchange(x *exchange) {
	s.requests.Add(1)
	if conn, ok := x.http.Conn().(*serverConn); ok {
		conn.limited.Begin()
		if x.isInProcess {
			conn.limited.SetCovered(true)
		}
	}
	defer x.dropUnreadBody()
	defer x.recoverPanic()
	s.inFlight.Add(1)
	defer x.endRequest()
	if err := x.handleRequest(); err != nil {
		x.writeError(err)
	}
	if shown := x.proof.Shown(); !shown.IsZero() {
		x.http.Response.Header.Set(readproof.Header, shown.String())
	}
}

// endRequest frees what the request holds.
func (x *exchange) endRequest() {
	x.server.inFlight.Add(-1)
	x.uncount()
	x.logIfSlow()
	if x.server.conns.Stopping() {
		x.http.SetConnectionClose() // the client must not use it for its next request
	}
	if x.end != nil {
		x.end()
	}
}

// count takes a concurrency slot for the request's sender, or returns Busy.
func (x *exchange) count() error {
	if err := x.server.open.Take(x.sender, 1); err != nil {
		x.server.busy.Add(1)
		return err
	}
	x.counted = true
	return nil
}

func (x *exchange) uncount() {
	if x.counted {
		x.server.open.Give(x.sender, 1)
		x.counted = false
	}
}

// handleRequest checks the request and calls its handler.
func (x *exchange) handleRequest() error {
	r, err := x.checkRequest()
	if err != nil {
		x.logStranger(err)
		return err
	}
	return r.serve(x)
}

// checkRequest runs the checks common to all routes, in the order given in the package comment, and returns the
// matching route.
func (x *exchange) checkRequest() (*route, error) {
	s, h := x.server, &x.http.Request.Header
	id := h.Peek(protocol.HeaderRequest)
	badID := checkRequestID(id)
	if len(id) == 0 || badID != nil {
		id = s.ids.next()
	}
	x.id, x.proof = string(id), readproof.Parse(h.Peek(readproof.Header))
	s.setCommonHeaders(x.http, id)
	badBody := x.openBody()
	switch {
	case len(h.Peek(tooManyHeaders)) > 0:
		return nil, protocol.Errorf(protocol.TooLarge, "a request must have at most %d headers", MaxHeaderLines)
	case badID != nil:
		return nil, badID
	case badBody != nil:
		return nil, badBody
	}
	if err := x.checkFraming(); err != nil {
		x.http.SetConnectionClose()
		return nil, err
	}
	path, query, err := splitTarget(originForm(h.RequestURI()))
	if err != nil {
		return nil, uriTooLong(err)
	}
	x.path, x.query = path, query
	r := s.routes.find(path)
	x.route = r
	if err := x.checkPage(r); err != nil {
		return nil, err
	}
	if err := x.checkRole(r); err != nil {
		return nil, err
	}
	x.sender = x.findSender(r)
	if err := x.checkGuest(r); err != nil {
		return nil, err
	}
	if err := s.checkCluster(h.Peek(protocol.HeaderCluster)); err != nil {
		return nil, err
	}
	if err := s.checkGeneration(h.Peek(protocol.HeaderGeneration)); err != nil {
		return nil, err
	}
	switch {
	case r == nil:
		return nil, protocol.Errorf(protocol.NotFound, "no such path: %s", path)
	case r.post && !h.IsPost():
		x.http.Response.Header.Set(fasthttp.HeaderAllow, fasthttp.MethodPost)
		return nil, protocol.Errorf(protocol.MethodNotAllowed, "%s accepts POST only", path)
	case h.ContentLength() > s.maxBody(r):
		return nil, protocol.Errorf(protocol.TooLarge, "the request body must be at most %d bytes long for this path, not %d", s.maxBody(r), h.ContentLength())
	}
	return r, x.count()
}

// checkFraming refuses a request without a host, and one whose end or headers two readers
// could understand differently (RFC 9112: 2.2, 3.2, 5.2, 6.1). These have both a length
// and chunks, a transfer coding other than chunked, a folded header, or a line that does
// not end in CRLF. fasthttp accepts all of them.
func (x *exchange) checkFraming() error {
	if x.isInProcess {
		return nil
	}
	host, length, chunks, plain := false, false, 0, false
	for raw := x.http.Request.Header.RawHeaders(); len(raw) > 0; {
		i := bytes.IndexByte(raw, '\n')
		if i < 1 || raw[i-1] != '\r' {
			return protocol.Errorf(protocol.InvalidArgument, "every header line must end in CR LF")
		}
		switch raw[0] {
		case ' ', '\t':
			return protocol.Errorf(protocol.InvalidArgument, "a header must not continue on another line")
		case 'h', 'H':
			host = host || isHeader(raw[:i], fasthttp.HeaderHost)
		case 'c', 'C':
			length = length || isHeader(raw[:i], fasthttp.HeaderContentLength)
		case 't', 'T':
			if isHeader(raw[:i], fasthttp.HeaderTransferEncoding) {
				chunks++
				value := bytes.Trim(raw[len(fasthttp.HeaderTransferEncoding)+1:i], " \t\r")
				plain = bytes.EqualFold(value, []byte("chunked"))
			}
		}
		raw = raw[i+1:]
	}
	h := &x.http.Request.Header
	// fasthttp has already read an empty chunked body and set the length to 0.
	empty := chunks == 1 && plain && h.IsHTTP11() && h.ContentLength() == 0
	switch {
	case !host && h.IsHTTP11():
		return protocol.Errorf(protocol.InvalidArgument, "an HTTP/1.1 request needs the header Host")
	case length && chunks > 0:
		return protocol.Errorf(protocol.InvalidArgument, "a request must not have both Content-Length and Transfer-Encoding")
	case chunks > 0 && h.ContentLength() != chunked && !empty:
		return protocol.Errorf(protocol.InvalidArgument, "the only supported Transfer-Encoding is chunked")
	}
	return nil
}

// isHeader reports whether a header line has this name.
func isHeader(line []byte, name string) bool {
	return len(line) > len(name) && line[len(name)] == ':' && bytes.EqualFold(line[:len(name)], []byte(name))
}

// setCommonHeaders sets the headers of every response.
func (s *Server) setCommonHeaders(ctx *fasthttp.RequestCtx, requestID []byte) {
	h := &ctx.Response.Header
	h.SetBytesV(protocol.HeaderRequest, requestID)
	if len(ctx.Request.Header.Peek(mtuprobe.Header)) >= mtuprobe.Size {
		h.Set(mtuprobe.Header, mtuprobe.Padding)
	}
	if cluster := s.cfg.Cluster(); !cluster.IsZero() {
		var digits [2 * len(cluster)]byte
		hex.Encode(digits[:], cluster[:])
		h.SetBytesV(protocol.HeaderCluster, digits[:])
	}
	if s.cfg.Generation != nil {
		var digits [10]byte
		h.SetBytesV(protocol.HeaderGeneration, strconv.AppendUint(digits[:0], uint64(s.cfg.Generation()), 10))
	}
}

// checkGeneration rejects a client that has seen a later recovery generation than this server's, that is, a restore or
// forced quorum that this server missed. The client may rely on changes that this server does not have.
func (s *Server) checkGeneration(met []byte) error {
	if len(met) == 0 || s.cfg.Generation == nil {
		return nil
	}
	theirs, err := strconv.ParseUint(string(met), 10, 32)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "header %s must be a generation number, not %s",
			protocol.HeaderGeneration, protocol.Quote(string(met)))
	}
	if own := s.cfg.Generation(); theirs > uint64(own) {
		return protocol.Errorf(protocol.Unavailable,
			"this server's metadata is in generation %d, but the client has seen generation %d: the server lags, or the cluster was recovered without it; ask another metaserver", own, theirs)
	}
	return nil
}

// checkCluster refuses a request that names another cluster. A server without a cluster
// accepts all.
func (s *Server) checkCluster(claimed []byte) error {
	if len(claimed) == 0 {
		return nil
	}
	own := s.cfg.Cluster()
	theirs, err := protocol.ParseID(string(claimed))
	if err != nil {
		return err
	}
	if !own.IsZero() && theirs != own {
		return protocol.Errorf(protocol.WrongCluster, "this server belongs to cluster %s, but the request is for cluster %s", own, theirs)
	}
	return nil
}

// writeError responds with err.
func (x *exchange) writeError(err error) {
	e := reportFailure(x.server, x.route, x.id, x.path, err)
	writeProblem(x.http, e, statusOf(err, e), x.id)
	x.refused = true
}

// reportFailure returns the error that the client gets for err. It logs the failure, and counts refusals.
func reportFailure[P string | []byte](s *Server, r *route, id string, path P, err error) *protocol.Error {
	s.cfg.Refused.Count(err)
	e := errorForClient(err)
	logFailure(s, r, id, path, e, err)
	return e
}

// recoverPanic answers a panic with Internal and closes the connection, because nobody
// knows how far the handler came.
func (x *exchange) recoverPanic() {
	cause := recover()
	if cause == nil {
		return
	}
	s := x.server
	e := s.reportPanic(x.id, string(x.path), cause)
	x.http.Response.Reset()
	s.setCommonHeaders(x.http, []byte(x.id))
	x.http.SetConnectionClose()
	writeProblem(x.http, e, e.Kind.HTTPStatus(), x.id)
	x.refused = true
}

// reportPanic counts and logs a handler's panic, and returns the error for its client.
func (s *Server) reportPanic(id, path string, cause any) *protocol.Error {
	s.panics.Add(1)
	s.cfg.Logger.Error("handler panicked", "request", id, "path", path, "cause", cause, "stack", string(debug.Stack()))
	return &protocol.Error{Kind: protocol.Internal, Detail: "the request handler crashed; look for this request id in the server's log"}
}
