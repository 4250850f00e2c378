package blockserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"go.uber.org/goleak"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// timeout is how long a test waits for a state before it fails.
const timeout = time.Minute

// TestMain fails if a test leaves goroutines behind. It ignores some of fasthttp that
// cannot be stopped: one updates the Date header, and others sleep for up to ten seconds
// after their server or client was closed.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*HostClient).connsCleaner"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

// registrar is a metaserver that only responds to the requests of a blockserver. A test can
// choose the responses.
type registrar struct {
	addr    string
	cluster protocol.ID

	mu    sync.Mutex
	asked []*pb.RegisterRequest
	// prepares counts the requests for the current version.
	prepares int
	reports  []*pb.ReportRequest
	response func(q *pb.RegisterRequest) (*pb.RegisterAnswer, error)
	// keys are those that it gives to nodes; nil: it has none.
	keys *pb.NodeKeysAnswer
	// lastMark is the mark of the revoked certificates in the last request for keys.
	lastMark atomic.Uint64
	// behind is how often it still says that a node has not caught up.
	behind atomic.Int64
	// level is the feature level that it reports.
	level atomic.Uint32
	// status is its response about the cluster; nil: it does not lead.
	status *pb.ClusterStatus
	// confirms responds to ConfirmRequests; nil: it confirms every request.
	confirms atomic.Pointer[func(*pb.ConfirmRequest) (*pb.ConfirmAnswer, error)]
	// descriptors responds to the requests of stand-ins; nil: the cluster has no erasure codes.
	descriptors func(*pb.RecipeRequest) (*pb.RecipeAnswer, error)
}

// latest is the counter of the highest version that the registrar has given out.
const latest = 1 << 40

// newRegistrar starts a registrar, which runs until the test ends. It registers every node
// as number 7.
func newRegistrar(t testing.TB) *registrar { return newTLSRegistrar(t, nil) }

// newTLSRegistrar is newRegistrar with a certificate.
func newTLSRegistrar(t testing.TB, certificate *trust.Source) *registrar {
	return startRegistrar(t, certificate, nil)
}

// startRegistrar takes the generation for the headers of its responses, or nil.
func startRegistrar(t testing.TB, certificate *trust.Source, generation func() uint32) *registrar {
	t.Helper()
	r := &registrar{cluster: protocol.ID{1, 2, 3}, status: &pb.ClusterStatus{}}
	r.response = r.admit
	server := rpc.NewServer(rpc.ServerConfig{Name: "registrar", Cluster: func() protocol.ID { return r.cluster }, Generation: generation, Trust: certificate, Roles: trust.Table{
		protocol.PathNodeConfirm: trust.Block, protocol.PathNodeCaughtUp: trust.Block,
		protocol.PathNodeRegister: trust.Block, protocol.PathNodeKeys: trust.Block, protocol.PathRecipe: trust.Block, protocol.PathPrepare: trust.Anybody, protocol.PathReport: trust.Anybody, protocol.PathClusterStatus: trust.Anybody,
	}})
	rpc.Handle(server, protocol.PathNodeRegister, r.register)
	rpc.Handle(server, protocol.PathNodeConfirm, func(_ context.Context, q *pb.ConfirmRequest) (*pb.ConfirmAnswer, error) {
		if confirm := r.confirms.Load(); confirm != nil {
			return (*confirm)(q)
		}
		return r.confirmAny(q), nil
	})
	rpc.Handle(server, protocol.PathNodeCaughtUp, func(context.Context, *pb.NodeStopRequest) (*pb.NodeStopAnswer, error) {
		return &pb.NodeStopAnswer{MayStop: r.behind.Add(-1) < 0}, nil
	})
	rpc.Handle(server, protocol.PathRecipe, func(_ context.Context, q *pb.RecipeRequest) (*pb.RecipeAnswer, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.descriptors == nil {
			return &pb.RecipeAnswer{}, nil
		}
		return r.descriptors(q)
	})
	rpc.Handle(server, protocol.PathNodeKeys, func(_ context.Context, q *pb.NodeKeysRequest) (*pb.NodeKeysAnswer, error) {
		r.lastMark.Store(q.GetRevokedMark())
		r.mu.Lock()
		defer r.mu.Unlock()
		return cmp.Or(r.keys, &pb.NodeKeysAnswer{}), nil
	})
	rpc.Handle(server, protocol.PathPrepare, func(context.Context, *pb.PrepareRequest) (*pb.PrepareAnswer, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.prepares++
		return &pb.PrepareAnswer{Version: &pb.Version{Generation: 1, Counter: latest}}, nil
	})
	rpc.Handle(server, protocol.PathReport, func(_ context.Context, q *pb.ReportRequest) (*pb.ReportAnswer, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.reports = append(r.reports, q)
		return &pb.ReportAnswer{}, nil
	})
	rpc.Handle(server, protocol.PathClusterStatus, func(context.Context, *pb.ClusterStatusRequest) (*pb.ClusterStatus, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.status == nil {
			return nil, protocol.Errorf(protocol.NotLeader, "this server does not lead")
		}
		return r.status, nil
	})
	ln := listen(t)
	r.addr = ln.Addr().String()
	done := make(chan error, 1)
	go func() { done <- server.Serve(ln) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		if err := errors.Join(server.Shutdown(ctx), <-done); err != nil {
			t.Error(err)
		}
	})
	return r
}

