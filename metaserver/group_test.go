package metaserver_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/valyala/fasthttp"
	"go.uber.org/goleak"

	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// TestMain fails if goroutines outlive their server. It ignores two of fasthttp, which end
// later or never.
func TestMain(m *testing.M) {
	// These tests mostly wait for elections and disks, so more of them may run at the same
	// time than there are processors. A -parallel flag is parsed later and has priority.
	if err := flag.Set("test.parallel", "6"); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

// generous is how long a test waits for a state on a busy machine.
const generous = 2 * time.Minute

// group is a group of metaservers in this process.
type group struct {
	t       testing.TB
	dir     string
	configs []metaserver.Config
	servers []*metaserver.Server
	client  *rpc.Client
	base    context.Context
}

// inOneProcess is shared by all servers, so that one that a test starts by itself takes part in
// the elections of its group.
var inOneProcess = replica.InOneProcess()

func quickReplicaConfig() replica.Config { return inOneProcess }

var hosts atomic.Uint32

// ownHost returns a loopback address that no other test uses. So no other test can take a
// port while its server is down.
func ownHost() string {
	if runtime.GOOS != "linux" {
		return "127.0.0.1"
	}
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 1+pid>>8%200, pid%256, 1+hosts.Add(1)%250)
}

// startGroup is startGroupInEveryTier, but skips the test in the quick tier.
func startGroup(t testing.TB, n int, change func(*metaserver.Config)) *group {
	t.Helper()
	tier.Need(t, tier.CI)
	return startGroupInEveryTier(t, n, change)
}

// startGroupInEveryTier starts n metaservers. One bootstraps a cluster, and the others join it at the
// same time.
func startGroupInEveryTier(t testing.TB, n int, change func(*metaserver.Config)) *group {
	t.Helper()
	g := &group{t: t, dir: t.TempDir(), base: context.Background(), client: rpc.NewClient(rpc.ClientConfig{MaxConnsPerHost: 256, Timeout: generous})}
	host := ownHost()
	for i := range n {
		cfg := metaserver.Config{
			Dir:          filepath.Join(g.dir, fmt.Sprint("meta", i)),
			ClientListen: host + ":0", RaftListen: host + ":0", AdminListen: host + ":0",
			Bootstrap: i == 0,
			Logger:    servers.Logger(t).With("server", i),
			Timing:    dispatch.Timing{PingEvery: 50 * time.Millisecond, UnreferenceTick: 100 * time.Millisecond},
			Replica:   quickReplicaConfig(),
		}
		if i > 0 {
			cfg.Join = []string{g.servers[0].AdminAddr()}
		}
		if change != nil {
			change(&cfg)
		}
		g.configs = append(g.configs, cfg)
		g.start(i)
	}
	t.Cleanup(g.close)
	g.waitReady()
	return g
}

// start starts server i. After the first time, it uses the same ports again.
func (g *group) start(i int) {
	g.t.Helper()
	s, err := metaserver.Start(g.context(), g.configs[i])
	if err != nil {
		g.t.Fatalf("start server %d: %v", i, err)
	}
	if i == len(g.servers) {
		g.servers = append(g.servers, nil)
	}
	g.servers[i] = s
	c := &g.configs[i]
	c.ClientListen, c.RaftListen, c.AdminListen = s.ClientAddr(), s.RaftAddr(), s.AdminAddr()
	c.Bootstrap, c.Join = false, nil
}

func (g *group) context() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), generous)
	g.t.Cleanup(cancel)
	return ctx
}

func (g *group) waitReady() {
	g.t.Helper()
	for i, s := range g.servers {
		select {
		case <-s.Ready():
		case <-time.After(generous):
			g.t.Fatalf("server %d is not ready; its status is %+v", i, s.Status())
		}
	}
}

// stop closes server i.
func (g *group) stop(i int) {
	g.t.Helper()
	if g.servers[i] == nil {
		return
	}
	if err := g.servers[i].Close(g.context()); err != nil {
		g.t.Errorf("close server %d: %v", i, err)
	}
	g.servers[i] = nil
}

func (g *group) close() {
	for i := range g.servers {
		g.stop(i)
	}
	g.client.Close()
}

// leader waits until a server leads, and returns it.
func (g *group) leader() *metaserver.Server {
	g.t.Helper()
	var found *metaserver.Server
	wait.Until(g.t, "a leader", func() bool {
		for _, s := range g.servers {
			if s != nil && s.IsLeader() {
				found = s
				return true
			}
		}
		return false
	})
	return found
}

