package s3

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/ashlar/ashlar/internal/logging/load"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/internal/pacing/ratelimit"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// A connection that is closed while a body arrives is reset. The client, or its proxy, then loses the response too
// (RFC 9112, section 9.6). So the gateway sends a refusal at once, and then discards the body within these limits.
const (
	// smallRest is the largest unread remainder of a request body that net/http is left to drain before it sends an
	// error response, so that the connection can be reused.
	smallRest = 64 << 10
	// maxDiscard bounds the bytes read from the body of a refused request. It exceeds the largest S3 upload, including
	// aws-chunked framing.
	maxDiscard = 6 << 30
	// discardPause is the idle timeout while a body is discarded.
	discardPause = 5 * time.Second
	// strangerDiscard bounds the total time spent discarding the body of a request without a valid signature.
	strangerDiscard = 30 * time.Second
)

// countedBody counts the bytes of a body, and slows it to the sender's rate limits.
type countedBody struct {
	io.ReadCloser
	watch *trace.Stopwatch
	limit *ratelimit.Request
	count int64
	load  *load.Request
	// ended means that the body is complete, or its client has stalled.
	ended bool
}

func (b *countedBody) Read(p []byte) (int, error) { return b.limit.Receive(b.readAndCount, p) }

func (b *countedBody) readAndCount(p []byte) (int, error) {
	defer b.watch.Begin(trace.Client).End()
	n, err := b.ReadCloser.Read(p)
	b.count += int64(n)
	b.load.Received.Add(uint64(n))
	b.ended = errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded)
	return n, err
}

// openBody returns the body without the aws-chunked framing. Reading fails if the client stalls.
func (q *request) openBody() (*sigv4.Body, error) {
	q.http.Body = &idleTimeoutBody{ReadCloser: q.http.Body, control: q.response.control, timeout: q.gateway.cfg.StallTimeout}
	return q.signature.OpenBody(q.http)
}

// idleTimeoutBody ends a body whose client sends nothing for some time.
type idleTimeoutBody struct {
	io.ReadCloser
	control *http.ResponseController
	timeout time.Duration
	set     time.Time
}

func (b *idleTimeoutBody) Read(p []byte) (int, error) {
	if now := time.Now(); now.Sub(b.set) > b.timeout/8 {
		b.set = now
		_ = b.control.SetReadDeadline(now.Add(b.timeout))
	}
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return n, refuse("RequestTimeout", "the client has sent nothing for "+b.timeout.String())
	}
	if err != nil {
		// Clear the read deadline. net/http keeps reading the connection to detect a disconnect, and a timeout of that
		// read would cancel the request.
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}

// limitUnreadBody bounds the wait for an unread body. net/http drains the body before it sends the response, and must
// finish before the response's write deadline.
func (q *request) limitUnreadBody(r *http.Request) {
	if r.ContentLength != 0 {
		_ = q.response.control.SetReadDeadline(time.Now().Add(q.gateway.cfg.StallTimeout / 2))
	}
}

// prepareDiscard is called before a refusal of r is written. If it returns true, discardBody must follow.
func (q *request) prepareDiscard(r *http.Request) bool {
	rest := r.ContentLength - q.body.count
	if r.ContentLength == 0 || rest == 0 || q.body.ended || q.response.written || r.ProtoMajor != 1 {
		return false
	}
	if 0 < rest && rest <= smallRest && !r.Close && first(r.Header, "Expect") == "" {
		return false
	}
	if q.response.control.EnableFullDuplex() != nil {
		return false
	}
	q.response.last = true
	q.response.declinesBody = expectsContinue(r) && q.body.count == 0
	return true
}

// discardBody sends the refusal, and reads until the client has stopped sending.
func (q *request) discardBody(ctx context.Context) {
	control := q.response.control
	if control.Flush() != nil {
		return
	}
	if q.response.declinesBody {
		// net/http no longer reads this body, but a client that has tired of waiting sends it.
		conn, _, err := control.Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		// The response has no length, so only closing ends it.
		half, canHalfClose := conn.(interface{ CloseWrite() error })
		if !canHalfClose || half.CloseWrite() != nil {
			return
		}
		// A server that stops does not close hijacked connections.
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		q.body.ReadCloser = conn
	}
	begun, buffer := time.Now(), make([]byte, 32<<10)
	for q.body.count < maxDiscard && (q.verified || time.Since(begun) < strangerDiscard) {
		_ = control.SetReadDeadline(time.Now().Add(min(discardPause, q.gateway.cfg.StallTimeout/2)))
		if _, err := q.body.Read(buffer); err != nil {
			break
		}
	}
	// Expire the read deadline, so that net/http does not wait for the rest of the body.
	_ = control.SetReadDeadline(time.Now())
}
