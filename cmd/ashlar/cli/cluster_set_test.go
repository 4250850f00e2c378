package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const growingBlockSize = 64 << 10

// growing is a cluster with an automatic replication factor, and the objects that it has acknowledged.
type growing struct {
	t     *testing.T
	meta  *metaserver.Server
	nodes []*blockserver.Server
	c     *client.Client

	mu     sync.Mutex
	stored map[string][]byte
}

func startGrowing(t *testing.T) *growing {
	g := &growing{t: t, stored: map[string][]byte{}}
	g.meta = servers.StartMeta(t, metaserver.Config{
		Dir: t.TempDir(), Bootstrap: true, AutoRedundancy: true, AutoQuorum: true,
		// A shorter WriterWait would let the leader delete the blocks of a put that its client has not reported yet.
		Timing: dispatch.Timing{RoundTick: 50 * time.Millisecond},
	})
	t.Cleanup(func() { servers.Close(t, g.meta) })
	var err error
	if g.c, err = client.Open(t.Context(), client.Config{Endpoints: []string{g.meta.ClientAddr()}, BlockSize: growingBlockSize}); err != nil {
		t.Fatal(err)
	}
	return g
}

// addNode starts a blockserver, and waits until the cluster has these numbers.
func (g *growing) addNode(zone string, redundancy, quorum, zones uint32) {
	g.t.Helper()
	s, err := blockserver.Start(g.t.Context(), blockserver.Config{
		Listen: "127.0.0.1:0", Metaservers: []string{g.meta.ClientAddr()}, Zone: zone, Data: []store.Dir{{Path: g.t.TempDir()}}, Logger: servers.Logger(g.t),
	})
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { servers.Close(g.t, s) })
	g.nodes = append(g.nodes, s)
	<-s.Ready()
	wait.Until(g.t, fmt.Sprintf("%d copies, and a quorum of %d in %d zones", redundancy, quorum, zones), func() bool {
		s, err := g.c.Status(g.t.Context())
		return err == nil && s.GetRedundancy() == redundancy && s.GetQuorum() == quorum && s.GetQuorumZones() == zones
	})
}

func (g *growing) run(wantCode int, wantText string, args ...string) {
	g.t.Helper()
	code, stdout, stderr := runCommand(g.t, nil, append(args, "--endpoints", g.meta.ClientAddr())...)
	if text := strings.Join(strings.Fields(stdout+stderr), " "); code != wantCode || !strings.Contains(text, wantText) {
		g.t.Fatalf("%v: exit %d, not %d with %q:\n%s%s", args, code, wantCode, wantText, stdout, stderr)
	}
}

// contentOf returns blocks that depend only on the name.
func contentOf(name string, blocks int) []byte {
	content := make([]byte, blocks*growingBlockSize)
	_, _ = rand.NewChaCha8(protocol.HashOf([]byte(name))).Read(content)
	return content
}

// put stores content that r returns.
func (g *growing) put(name string, content []byte, r io.Reader, opts ...client.Option) {
	if _, err := g.c.Put(context.Background(), "bucket", name, r, opts...); err != nil {
		g.t.Errorf("put %s: %v", name, err)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stored[name] = content
}

// startLoad puts objects until stop is called. Half of the blocks are those of the first object.
func (g *growing) startLoad() (stop func()) {
	var stopped atomic.Bool
	var load sync.WaitGroup
	load.Go(func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for i := 0; !stopped.Load(); i++ {
			name := fmt.Sprint("load", i)
			content := append(contentOf("old", 1), contentOf(name, 1)...)
			g.put(name, content, bytes.NewBuffer(content))
			<-tick.C
		}
	})
	return func() {
		stopped.Store(true)
		load.Wait()
	}
}

// beginPut stores the blocks of an object now, from a source that cannot be read again. finish commits it.
func (g *growing) beginPut(name string) (finish func()) {
	content := contentOf(name, 4)
	from, to := io.Pipe()
	var done sync.WaitGroup
	var sent atomic.Int64
	done.Go(func() {
		g.put(name, content, from, client.WithProgress(sent.Store))
		_ = from.Close()
	})
	_, _ = to.Write(content)
	finish = func() {
		_ = to.Close()
		done.Wait()
	}
	g.t.Cleanup(finish)
	wait.Until(g.t, "a block of "+name+" is stored", func() bool { return sent.Load() > 0 })
	return finish
}