// followers returns the running servers that do not lead.
func (g *group) followers() (out []*metaserver.Server) {
	leader := g.leader()
	for _, s := range g.servers {
		if s != nil && s != leader {
			out = append(out, s)
		}
	}
	return out
}

// awaitApplied waits until every running server has applied what the leader has applied by now. An
// answer needs only a majority, so one follower may lag behind.
func (g *group) awaitApplied() {
	g.t.Helper()
	last := g.leader().Status().AppliedIndex
	for i, s := range g.servers {
		wait.Until(g.t, fmt.Sprint("server ", i, " has caught up"), func() bool { return s == nil || s.Status().AppliedIndex >= last })
	}
}

// isTemporary reports whether a client repeats its request after this error.
func isTemporary(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.NotLeader, protocol.Unavailable, protocol.Busy, protocol.UnknownOutcome:
		return true
	}
	return false
}

// callLeader sends a request to the leader. It repeats the request while the leader
// changes.
func (g *group) callLeader(path string, req, ans rpc.Message) (err error) {
	g.t.Helper()
	wait.Until(g.t, path+" is answered", func() bool {
		err = g.client.Call(g.context(), g.leader().ClientAddr(), path, req, ans)
		return !isTemporary(err)
	})
	return err
}

// mustCall does the same as callLeader and fails the test if there is an error.
func (g *group) mustCall(path string, req, ans rpc.Message) {
	g.t.Helper()
	if err := g.callLeader(path, req, ans); err != nil {
		g.t.Fatalf("%s: %v", path, err)
	}
}

// wantError checks that the request fails with an error of this kind.
func (g *group) wantError(kind protocol.Kind, path string, req, ans rpc.Message) {
	g.t.Helper()
	if err := g.callLeader(path, req, ans); protocol.KindOf(err) != kind {
		g.t.Errorf("%s answers %v, want %v", path, err, kind)
	}
}

// expectRefusal checks that the leader answers Unavailable and names this reason. During an
// election the answer is Unavailable for another reason, so it asks again.
func (g *group) expectRefusal(path string, req rpc.Message, reason string) {
	g.t.Helper()
	wait.Until(g.t, path+" is refused: "+reason, func() bool {
		err := g.client.Call(g.context(), g.leader().ClientAddr(), path, req, &pb.CommitAnswer{})
		if err == nil {
			g.t.Fatalf("%s is not refused: %s", path, reason)
		}
		return protocol.KindOf(err) == protocol.Unavailable && strings.Contains(err.Error(), reason)
	})
}

func (g *group) counters() *pb.Counters {
	g.t.Helper()
	var st pb.ClusterStatus
	g.mustCall(protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, &st)
	if st.Counters == nil {
		return &pb.Counters{}
	}
	return st.Counters
}

// session is a client's session.
type session struct {
	g        *group
	id       []byte
	opened   *pb.Version
	sequence uint64
}

func (g *group) openSession() *session {
	g.t.Helper()
	var ans pb.SessionOpenAnswer
	g.mustCall(protocol.PathSessionOpen, &pb.SessionOpenRequest{}, &ans)
	if len(ans.Session) != 16 || ans.Window != protocol.SessionWindow {
		g.t.Fatalf("opened %v", &ans)
	}
	return &session{g: g, id: ans.Session, opened: ans.Version}
}

func (s *session) nextCall() *pb.Call {
	s.sequence++
	return &pb.Call{Session: s.id, Opened: s.opened, Sequence: s.sequence, LowestUnacked: s.sequence}
}

// node is a blockserver that only claims to have blocks.
type node struct {
	number      uint32
	incarnation uint64
	acks        uint64
	version     *pb.Version
	health      *rpc.Server
	// met is the highest version that it says it has seen.
	met atomic.Pointer[pb.Version]
	// level, if it is set, is the feature level of an old release that it runs.
	level atomic.Uint32
	// isDead makes it fail all pings. successor, if it is set, is the node that responds in its place.
	isDead    atomic.Bool
	successor atomic.Uint32
}

// answerPing says that 300 of 1,000 bytes are used.
func (n *node) answerPing(ctx *fasthttp.RequestCtx) error {
	if n.isDead.Load() {
		return protocol.Errorf(protocol.Internal, "the node is dead")
	}
	successor := n.successor.Load()
	return rpc.Reply(ctx, fasthttp.StatusOK, &pb.BlockserverStatus{
		Node: successor, Registered: successor != 0,
		Disks:       []*pb.DiskStatus{{CapacityBytes: 1000, UsedBytes: 300, FreeBytes: 700, Room: &pb.DiskRoom{Bytes: 630, FileSystemFreeBytes: 700, ReserveBytes: 70}}},
		HighestSeen: n.met.Load(), SupportedLevel: cmp.Or(n.level.Load(), state.FeatureLevel),
	})
}

