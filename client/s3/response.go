package s3

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/internal/logging/load"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/internal/pacing/ratelimit"
)

const (
	// DefaultStallTimeout is how long a client may send or accept no byte of a body.
	DefaultStallTimeout = time.Minute
	// maxWrite is how much of a body is sent under one deadline. Smaller pieces need more CPU time.
	maxWrite = 256 << 10
	// flushFrom is the body length above which the gateway flushes the response, to learn whether sending fails. A
	// shorter body fits into the socket buffer.
	flushFrom = 4 << 10
)

// beginResponse prepares the connection for a new request.
func (g *Gateway) beginResponse(w http.ResponseWriter, r *http.Request) *responseWriter {
	control := http.NewResponseController(w)
	expects := expectsContinue(r)
	if expects || r.ContentLength != 0 {
		// Clear the write deadline left by the previous request on this connection, because net/http may write 100
		// Continue before our response sets a new one.
		_ = control.SetWriteDeadline(time.Time{})
	}
	if expects && r.ContentLength == 0 {
		// net/http sends no 100 Continue if the request body is empty. The AWS CLI and boto3 need it: otherwise they
		// misread the next response on the connection, and wait a minute for its end.
		w.WriteHeader(http.StatusContinue)
	}
	return &responseWriter{
		ResponseWriter: w, control: control, timeout: g.cfg.StallTimeout,
		last: first(w.Header(), "Connection") == "close", spells: goesToConnection(w, r),
	}
}

// responseWriter is a ResponseWriter that records whether the status was sent, and times out clients that stop reading.
// It has no ReadFrom, so every body passes through Write and WriteHeader. Flush only after one of these.
type responseWriter struct {
	http.ResponseWriter
	control *http.ResponseController
	watch   *trace.Stopwatch
	limit   *ratelimit.Request
	timeout time.Duration
	status  int
	written bool
	// extended is when the write deadline was last extended.
	extended time.Time
	// sent counts the bytes of the body.
	sent int64
	load load.Request
	// last means that the connection closes after this response. It is tracked separately from the Connection header,
	// because an error response resets the headers.
	last bool
	// declinesBody means that the request is refused in place of 100 Continue.
	declinesBody bool
	// spells means that header names are sent in S3's spelling.
	spells bool
	// proof lets the reads before the response share one proof of leadership.
	proof readproof.Proof
	// failed is the error of the connection, if a write has had one.
	failed error
}

// setStatus sets the status for the first Write.
func (a *responseWriter) setStatus(status int) { a.status = status }

func (a *responseWriter) WriteHeader(status int) {
	a.written, a.status = true, status
	a.proof.End()
	if a.last {
		a.Header().Set("Connection", "close")
	}
	if a.declinesBody {
		// The client may never send its body. HAProxy ignores Connection: close, and would take the client's next
		// request for the body. It does close the connection after a response without a length.
		a.Header().Del("Content-Length")
		a.Header().Set("Transfer-Encoding", "identity") // net/http then sends no chunks, and not this header.
	}
	a.extendDeadline()
	if a.spells {
		writeSpelledHeader(a.ResponseWriter, status)
		return
	}
	a.ResponseWriter.WriteHeader(status)
}

// extendDeadline sets the write deadline to about timeout from now.
func (a *responseWriter) extendDeadline() {
	if now := time.Now(); now.Sub(a.extended) > a.timeout/100 {
		a.extended = now
		_ = a.control.SetWriteDeadline(now.Add(a.timeout))
	}
}

// Write sends p in pieces, because a slow client may need longer than timeout for a whole block.
func (a *responseWriter) Write(p []byte) (int, error) {
	if !a.written {
		a.WriteHeader(cmp.Or(a.status, http.StatusOK))
	}
	sent := 0
	for sent < len(p) {
		wanted := min(len(p)-sent, maxWrite)
		n, err := a.limit.AwaitChunk(wanted)
		if err == nil {
			n, err = a.writeChunk(p[sent:sent+n], n < wanted)
			sent += n
		}
		if err != nil {
			a.failed = err
			return sent, err
		}
	}
	return sent, nil
}

// writeChunk flushes a chunk that a rate limit has shortened, so that the client sees progress while the next one waits.
func (a *responseWriter) writeChunk(p []byte, isShortened bool) (int, error) {
	defer a.watch.Begin(trace.Client).End()
	a.extendDeadline()
	n, err := a.ResponseWriter.Write(p)
	a.load.Sent.Add(uint64(n))
	if a.sent += int64(n); isShortened {
		_ = a.control.Flush() // The next write reports a broken connection.
	}
	return n, err
}

// isShort reports whether the body is shorter than the headers have said.
func (a *responseWriter) isShort(method string) bool {
	if method == http.MethodHead || a.status == http.StatusNotModified {
		return false
	}
	declared, err := strconv.ParseInt(first(a.Header(), "Content-Length"), 10, 64)
	return err == nil && a.sent < declared
}

// finishResponse returns what has cut the response short, and logs it. err is how the request has ended. abort
// means that the connection will be closed.
func (q *request) finishResponse(err error, abort bool) Cut {
	a := q.response
	if !a.written { // Otherwise net/http would send the status, with its own spelling of the headers.
		a.WriteHeader(cmp.Or(a.status, http.StatusOK))
	}
	if a.failed == nil && a.sent > flushFrom {
		span := a.watch.Begin(trace.Client)
		if err := a.control.Flush(); !errors.Is(err, http.ErrNotSupported) {
			a.failed = err
		}
		span.End()
	}
	incomplete := a.failed != nil || abort || a.isShort(q.http.Method) || q.keptAlive && q.ctx().Err() != nil
	if !incomplete {
		return ""
	}
	cut, level := CutByFault, slog.LevelWarn
	switch {
	case errors.Is(context.Cause(q.ctx()), http.ErrServerClosed):
		cut = CutByShutdown
	case errors.Is(err, errWatchEnded):
		cut, level = CutByShutdown, slog.LevelInfo
	case errors.Is(a.failed, os.ErrDeadlineExceeded):
		cut = CutByStall
	case a.failed != nil || q.ctx().Err() != nil:
		// Log only at Info: client disconnects are routine, for example whenever a media player seeks.
		cut, level = CutByClient, slog.LevelInfo
	}
	q.gateway.repeats.Log(q.gateway.cfg.Logger, incident{q.operation.name, string(cut)}, level, "a response was cut short",
		"request", q.id, "cause", string(cut), "operation", q.operation.name, "path", clip(q.http.URL.Path),
		"remote", q.http.RemoteAddr, "sent", a.sent, "length", first(a.Header(), "Content-Length"), "err", cmp.Or(a.failed, err))
	return cut
}
