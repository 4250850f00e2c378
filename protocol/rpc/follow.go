package rpc

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	// briefOutage is how long a server may tell clients to try again before that is logged. Clients retry for longer.
	briefOutage = 20 * time.Second
	// tryAgainGap is the time without such a response after which the outage has ended. It is long, because clients may
	// come rarely.
	tryAgainGap = 10 * time.Minute
)

// incident is the key by which repeated log lines are recognized.
type incident struct {
	route *route
	// what is the error kind, the code in a client's failure report, "stranger", or "" for a slow request.
	what string
}

// logFailure logs that a request to r, which may be nil, was answered with e because of err.
func logFailure[P string | []byte](s *Server, r *route, id string, path P, e *protocol.Error, err error) {
	level := levelOf(e.Kind, trace.IsPart(id))
	switch {
	case isCheck(r, path) && e.Kind != protocol.Internal:
		level = slog.LevelDebug
	case meansTryAgain(e.Kind):
		now := time.Now()
		s.unavailable.addFailure(now)
		if s.unavailable.length(now) < briefOutage {
			level = slog.LevelDebug
		}
	}
	if s.cfg.Logger.Enabled(s.base, level) {
		s.repeats.Log(s.cfg.Logger, incident{r, e.Kind.String()}, level, "request failed", "request", id, "path", string(path), "error", err)
	}
}

// meansTryAgain reports whether every start and every election causes errors of this kind for a moment.
func meansTryAgain(kind protocol.Kind) bool {
	return kind == protocol.Unavailable || kind == protocol.NotRegistered || kind == protocol.LayoutUnready
}

// isCheck reports whether a request is a health check, or looks for a path to a dead server. Both are repeated all the time.
func isCheck[P string | []byte](r *route, path P) bool {
	isOpen := r != nil && r.roles == trust.Open
	return isOpen || string(path) == pathRelay
}

// logStranger logs a client whose certificate or key is not accepted. Other refusals are left to the gateway or the
// program that gets them, but this client may be nobody that the operator knows.
func (x *exchange) logStranger(err error) {
	if protocol.KindOf(err) != protocol.Unauthorized || isCheck(x.route, x.path) {
		return
	}
	x.server.repeats.Log(x.server.cfg.Logger, incident{what: "stranger"}, slog.LevelInfo, "a client was refused",
		"request", x.id, "path", string(x.path), "from", x.http.RemoteAddr().String(), "reason", protocol.AsError(err).Detail)
}

// levelOf returns the log level of a failure. reported means that the client logs or reports the error if it reaches
// its user. Many errors never do, because another copy or attempt succeeds.
func levelOf(kind protocol.Kind, reported bool) slog.Level {
	switch kind {
	case protocol.Internal:
		return slog.LevelError
	case protocol.Disk, protocol.Corrupt, protocol.Full:
		return slog.LevelWarn
	case protocol.NotLeader, protocol.TicketRefused, protocol.ClaimsRefused:
		return slog.LevelDebug // clients go on by themselves
	}
	if trace.IsRefusal(kind) {
		return slog.LevelDebug
	}
	if status := kind.HTTPStatus(); reported && status < http.StatusInternalServerError && status != http.StatusTooManyRequests {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// logIfSlow logs a slow request with where its time went. Requests of servers and operators may take long by design.
func (x *exchange) logIfSlow() {
	took, r := time.Since(x.http.Time()), x.route
	if took < x.server.slow || r == nil || r.waits || r.roles&trust.Client == 0 {
		return
	}
	x.server.repeats.Log(x.server.cfg.Logger, incident{route: r}, slog.LevelWarn, "slow request",
		"request", x.id, "path", string(x.path), "from", x.http.RemoteAddr().String(), "took", took.Round(time.Millisecond), x.watch.Explain(took))
}

// AllowWaiting declares that requests to a registered path wait on purpose, so they are not logged as slow.
func (s *Server) AllowWaiting(path string) { s.routes.getRegistered(path).waits = true }

// HandleFailureReports registers protocol.PathFailure.
func (s *Server) HandleFailureReports() {
	s.routes.add(protocol.PathFailure, &route{post: true, maxBody: 1, serve: func(x *exchange) error {
		code := x.http.Request.Header.Peek(protocol.HeaderKind)
		if len(code) == 0 || checkRequestID(code) != nil {
			return protocol.Errorf(protocol.InvalidArgument, "header %s must name the error in one word of up to %d bytes",
				protocol.HeaderKind, protocol.MaxRequestID)
		}
		s.reports.Log(s.cfg.Logger, string(code), slog.LevelInfo, "a client reports that its request failed",
			"request", x.id, "code", string(code), "from", x.http.RemoteAddr().String())
		x.http.SetStatusCode(fasthttp.StatusNoContent)
		return nil
	}})
}

// ReportFailure asks the server at addr to log that the operation with this id has failed. code names the error in one
// word. The report is best effort, so no error is returned.
func (c *Client) ReportFailure(ctx context.Context, addr, id, code string) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(fasthttp.MethodPost)
	req.Header.Set(protocol.HeaderKind, code)
	_ = c.send(ctx, addr, protocol.PathFailure, []byte(id), req, resp)
}

// nextID returns the id of a request to addr.
func (c *Client) nextID(ctx context.Context, addr string) []byte {
	if t := trace.Of(ctx); t != nil {
		return t.NextRequest(addr, c)
	}
	return c.ids.next()
}

// BeginSpan starts timing a phase of a HandleRaw request.
func BeginSpan(ctx *fasthttp.RequestCtx, p trace.Phase) trace.Span {
	if x, ok := ctx.UserValue(exchangeKey{}).(*exchange); ok {
		return x.watch.Begin(p)
	}
	return trace.Span{}
}