func (r *registrar) register(_ context.Context, q *pb.RegisterRequest) (*pb.RegisterAnswer, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked = append(r.asked, q)
	return r.response(q)
}

func (r *registrar) admit(q *pb.RegisterRequest) (*pb.RegisterAnswer, error) {
	a := &pb.RegisterAnswer{Node: 7, Incarnation: 3, Cluster: r.cluster[:], Version: &pb.Version{Generation: max(1, q.GetHighestSeen().GetGeneration()), Counter: 50}}
	a.HasCodes = r.descriptors != nil
	a.FeatureLevel = r.level.Load()
	for i := range q.GetDisks() {
		a.DiskNumbers = append(a.DiskNumbers, uint32(i))
	}
	return a, nil
}

// confirmAny confirms every request. All nodes have the same number here, so sendOrders names the node by using its start
// as the id. A request without an id is taken to be of the node that has registered last.
func (r *registrar) confirmAny(q *pb.ConfirmRequest) *pb.ConfirmAnswer {
	start := q.GetId()
	if asked := r.registerRequests(); len(start) == 0 && len(asked) > 0 {
		start = asked[len(asked)-1].GetStart()
	}
	return &pb.ConfirmAnswer{Sent: true, Start: start, Version: &pb.Version{Generation: math.MaxUint32}, FeatureLevel: r.level.Load()}
}

// leadWith makes it the leader, which responds with this status of the cluster.
func (r *registrar) leadWith(s *pb.ClusterStatus) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status = s
}

// setResponse replaces the function that responds to Register requests.
func (r *registrar) setResponse(fn func(q *pb.RegisterRequest) (*pb.RegisterAnswer, error)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.response = fn
}

func (r *registrar) registerRequests() []*pb.RegisterRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]*pb.RegisterRequest(nil), r.asked...)
}

func (r *registrar) reportRequests() []*pb.ReportRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]*pb.ReportRequest(nil), r.reports...)
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return ln
}

// node is a blockserver under test, with an HTTP client for it.
type node struct {
	*Server
	t    testing.TB
	http *http.Client
}

// configFor returns the settings of a node with one disk, which registers with these
// metaservers.
func configFor(t testing.TB, metaservers ...string) Config {
	return Config{
		Listen: "127.0.0.1:0", Metaservers: metaservers, Zone: "z1",
		Data: []store.Dir{{Path: t.TempDir()}}, Logger: slog.New(slog.DiscardHandler),
		confirmEvery: time.Hour, // A registrar cannot tell which of its nodes asks.
	}
}

