package api

import (
	"context"
	"math"
	"net"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// notebook is a log that records proposed commands and applies none.
type notebook struct{ proposed []*record.Command }

func (n *notebook) Propose(_ context.Context, cmd *record.Command) (*record.Result, error) {
	n.proposed = append(n.proposed, cmd)
	return &record.Result{Body: &record.Result_Commit{Commit: &pb.CommitAnswer{}}}, nil
}

func (n *notebook) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return table.NewMemory().View(), nil
}

// serveNotebook starts a client port that proposes to a notebook, and returns the port's
// address.
func serveNotebook(t *testing.T) (*notebook, string) {
	t.Helper()
	log := &notebook{}
	return log, serveLog(t, log)
}

// serveLog starts a client port without TLS, and returns its address.
func serveLog(t *testing.T, log Log) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := rpc.NewServer(rpc.ServerConfig{})
	New(Config{Log: log, Group: func() Group { return Group{} }, Metrics: NewMetrics(prometheus.NewRegistry())}).Mount(s)
	done := make(chan error, 1)
	go func() { done <- s.Serve(ln) }()
	t.Cleanup(func() {
		_ = s.Shutdown(context.Background())
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return ln.Addr().String()
}

// postBody sends a body unchanged and returns the error that the answer reports.
func postBody(t *testing.T, c *rpc.Client, addr, path, mediaType string, body []byte) error {
	t.Helper()
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(fasthttp.MethodPost)
	req.Header.SetContentType(mediaType)
	req.SetBody(body)
	return c.Do(t.Context(), addr, path, req, resp)
}

// TestDoorJSON: a JSON body with a typical mistake is refused, and not carried out with
// another meaning.
func TestDoorJSON(t *testing.T) {
	log, addr := serveNotebook(t)
	c := rpc.NewClient(rpc.ClientConfig{})
	defer c.Close()
	const empty = `"bucket":"docs","name":"a"`
	for _, tc := range []struct{ name, path, body, says string }{
		{"a name that is not UTF-8", protocol.PathCommit, "{\"bucket\":\"docs\",\"name\":\"caf\xe9\"}", "UTF-8"},
		{"half a character", protocol.PathCommit, `{"bucket":"docs","name":"\ud800"}`, "unpaired UTF-16 surrogate"},
		{"a second document", protocol.PathCommit, `{` + empty + `}{"precondition":{"kind":"IF_ABSENT"}}`, "unexpected data"},
		{"a brace too many", protocol.PathCommit, `{` + empty + `}}`, "unexpected data"},
		{"a condition without kind", protocol.PathCommit, `{` + empty + `,"precondition":{"version":{"generation":1,"counter":"5"}}}`, "kind"},
		{"an empty condition", protocol.PathCommit, `{` + empty + `,"precondition":{}}`, "kind"},
		{"a condition on a delete", protocol.PathDelete, `{"bucket":"docs","items":[{"name":"a","precondition":{}}]}`, "kind"},
		{"a version that the kind ignores", protocol.PathCommit, `{` + empty + `,"precondition":{"kind":"IF_ABSENT","version":{"generation":1,"counter":"5"}}}`, "IF_VERSION"},
		{"a field that was mistyped", protocol.PathCommit, `{` + empty + `,"precondtion":{"kind":"IF_ABSENT"}}`, `"precondtion"`},
		{"a grace without end", protocol.PathWorkSet, `{"grace_ms":"18446744073709551615"}`, "292 years"},
		{"a level by number", protocol.PathNodeList, `{"level":7}`, "LEVEL_STALE"},
	} {
		err := postBody(t, c, addr, tc.path, protocol.TypeJSON, []byte(tc.body))
		if protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), tc.says) {
			t.Errorf("%s: %v, want %q", tc.name, err, tc.says)
		}
	}
	if len(log.proposed) > 0 {
		t.Errorf("proposed %v", log.proposed)
	}
	for _, good := range []string{`{` + empty + `}`, `{` + empty + `,"precondition":null}`, `{` + empty + `,"precondition":{"kind":"NONE"}}`, `{` + empty + `,"precondition":{"kind":"IF_ABSENT"}}`} {
		if err := postBody(t, c, addr, protocol.PathCommit, protocol.TypeJSON, []byte(good)); err != nil {
			t.Errorf("%s: %v", good, err)
		}
	}
}

// TestDoorProtobuf: the same mistakes are refused in protobuf.
func TestDoorProtobuf(t *testing.T) {
	log, addr := serveNotebook(t)
	c := rpc.NewClient(rpc.ClientConfig{})
	defer c.Close()
	forever := uint64(math.MaxUint64)
	version := &pb.Version{Generation: 1, Counter: 5}
	for _, tc := range []struct {
		name, path string
		req        rpc.Message
	}{
		{"a name that is not UTF-8", protocol.PathCommit, &pb.CommitRequest{Bucket: "docs", Name: "caf\xe9"}},
		{"a condition without kind", protocol.PathCommit, &pb.CommitRequest{Bucket: "docs", Name: "a", Precondition: &pb.Precondition{Version: version}}},
		{"an empty condition", protocol.PathCommit, &pb.CommitRequest{Bucket: "docs", Name: "a", Precondition: &pb.Precondition{}}},
		{"a condition on a delete", protocol.PathDelete, &pb.DeleteRequest{Bucket: "docs", Items: []*pb.DeleteItem{{Name: "a", Precondition: &pb.Precondition{}}}}},
		{"a condition on an undelete", protocol.PathUndelete, &pb.UndeleteRequest{Bucket: "docs", Name: "a", Precondition: &pb.Precondition{Version: version}}},
		{"a grace without end", protocol.PathWorkSet, &pb.WorkSetRequest{GraceMs: &forever}},
		{"a level", protocol.PathNodeList, &pb.NodeListRequest{Level: 7}},
		{"a kind of the audit", protocol.PathAudit, &pb.AuditRequest{Kinds: []pb.AuditKind{99}}},
	} {
		body, err := tc.req.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		if err := postBody(t, c, addr, tc.path, protocol.TypeProtobuf, body); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%s: %v, want invalid-argument", tc.name, err)
		}
	}
	if len(log.proposed) > 0 {
		t.Errorf("proposed %v", log.proposed)
	}
	// The SDK sends this to let an undelete replace an existing object.
	replace := &pb.UndeleteRequest{Bucket: "docs", Name: "a", Precondition: &pb.Precondition{}}
	body, err := replace.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	if err := postBody(t, c, addr, protocol.PathUndelete, protocol.TypeProtobuf, body); len(log.proposed) != 1 {
		t.Errorf("an undelete with an empty condition: %v", err)
	}
}

// TestActForKeyWithoutTLS: without TLS, anybody could name any key, so the log gets none.
func TestActForKeyWithoutTLS(t *testing.T) {
	log, addr := serveNotebook(t)
	c := rpc.NewClient(rpc.ClientConfig{})
	defer c.Close()
	call := &pb.Call{Session: securerandom.IDBytes(), Sequence: 1, LowestUnacked: 1, Opened: &pb.Version{Generation: 1, Counter: 1}, ForKey: access.MakeID([10]byte{1})}
	if err := c.Call(t.Context(), addr, protocol.PathCommit, &pb.CommitRequest{Call: call, Bucket: "docs", Name: "a"}, &pb.CommitAnswer{}); err != nil {
		t.Fatal(err)
	}
	if cmd := log.proposed[0]; cmd.ForKey != "" || cmd.GetCommit().Call.ForKey != "" {
		t.Errorf("proposed %v", cmd)
	}
}