// handOrdersBack starts no order. A node whose batches fail would soon count as down.
func handOrdersBack(ctx *fasthttp.RequestCtx) error {
	return rpc.Reply(ctx, fasthttp.StatusOK, &pb.OrdersAnswer{})
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

// registerNode registers a node as a real one does. The node answers pings.
func (g *group) registerNode() *node {
	g.t.Helper()
	ln, err := net.Listen("tcp", ownHost()+":0") // after a shutdown, no node of another test may answer here
	if err != nil {
		g.t.Fatal(err)
	}
	health := rpc.NewServer(rpc.ServerConfig{Name: "fake"})
	n := &node{health: health}
	health.HandleRaw(protocol.PathStatus, n.answerPing)
	health.HandleRaw(protocol.PathOrders, handOrdersBack)
	served := make(chan error, 1)
	go func() { served <- health.Serve(ln) }()
	g.t.Cleanup(func() {
		_ = health.Shutdown(g.context())
		<-served
	})
	var ans pb.RegisterAnswer
	g.mustCall(protocol.PathNodeRegister, &pb.RegisterRequest{
		Identity: randomBytes(16), Address: ln.Addr().String(), Start: randomBytes(16),
		Disks: []*pb.DiskInfo{{Disk: randomBytes(16), CapacityBytes: 1 << 30}},
	}, &ans)
	if ans.Node == 0 || ans.Incarnation == 0 || len(ans.Cluster) != 16 || len(ans.DiskNumbers) != 1 {
		g.t.Fatalf("registered %v", &ans)
	}
	n.number, n.incarnation, n.version = ans.Node, ans.Incarnation, ans.Version
	return n
}

// makeClaim returns the node's claim for block i of a request, at version v.
func (n *node) makeClaim(i int, v *pb.Version) *pb.Claim {
	n.acks++
	return &pb.Claim{Block: uint32(i), Node: n.number, Incarnation: n.incarnation, Ack: n.acks, Generation: v.Generation, Counter: v.Counter}
}

// makeBlocks returns n blocks with random hashes, and claims of all nodes for them.
func (g *group) makeBlocks(n int, nodes ...*node) (*pb.Blocks, []*pb.Claim) {
	g.t.Helper()
	b := &pb.Blocks{Hashes: randomBytes(32 * n)}
	for range n {
		b.PlainSizes = append(b.PlainSizes, 1000)
		b.StoredSizes = append(b.StoredSizes, 600)
	}
	return b, g.makeClaims(n, nodes...)
}

// makeClaims returns claims of all nodes for blocks 0 to n-1, at the present version.
func (g *group) makeClaims(n int, nodes ...*node) (claims []*pb.Claim) {
	g.t.Helper()
	var prep pb.PrepareAnswer
	g.mustCall(protocol.PathPrepare, &pb.PrepareRequest{}, &prep)
	for i := range n {
		for _, node := range nodes {
			claims = append(claims, node.makeClaim(i, prep.Version))
		}
	}
	return claims
}

func (s *session) inlineCommit(name string, content []byte) *pb.CommitRequest {
	digest := protocol.HashOf(content)
	return &pb.CommitRequest{Call: s.nextCall(), Bucket: "bucket", Name: name, Size: uint64(len(content)), Digest: digest[:], Inline: content}
}

func (s *session) blocksCommit(name string, b *pb.Blocks, claims []*pb.Claim) *pb.CommitRequest {
	digest := protocol.HashOf(b.Hashes) // any digest will do: nobody has the bytes
	return &pb.CommitRequest{Call: s.nextCall(), Bucket: "bucket", Name: name, Size: 1000 * uint64(len(b.PlainSizes)), Digest: digest[:], Blocks: b, Claims: claims}
}

// lookupAtLeader looks up an object at the present leader.
func (g *group) lookupAtLeader(name string) (*pb.LookupAnswer, error) {
	g.t.Helper()
	var ans pb.LookupAnswer
	return &ans, g.callLeader(protocol.PathLookup, &pb.LookupRequest{Bucket: "bucket", Name: name, Level: pb.Level_LEVEL_LINEARIZABLE}, &ans)
}

// lookup asks one server.
func (g *group) lookup(s *metaserver.Server, name string, level pb.Level, min *pb.Version) (*pb.LookupAnswer, error) {
	var ans pb.LookupAnswer
	err := g.client.Call(g.context(), s.ClientAddr(), protocol.PathLookup, &pb.LookupRequest{Bucket: "bucket", Name: name, Level: level, MinVersion: min}, &ans)
	return &ans, err
}
