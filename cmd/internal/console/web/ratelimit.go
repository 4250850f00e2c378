package web

import (
	"io"
	"net/http"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/pacing/ratelimit"
	"github.com/ashlar/ashlar/internal/security/identities"
)

// maxLimitedTransfers bounds the uploads and downloads of all keys with a rate limit, including those that wait.
const maxLimitedTransfers = 128

func newLimiter(cfg Config) *ratelimit.Limiter {
	return ratelimit.New(ratelimit.Config{Fetch: admin.New(cfg.Client).RateLimits, MaxRequests: maxLimitedTransfers, Logger: cfg.Logger})
}

// limitTransfer runs an upload or a download within the rate limits of the signed-in key. Pages are not limited, so that
// an operator can always reach them.
func (s *Server) limitTransfer(r *Request, handle func(*Request) error) error {
	r.limit = &ratelimit.Request{}
	defer r.limit.End()
	if r.limit.Begin(r.Context(), s.limiter, r.signIn.checked.Load().GetLimitSubjects, 0) {
		if err := r.limit.Admit(); err != nil {
			r.W.Header().Set("Retry-After", "1")
			return err
		}
	}
	r.W, r.Body = &limitedResponse{r.W, r.limit}, limitedBody{r.limit.Reader(r.Body), r.Body}
	return handle(r)
}

// AwaitRateLimit counts one more request for the rate limits, and waits for its turn. It is for downloads of many objects.
func (r *Request) AwaitRateLimit() error { return r.limit.AwaitRequest() }

// Principal identifies the user behind the request, or else its long-term key. Limits on concurrency count by it, because
// users can make themselves new keys and STS sessions.
func (r *Request) Principal() string {
	subjects := r.signIn.checked.Load().GetLimitSubjects()
	for _, scope := range []string{identities.ScopeUser, identities.ScopeKey} {
		for _, subject := range subjects {
			if strings.HasPrefix(subject, scope+"/") {
				return subject
			}
		}
	}
	return r.Who.Key.ID
}

type limitedBody struct {
	io.Reader
	io.Closer
}

type limitedResponse struct {
	http.ResponseWriter
	limit *ratelimit.Request
}

// Write implements http.ResponseWriter.
func (w *limitedResponse) Write(p []byte) (sent int, err error) {
	for sent < len(p) && err == nil {
		var n int
		if n, err = w.limit.AwaitChunk(len(p) - sent); err == nil {
			n, err = w.ResponseWriter.Write(p[sent : sent+n])
			sent += n
		}
	}
	return sent, err
}

// Unwrap is for http.ResponseController.
func (w *limitedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
