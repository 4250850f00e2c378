package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/logging/load"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// leastTracedPhase is the time below which a trace line omits a phase.
const leastTracedPhase = 10 * time.Microsecond

// ReportLoad makes the gateway's requests appear in `ashlar top` and `ashlar trace`, where the gateway has this name. It
// returns when ctx is done. The gateway needs the grant gateway, or an operator's rights.
func (g *Gateway) ReportLoad(ctx context.Context, name string) {
	recorder := load.NewRecorder(name)
	g.recorder.Store(recorder)
	defer g.recorder.CompareAndSwap(recorder, nil)
	recorder.Report(ctx, func(ctx context.Context, report *pb.LoadReportRequest) (*pb.LoadReportAnswer, error) {
		resp := &pb.LoadReportAnswer{}
		return resp, g.client.Ask(ctx, protocol.PathLoadReport, report, resp)
	}, g.cfg.Logger)
}

// TrackLoad adds to the reports of ReportLoad a request that another handler has authenticated, and begins to serve.
// That handler calls add with the bytes as it transfers them, and end once. A nil Gateway counts nothing.
func (g *Gateway) TrackLoad(begun Served) (add func(received, sent int), end func(Served)) {
	var recorder *load.Recorder
	if g != nil {
		recorder = g.recorder.Load()
	}
	if recorder == nil {
		return func(int, int) {}, func(Served) {}
	}
	var q load.Request
	labels := load.Labels{
		Key: cmp.Or(begun.KeyID, "(operator)"), Parent: begun.Parent, Owner: cmp.Or(begun.Owner, protocol.DefaultOwner),
		Address: parseAddress(begun.Remote), Operation: begun.Operation,
		Bucket: begun.Bucket, Name: strings.TrimPrefix(begun.Path, "/"+begun.Bucket+"/"),
	}
	recorder.Begin(&q, &labels)
	add = func(received, sent int) {
		q.Received.Add(uint64(received))
		q.Sent.Add(uint64(sent))
	}
	return add, func(s Served) {
		recorder.End(&q, &labels, &load.Result{Took: s.Took, Status: s.Status, Code: s.Code, IsCutByFault: s.Cut == CutByFault}, s.traceLine)
	}
}

func (s *Served) traceLine() *pb.TraceLine {
	return &pb.TraceLine{
		UnixUs: s.At.UnixMicro(), Request: s.ID, Session: s.Session, Method: s.Method, Cut: string(s.Cut),
		ReceivedBytes: uint64(s.Received), SentBytes: uint64(s.Sent),
	}
}

func (q *request) loadLabels() load.Labels {
	l := load.Labels{IsAnonymous: q.anonymous || q.visit != nil, Address: q.address(), Operation: q.operation.name, Bucket: q.bucket, Name: q.name}
	if q.verified {
		l.Key, l.Parent, l.Owner = q.keyID, q.actor.parent, q.caller()
	} else {
		l.ClaimedKey = q.keyID
	}
	if q.visit != nil {
		l.Name = strings.TrimPrefix(q.http.URL.Path, "/")
	} else if l.Bucket == "" && q.service == "" && !q.respondsInJSON { // It may have been refused before routing.
		l.Bucket, l.Name = q.gateway.splitPath(q.http)
	}
	return l
}

// beginLoad counts the request as running. Its client and its operation must be known.
func (q *request) beginLoad() {
	if q.recorder != nil {
		labels := q.loadLabels()
		q.recorder.Begin(&q.response.load, &labels)
	}
}

// endLoad counts the finished request. err is how it has ended.
func (q *request) endLoad(s *Served, err error) {
	if q.recorder == nil || s.Operation == healthOperation {
		return
	}
	labels := q.loadLabels()
	result := load.Result{
		Took: s.Took, Status: cmp.Or(s.Status, http.StatusOK), Code: s.Code,
		IsCutByFault: s.Cut == CutByFault, IsDelayed: q.trace.Spent(trace.RateLimit) > 0, IsStream: q.streams,
	}
	if q.keptAlive && err != nil { // The client got the error in the body of a response with status 200.
		result.Status = statusOf(asS3(err))
	}
	q.recorder.End(&q.response.load, &labels, &result, func() *pb.TraceLine {
		line := s.traceLine()
		if line.Reason = traceReason(err); q.visit != nil && s.Status == http.StatusNotFound {
			line.Reason = traceReason(q.visit.refusal)
		}
		q.trace.Breakdown(s.Took, leastTracedPhase, func(phase string, spent time.Duration) {
			line.Phases = append(line.Phases, &pb.TracePhase{Name: phase, TookUs: uint64(spent.Microseconds())})
		})
		return line
	})
}

// traceReason returns the message of err if its code is one whose messages quote no header, parameter or body. Other
// messages may contain a secret that the client has sent in the wrong place.
func traceReason(err error) string {
	if err == nil {
		return ""
	}
	e := asS3(err)
	switch e.Code {
	case "AccessDenied", "SlowDown", "QuotaExceeded", "RequestTimeTooSkewed", "RequestTimeout",
		"InsufficientStorage", "InternalError", "ServiceUnavailable":
	default:
		return ""
	}
	if forwarded, is := errors.AsType[*queryRefusal](err); is {
		var body struct {
			Message string `xml:"Error>Message"`
		}
		if json.Unmarshal(forwarded.ans.GetBody(), &body) == nil || xml.Unmarshal(forwarded.ans.GetBody(), &body) == nil {
			return body.Message
		}
	}
	return e.Message
}
