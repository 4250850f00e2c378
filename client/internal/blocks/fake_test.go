package blocks

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/valyala/fasthttp"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client/internal/meta"
	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

func TestMain(m *testing.M) {
	// fasthttp's first response starts a clock that never ends, so it must not start in a bubble.
	new(fasthttp.ResponseHeader).Header()
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"))
}

// world is a fleet with fake blockservers and a fake metaserver. It runs in a bubble of
// testing/synctest, so a busy machine lets no timeout, penalty or hedge delay pass.
type world struct {
	t     *testing.T
	fleet *Fleet
	codec *Codec
	nodes []*node
	link  *link

	mu       sync.Mutex
	reports  map[string]int
	told     []*pb.ClaimsRequest
	prepared []int
	// preparedWithProof says whether the last prepare request came in the name of an S3 request.
	preparedWithProof bool
	// wants are the prepare responses by bucket; failing makes prepare fail.
	wants   map[string]*pb.PrepareAnswer
	failing bool
	live    map[protocol.Hash]bool
	layout  *pb.Layout
	layouts int
	// leaderless makes every request fail.
	leaderless bool
	// prepare waits for hold if it is set.
	hold chan struct{}
}

// node is a blockserver that responds with the test's functions.
type node struct {
	id   protocol.NodeID
	addr string
	port *port

	mu sync.Mutex
	// get responds to a GET, put an upload; nil responds correctly.
	get  func(ctx *fasthttp.RequestCtx) error
	put  func(ctx *fasthttp.RequestCtx) error
	hits int
	kept map[string][]byte
}

func (n *node) setGet(get func(*fasthttp.RequestCtx) error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.get = get
}

func (n *node) setPut(put func(*fasthttp.RequestCtx) error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.put = put
}

func (n *node) countRequests() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hits
}

func newWorld(t *testing.T, count int) *world {
	t.Helper()
	codec, err := NewCodec()
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, codec: codec, link: &link{}, reports: map[string]int{}, live: map[protocol.Hash]bool{}}
	// fasthttp checks only every ten seconds whether its server has stopped.
	t.Cleanup(func() { time.Sleep(time.Minute) })
	w.layout = &pb.Layout{LayoutVersion: 1, Redundancy: uint32(min(count, 3)), Quorum: 2, Width: uint32(min(count, 3)), Version: &pb.Version{Generation: 1, Counter: 9}}
	for i := range count {
		w.nodes = append(w.nodes, w.startNode(protocol.NodeID(i+1)))
		w.layout.Nodes = append(w.layout.Nodes, &pb.BlockNode{Node: uint32(i + 1), Address: w.nodes[i].addr, State: pb.NodeState_NODE_STATE_UP})
	}
	for range protocol.Partitions {
		for i := range w.layout.Width {
			w.layout.Table = append(w.layout.Table, i+1)
		}
	}
	transport := rpc.NewClient(rpc.ClientConfig{MaxAnswer: 4 * protocol.MaxBlockSize, WrapConn: w.connect})
	group, err := meta.NewGroup(meta.Config{Caller: w, Endpoints: []string{"meta"}, Pause: func(context.Context, time.Duration) {}})
	if err != nil {
		t.Fatal(err)
	}
	w.fleet = NewFleet(Config{Doer: transport, Meta: group, Codec: codec, Buffers: &Buffers{}, DiskBytes: 32 << 20})
	w.fleet.SetStragglerBytes(1 << 20)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		w.fleet.Close(ctx)
		transport.Close()
	})
	return w
}

// setPass changes the pass in the next layouts.
func (w *world) setPass(pass string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.layout = proto.CloneOf(w.layout)
	w.layout.Pass = []byte(pass)
}

// connect replaces a connection to a node by one in memory.
func (w *world) connect(c net.Conn) net.Conn {
	at := slices.IndexFunc(w.nodes, func(n *node) bool { return n.addr == c.RemoteAddr().String() })
	return w.nodes[at].port.replace(c)
}

