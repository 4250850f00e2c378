package web

import (
	"context"
	"errors"
	"net/http"

	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/protocol"
)

// problem is an error as the console presents it to the user.
type problem struct {
	Error string `json:"error"`
	// Next suggests a remedy.
	Next      string `json:"next,omitempty"`
	RequestID string `json:"request_id,omitempty"`
}

// explainError returns the status and the title for err, and its text.
func explainError(err error) (status int, title string, p problem) {
	e := protocol.AsError(err)
	p = problem{Error: Sentence(e.Detail), RequestID: e.RequestID}
	kind := e.Kind
	if errors.Is(err, context.DeadlineExceeded) && kind != protocol.UnknownOutcome {
		kind = protocol.Unavailable
	}
	status, title = kind.HTTPStatus(), "That did not work"
	switch kind {
	case protocol.NotFound, protocol.NoSuchBucket:
		title = "Not found"
	case protocol.Unauthorized:
		status, title = http.StatusForbidden, "Not allowed"
	case protocol.Unavailable, protocol.NotLeader:
		status, title, p.Next = http.StatusServiceUnavailable, "The cluster does not respond", "Try again. If it persists, `ashlar doctor` names the servers to start."
	case protocol.UnknownOutcome:
		p.Next = "The change may still take effect. Check before you repeat it."
	}
	if movemark.IsRefusal(err) {
		title = "The bucket is still moving in"
	}
	if o, found := errors.AsType[*protocol.Obstacle](err); found && p.Next == "" {
		p.Next = Sentence(o.Next)
	}
	if p.Error == "" {
		p.Error = Sentence(kind.String())
	}
	return status, title, p
}

// DescribeError returns a sentence about an error that leaves only a part of a page unknown.
func DescribeError(err error) string {
	_, _, p := explainError(err)
	return p.Error
}

func (r *Request) showError(err error) {
	status, title, p := explainError(err)
	if status == http.StatusInternalServerError && r.Context().Err() == nil {
		r.server.cfg.Logger.Warn("a page of the console has failed", "route", r.Pattern, "err", err)
	}
	// Remove any headers that the handler set for a download before it failed.
	for _, name := range []string{"Content-Disposition", "Content-Length", "Content-Range", "Content-Encoding", "Etag", "Last-Modified"} {
		r.W.Header().Del(name)
	}
	setDefenses(r.W.Header())
	// If these writes fail, the browser has disconnected.
	if r.wantsPage() {
		_ = r.render(status, r.server.own["error.html"], Page{Title: title, Data: p})
	} else {
		_ = r.writeJSON(status, p)
	}
}