// awaitCopies waits until every block of the objects so far has this many copies, in this many zones.
func (g *growing) awaitCopies(copies, zones int) {
	g.t.Helper()
	status, err := g.c.Status(g.t.Context())
	if err != nil {
		g.t.Fatal(err)
	}
	zoneOf := map[protocol.NodeID]string{}
	for _, n := range status.GetNodes() {
		zoneOf[protocol.NodeID(n.GetNode())] = n.GetZone()
	}
	g.mu.Lock()
	all := slices.Concat(slices.Collect(maps.Values(g.stored))...)
	g.mu.Unlock()
	for block := range slices.Chunk(all, growingBlockSize) {
		wait.Until(g.t, fmt.Sprintf("%d copies in %d zones", copies, zones), func() bool {
			s, err := g.c.StatBlock(g.t.Context(), protocol.HashOf(block))
			seen := map[string]bool{}
			for _, c := range s.Copies {
				seen[zoneOf[c.Node]] = true
			}
			return err == nil && len(s.Copies) == copies && len(seen) == zones
		})
	}
}

func (g *growing) readAll() {
	g.t.Helper()
	for name, content := range g.stored {
		r, err := g.c.Get(g.t.Context(), "bucket", name)
		if err != nil {
			g.t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
			g.t.Errorf("%s has %d bytes, %v", name, len(got), err)
		}
		_ = r.Close()
	}
}

// TestReplicationFactorFollowsNodes: a cluster grows from one disk to three machines under load, and
// then an operator lowers its replication factor. No put fails, not even one that began with the
// first quorum and ends with the last.
func TestReplicationFactorFollowsNodes(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	g := startGrowing(t)
	defer g.c.Close()
	g.addNode("a", 1, 1, 1)
	g.put("old", contentOf("old", 20), bytes.NewReader(contentOf("old", 20)))
	stop := g.startLoad()
	defer stop()
	g.run(4, "2 is more than the number of nodes that may hold blocks, which is 1", "cluster", "set", "--copies", "2")
	onOneDisk := g.beginPut("on one disk")

	g.addNode("a", 2, 2, 1)
	onOneDisk()
	g.awaitCopies(2, 1)
	onOneMachine := g.beginPut("on one machine")

	g.addNode("b", 3, 2, 1)
	g.awaitCopies(3, 2)
	g.addNode("c", 3, 2, 2)
	onOneMachine()
	g.awaitCopies(3, 3)

	g.run(2, "the write quorum (3) would be above the replication factor (2)", "cluster", "set", "--copies", "2", "--quorum", "3")
	g.run(4, "the cluster goes from 3 copies to 2 copies", "cluster", "set", "--copies", "2")
	g.run(0, "replication factor 2 write quorum 2 (automatic), in at least 2 zones", "cluster", "set", "--copies", "2", "--accept-less-redundancy")
	g.awaitCopies(2, 2)
	g.run(0, "lost with that disk", "cluster", "set", "--copies", "1", "--accept-less-redundancy")
	g.awaitCopies(1, 1)
	g.run(0, `"auto_redundancy": true`, "cluster", "set", "--copies", "auto", "-o", "json")
	stop()
	g.awaitCopies(3, 3)
	g.run(0, "redundancy from 2 to 1", "audit")
	g.readAll()
}

// TestOneOfTwoDisksGoes: it can be drained while it runs, or removed when it is dead. The commands say what that means.
func TestOneOfTwoDisksGoes(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	g := startGrowing(t)
	defer g.c.Close()
	g.addNode("a", 1, 1, 1)
	g.addNode("a", 2, 2, 1)
	g.put("old", contentOf("old", 20), bytes.NewReader(contentOf("old", 20)))
	const warning = "the replication factor fell from 2 to 1: each block is kept on one disk only"

	g.run(0, "the replication factor falls from 2 to 1", "layout", "plan", "--drain", "1")
	g.run(0, warning, "node", "drain", "1", "--wait")
	g.awaitCopies(1, 1)
	g.run(4, "0 nodes would be left", "node", "drain", "2")
	g.run(0, "", "node", "cancel-drain", "1")
	g.awaitCopies(2, 1)

	servers.Close(t, g.nodes[1])
	wait.Until(t, "the leader notices that the node is dead", func() bool {
		s, err := g.c.Status(t.Context())
		return err == nil && slices.ContainsFunc(s.GetNodes(), func(n *pb.BlockNode) bool { return n.GetNode() == 2 && !n.GetReachable() })
	})
	g.run(0, "replication factor 2 (automatic) write quorum 2 (automatic)", "cluster", "set")
	g.run(0, warning, "node", "remove", "2")
	g.put("new", contentOf("new", 2), bytes.NewReader(contentOf("new", 2)))
	g.readAll()
}

func TestClusterSetFlags(t *testing.T) {
	for _, flag := range []string{"--copies=0", "--copies=6", "--copies=many", "--quorum=-1", "--quorum="} {
		if code, _, stderr := runCommand(t, nil, "cluster", "set", flag); code != 2 || !strings.Contains(stderr, "must be a number from 1 to 5, or auto") {
			t.Errorf("%s: exit %d, %s", flag, code, stderr)
		}
	}
}