func (w *world) startNode(id protocol.NodeID) *node {
	w.t.Helper()
	ln := newPort(w.t)
	n := &node{id: id, addr: ln.Addr().String(), port: ln, kept: map[string][]byte{}}
	s := rpc.NewServer(rpc.ServerConfig{Name: "fake", MaxBody: protocol.MaxStoredSize})
	s.HandleRaw(protocol.PathBlocks+"/", func(ctx *fasthttp.RequestCtx) error {
		n.mu.Lock()
		n.hits++
		get, put := n.get, n.put
		n.mu.Unlock()
		switch {
		case !ctx.IsPut():
			return get(ctx)
		case put != nil:
			return put(ctx)
		}
		return n.storeAndAck(ctx)
	})
	s.HandleRaw("/healthz", func(*fasthttp.RequestCtx) error { return nil })
	served := make(chan error, 1)
	go func() { served <- s.Serve(narrow{ln, w.link}) }()
	w.t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = s.Shutdown(ctx)
		<-served
	})
	return n
}

// newAck returns a correct acknowledgement for the request in ctx.
func (n *node) newAck(ctx *fasthttp.RequestCtx) *pb.Ack {
	h, err := protocol.ParseHash(strings.TrimPrefix(string(ctx.Request.Header.RequestURI()), protocol.PathBlocks+"/"))
	if err != nil {
		return nil
	}
	v, err := protocol.ParseVersion(string(ctx.Request.Header.Peek(protocol.HeaderVersion)))
	if err != nil {
		return nil
	}
	size, _ := strconv.Atoi(string(ctx.Request.Header.Peek(protocol.HeaderPlainSize)))
	return &pb.Ack{Hash: h[:], Node: uint32(n.id), Incarnation: 1, Ack: 1, Version: &pb.Version{Generation: v.Generation, Counter: v.Counter}, PlainSize: uint32(size), StoredSize: uint32(len(ctx.PostBody()))}
}

func (n *node) storeAndAck(ctx *fasthttp.RequestCtx) error {
	a := n.newAck(ctx)
	if a == nil {
		return protocol.Errorf(protocol.InvalidArgument, "not a store")
	}
	n.mu.Lock()
	n.kept[string(a.GetHash())] = append([]byte(nil), ctx.PostBody()...)
	n.mu.Unlock()
	return rpc.Reply(ctx, 201, a)
}

// respondWith responds with body, marked as zstd if asked.
func respondWith(body []byte, zstd bool) func(*fasthttp.RequestCtx) error {
	return func(ctx *fasthttp.RequestCtx) error {
		if zstd {
			ctx.Response.Header.Set(fasthttp.HeaderContentEncoding, "zstd")
		}
		ctx.Response.SetBody(body)
		return nil
	}
}

func responseError(k protocol.Kind) func(*fasthttp.RequestCtx) error {
	return func(*fasthttp.RequestCtx) error { return protocol.Errorf(k, "says the fake") }
}

// Call plays the metaserver.
func (w *world) Call(ctx context.Context, _, path string, req, ans rpc.Message) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.leaderless {
		return protocol.Errorf(protocol.NotLeader, "says the fake")
	}
	switch path {
	case protocol.PathLayout:
		w.layouts++
		body, _ := w.layout.MarshalVT()
		return ans.UnmarshalVT(body)
	case protocol.PathPrepare:
		hashes := req.(*pb.PrepareRequest).GetHashes()
		w.preparedWithProof = readproof.Of(ctx) != nil
		w.prepared = append(w.prepared, len(hashes)/protocol.HashSize)
		if w.hold != nil {
			w.mu.Unlock()
			<-w.hold
			w.mu.Lock()
		}
		if w.failing {
			return protocol.Errorf(protocol.InvalidArgument, "says the fake")
		}
		if wants := w.wants[req.(*pb.PrepareRequest).GetBucket()]; wants != nil {
			body, _ := wants.MarshalVT()
			if err := ans.UnmarshalVT(body); err != nil {
				return err
			}
		}
		for ; len(hashes) > 0; hashes = hashes[protocol.HashSize:] {
			a := ans.(*pb.PrepareAnswer)
			a.Live = append(a.Live, w.live[protocol.Hash(hashes)])
		}
	case protocol.PathReport:
		q := req.(*pb.ReportRequest)
		w.reports[fmt.Sprintf("%d %v", q.GetNode(), protocol.Kind(q.GetCause()))]++
	case protocol.PathClaims:
		q := req.(*pb.ClaimsRequest)
		if n := len(q.GetBlocks().GetPlainSizes()); n > protocol.MaxBlocksPerPage {
			return protocol.Errorf(protocol.InvalidArgument, "%d blocks", n)
		}
		w.told = append(w.told, q)
	}
	return nil
}

// layoutRequests counts the requests for a layout.
func (w *world) layoutRequests() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.layouts
}

func (w *world) copyReports() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := map[string]int{}
	maps.Copy(out, w.reports)
	return out
}
