package web

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

// maxReportedText bounds the names in the report of a transfer, in bytes.
const maxReportedText = 2 << 10

// transfer counts the bytes of a request. If it is an upload or a download, they are reported like those of an S3 request.
type transfer struct {
	served s3.Served
	// addLoad and endLoad come from Config.TrackLoad, and may be nil.
	addLoad func(received, sent int)
	endLoad func(s3.Served)
}

func (t *transfer) add(received, sent int) {
	t.served.Received += int64(received)
	t.served.Sent += int64(sent)
	if t.addLoad != nil {
		t.addLoad(received, sent)
	}
}

func (s *Server) beginTransfer(r *Request, operation string) {
	if operation == "" {
		return
	}
	if s.cfg.TrackLoad != nil && r.signIn.ownsClient && r.signIn.holder.Load() == nil {
		_ = s.newDelegate(r).RenewTicket(r.Context()) // after a failure, the report names only the key
	}
	clip := func(text string) string { return text[:min(len(text), maxReportedText)] }
	t, key, bucket, query := r.out.transfer, r.signIn.holder.Load(), clip(r.PathValue("bucket")), r.URL.Query()
	t.served = s3.Served{
		At: time.Now(), Operation: operation, Method: r.Method, Remote: s.clientAddress(r.Request).String(),
		Bucket: bucket, Path: "/" + bucket + "/" + clip(cmp.Or(query.Get("name"), query.Get("prefix"))),
		KeyID: r.Who.Key.ID, Parent: key.GetParent(), Session: key.GetSession(), Owner: key.GetOwner(),
	}
	if s.cfg.TrackLoad != nil {
		t.addLoad, t.endLoad = s.cfg.TrackLoad(t.served)
	}
}

// endTransfer reports a transfer, if one has begun. connection is done if the browser has left, and err is the handler's result.
func (s *Server) endTransfer(connection context.Context, out *response, err error) {
	served := out.transfer.served
	if served.Operation == "" {
		return
	}
	served.Took, served.Status = time.Since(served.At), cmp.Or(out.status, http.StatusOK)
	if served.Status == http.StatusTooManyRequests {
		served.Code = "SlowDown"
	} else if err != nil {
		served.Code = protocol.KindOf(err).String()
	}
	// http.ServeContent reports no errors, so only the length shows that it has failed.
	promised, _ := strconv.ParseInt(out.Header().Get("Content-Length"), 10, 64)
	isShort := served.Method != http.MethodHead && served.Sent < promised
	switch {
	case err == nil && !isShort:
	case out.err != nil || connection.Err() != nil:
		served.Cut = s3.CutByClient
	case served.Status < http.StatusBadRequest:
		served.Cut = s3.CutByFault
	}
	for _, report := range []func(s3.Served){out.transfer.endLoad, s.cfg.Served} {
		if report != nil {
			report(served)
		}
	}
}