// startNode starts a node, which runs until the test ends. It may not be registered yet.
func startNode(t testing.TB, cfg Config) *node {
	t.Helper()
	s, err := Start(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	n := &node{Server: s, t: t, http: &http.Client{Transport: &http.Transport{DisableCompression: true}}}
	t.Cleanup(n.stop)
	return n
}

func (n *node) stop() {
	n.http.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := n.Close(ctx); err != nil {
		n.t.Error(err)
	}
}

// startReady starts a node and waits until it is registered.
func startReady(t testing.TB, change ...func(*Config)) *node {
	t.Helper()
	cfg := configFor(t, newRegistrar(t).addr)
	for _, fn := range change {
		fn(&cfg)
	}
	n := startNode(t, cfg)
	n.waitReady()
	return n
}

func (n *node) waitReady() {
	n.t.Helper()
	select {
	case <-n.Ready():
	case <-time.After(timeout):
		n.t.Fatal("not registered in time")
	}
}

// response is an HTTP response with its whole body.
type response struct {
	*http.Response
	body []byte
}

// problem has the fields of a problem+json body that the tests use.
type problem struct {
	Kind, Detail string
}

func (a response) kind() string {
	var p problem
	if json.Unmarshal(a.body, &p) != nil {
		return ""
	}
	return p.Kind
}

// do sends one request. headers are names and values in turns.
func (n *node) do(method, path string, body []byte, headers ...string) response {
	n.t.Helper()
	req, err := http.NewRequest(method, "http://"+n.Addr()+path, bytes.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := n.http.Do(req)
	if err != nil {
		n.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	got, err := io.ReadAll(resp.Body)
	if err != nil {
		n.t.Fatal(err)
	}
	return response{resp, got}
}

// mustPut stores plain bytes and returns the path of the block.
func (n *node) mustPut(plain []byte) string {
	n.t.Helper()
	path := pathOf(plain)
	if a := n.do(http.MethodPut, path, plain); a.StatusCode != http.StatusCreated {
		n.t.Fatalf("PUT: %d %s", a.StatusCode, a.body)
	}
	return path
}

// wantKind checks that a is an error of this kind.
func (n *node) wantKind(a response, kind protocol.Kind) {
	n.t.Helper()
	long := kind == protocol.TooLarge && (a.StatusCode == http.StatusRequestURITooLong || a.StatusCode == http.StatusRequestHeaderFieldsTooLarge)
	if a.StatusCode != kind.HTTPStatus() && !long || a.kind() != kind.String() {
		n.t.Errorf("answered %d %s, not %d %s", a.StatusCode, a.body, kind.HTTPStatus(), kind)
	}
	if ct := a.Header.Get("Content-Type"); ct != protocol.TypeProblem {
		n.t.Errorf("a problem came as %q", ct)
	}
}

// wantEmpty checks that no block is stored and no memory is in use.
func (n *node) wantEmpty() {
	n.t.Helper()
	items, _, _, err := n.store.List(context.Background(), protocol.Hash{}, 10)
	if err != nil || len(items) != 0 {
		n.t.Errorf("stored: %v, %v", items, err)
	}
	n.wantNoLease()
}

func (n *node) wantNoLease() {
	n.t.Helper()
	if !wait.For(func() bool { return n.memory.bytes.Used() == 0 }) {
		n.t.Errorf("%d bytes are still charged", n.memory.bytes.Used())
	}
}

func pathOf(plain []byte) string { return protocol.PathBlocks + "/" + protocol.HashOf(plain).String() }

// randomBytes returns n bytes that cannot be compressed, always the same for one seed.
func randomBytes(seed uint64, n int) []byte {
	var key [32]byte
	key[0], key[1] = byte(seed), byte(seed>>8)
	out := make([]byte, n)
	_, _ = rand.NewChaCha8(key).Read(out)
	return out
}

func compress(t testing.TB, plain []byte) []byte {
	t.Helper()
	w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = w.Close() }()
	return w.EncodeAll(plain, nil)
}

func decompress(t testing.TB, stored []byte) []byte {
	t.Helper()
	r, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	plain, err := r.DecodeAll(stored, nil)
	if err != nil {
		t.Fatal(err)
	}
	return plain
}
