package s3

import (
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/internal/pacing/ratelimit"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// slowRate is the throughput below which the transfer of a large body counts as slow, in bytes per second.
const slowRate = 10 << 20

// incident is the key by which repeated log lines are recognized.
type incident struct{ operation, what string }

// isFault reports whether e is a fault of the cluster or the gateway.
func isFault(e *sigv4.Error) bool { return isStatusOfFault(statusOf(e)) }

func isStatusOfFault(status int) bool {
	return status >= http.StatusInternalServerError && status != http.StatusNotImplemented
}

// isExpectedStatus reports whether a status only tells the state of a bucket or an object. Programs ask for these all the
// time: whether a name exists, or whether their copy is still current.
func isExpectedStatus(status int) bool {
	switch status {
	case http.StatusNotModified, http.StatusNotFound, http.StatusConflict, http.StatusPreconditionFailed, http.StatusRequestedRangeNotSatisfiable:
		return true
	}
	return false
}

// forOperator is a refusal with advice for the operator. It is logged whatever its status.
type forOperator struct{ error }

func (f forOperator) Unwrap() error { return f.error }

// logFailure logs err, which the client gets as e.
func (q *request) logFailure(e *sigv4.Error, err error) { q.logFailureAs(statusOf(e), e, err) }

func (q *request) logFailureAs(status int, e *sigv4.Error, err error) {
	level, message, errKey := slog.LevelInfo, "an S3 request was refused", "reason"
	switch {
	case errors.Is(err, ratelimit.ErrExceeded): // The operator has asked for these refusals.
	case q.operation.name == healthOperation && q.gateway.client == nil:
		level = slog.LevelDebug // The server logs itself why it is not ready yet.
	case isStatusOfFault(status):
		level, message, errKey = slog.LevelWarn, "an S3 request failed", "err"
	case isExpectedStatus(status) && !errors.As(err, new(forOperator)):
		level = slog.LevelDebug
	}
	g := q.gateway
	if !g.cfg.Logger.Enabled(q.http.Context(), level) {
		return
	}
	g.repeats.Log(g.cfg.Logger, incident{q.operation.name, e.Code}, level, message,
		"request", q.id, "operation", q.operation.name, "path", clip(q.http.URL.Path),
		"code", e.Code, "servers", strings.Join(q.trace.Servers(), ","), errKey, err)
}

// logIfSlow logs a slow request with where its time went. A slow client, a rate limit or a large body alone does not make it slow.
func (q *request) logIfSlow(took time.Duration) {
	if took < trace.Slow || q.streams {
		return
	}
	size := q.body.count + q.response.sent
	if took-q.trace.Spent(trace.Client)-q.trace.Spent(trace.RateLimit) < trace.Slow+time.Duration(size/slowRate)*time.Second {
		return
	}
	q.gateway.repeats.Log(q.gateway.cfg.Logger, incident{q.operation.name, "slow"}, slog.LevelWarn, "slow S3 request",
		"request", q.id, "operation", q.operation.name, "path", clip(q.http.URL.Path), "bytes", size, "servers", strings.Join(q.trace.Servers(), ","),
		"took", took.Round(time.Millisecond), q.trace.Explain(took))
}
