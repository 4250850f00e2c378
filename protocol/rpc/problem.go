package rpc

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
)

// problem is the body of every error response (RFC 9457).
type problem struct {
	Type        string          `json:"type"`
	Title       string          `json:"title"`
	Status      int             `json:"status"`
	Kind        string          `json:"kind"`
	Detail      string          `json:"detail,omitempty"`
	RequestID   string          `json:"request_id,omitempty"`
	Leader      string          `json:"leader,omitempty"`
	Refused     []protocol.Hash `json:"refused,omitempty"`
	LacksBucket bool            `json:"lacks_bucket,omitempty"`
}

// problemType is the prefix of the type URI in an error response (RFC 9457). The name of the error kind follows.
const problemType = "urn:ashlar:problem:"

// bodyHeaders describe a response body, so they are removed when an error replaces that body. For range-invalid,
// Content-Range stays because it gives the size (RFC 9110, 15.5.17).
var bodyHeaders = [...]string{fasthttp.HeaderContentEncoding, fasthttp.HeaderContentRange, fasthttp.HeaderETag, fasthttp.HeaderLastModified}

// errorForClient turns any error into one that can be sent. After a context error it is
// unknown what was done. The text of an unexpected error stays in the server's log.
func errorForClient(err error) *protocol.Error {
	var e *protocol.Error
	switch {
	case errors.As(err, &e):
		return e
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return &protocol.Error{Kind: protocol.UnknownOutcome, Detail: "the request timed out on the server before it completed", Err: err}
	}
	return &protocol.Error{Kind: protocol.Internal, Detail: "unexpected failure; the server's log has it under this request id", Err: err}
}

// errorWithStatus is an error with an HTTP status that differs from that of its kind.
type errorWithStatus struct {
	err    error
	status int
}

func (s *errorWithStatus) Error() string { return s.err.Error() }
func (s *errorWithStatus) Unwrap() error { return s.err }

// uriTooLong maps the error for an overlong request target to HTTP status 414.
func uriTooLong(err error) error {
	if protocol.KindOf(err) == protocol.TooLarge {
		return &errorWithStatus{err, fasthttp.StatusRequestURITooLong}
	}
	return err
}

// statusOf returns the HTTP status for err, which the client sees as e.
func statusOf(err error, e *protocol.Error) int {
	if s := (*errorWithStatus)(nil); errors.As(err, &s) {
		return s.status
	}
	return e.Kind.HTTPStatus()
}

// writeProblem writes e as the response, in place of anything written before.
func writeProblem(ctx *fasthttp.RequestCtx, e *protocol.Error, status int, requestID string) {
	p := problem{
		Type:        problemType + e.Kind.String(),
		Title:       e.Kind.String(),
		Status:      status,
		Kind:        e.Kind.String(),
		Detail:      e.Detail,
		RequestID:   requestID,
		Leader:      e.Leader,
		Refused:     e.Refused,
		LacksBucket: e.LacksBucket,
	}
	body, err := json.Marshal(p)
	if err != nil {
		body = []byte(`{"kind":"internal"}`)
	}
	ctx.Response.ResetBody()
	for _, name := range bodyHeaders {
		if name != fasthttp.HeaderContentRange || e.Kind != protocol.RangeInvalid {
			ctx.Response.Header.Del(name)
		}
	}
	ctx.Response.SetStatusCode(status)
	ctx.Response.Header.SetContentType(protocol.TypeProblem)
	ctx.Response.Header.Set(protocol.HeaderKind, e.Kind.String())
	ctx.Response.SetBodyRaw(append(body, '\n'))
}

// readProblem returns the error that a response reports. If the body is not an RFC 9457 problem document, for example
// because a proxy sent it, the error is derived from the headers or the status.
func readProblem(resp *fasthttp.Response) *protocol.Error {
	body := resp.Body()
	var p problem
	if len(body) > 0 && len(body) <= maxProblem && json.Unmarshal(body, &p) == nil && p.Kind != "" {
		return &protocol.Error{
			Kind: protocol.ParseKind(p.Kind), Detail: p.Detail, Leader: p.Leader, Refused: p.Refused, LacksBucket: p.LacksBucket, RequestID: p.RequestID,
		}
	}
	e := &protocol.Error{RequestID: string(resp.Header.Peek(protocol.HeaderRequest))}
	if kind := resp.Header.Peek(protocol.HeaderKind); len(kind) > 0 {
		e.Kind = protocol.ParseKind(string(kind))
		return e
	}
	e.Kind = kindOfStatus(resp.StatusCode())
	e.Detail = "the response is " + fasthttp.StatusMessage(resp.StatusCode()) + " without a reason"
	return e
}

// kindOfStatus returns the kind for an error response that names no kind. Only statuses with
// which a server refuses a request before it reads it may become kinds that mean "not
// executed". A 404 becomes UnknownOutcome: Ashlar's own 404 names its kind, so this one
// comes from a foreign server that now uses the address. It does not prove that an object
// or copy is missing.
func kindOfStatus(status int) protocol.Kind {
	switch status {
	case fasthttp.StatusServiceUnavailable:
		return protocol.Unavailable
	case fasthttp.StatusTooManyRequests:
		return protocol.Busy
	case fasthttp.StatusBadRequest:
		return protocol.InvalidArgument
	case fasthttp.StatusRequestEntityTooLarge, fasthttp.StatusRequestURITooLong, fasthttp.StatusRequestHeaderFieldsTooLarge:
		return protocol.TooLarge
	case fasthttp.StatusUnauthorized, fasthttp.StatusForbidden:
		return protocol.Unauthorized
	}
	return protocol.UnknownOutcome
}
