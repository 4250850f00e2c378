package blockserver

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func (r *registrar) setDescriptors(fn func(*pb.RecipeRequest) (*pb.RecipeAnswer, error)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.descriptors = fn
}

// descriptorResponse returns what a metaserver says about block 0 now.
func (b *stripeBed) descriptorResponse() *pb.RecipeAnswer {
	descriptor := proto.CloneOf(b.descriptor)
	return &pb.RecipeAnswer{Sources: descriptor.Pieces[0].Sources, Recipes: []*pb.Recipe{descriptor}}
}

// publish makes the metaserver response with the recipe as it is now, and returns the count of its responses.
func (b *stripeBed) publish() *atomic.Int32 {
	response, asked := b.descriptorResponse(), new(atomic.Int32)
	b.meta.setDescriptors(func(*pb.RecipeRequest) (*pb.RecipeAnswer, error) {
		asked.Add(1)
		return response, nil
	})
	return asked
}

// read asks a node for block 0 as the SDK does.
func (b *stripeBed) read(n *node, headers ...string) response {
	b.t.Helper()
	return n.do(http.MethodGet, pathOf(b.plain[0]), nil, slices.Concat([]string{"Accept-Encoding", "zstd", protocol.HeaderCluster, b.meta.cluster.String()}, headers)...)
}

// readUntilSure reads again while the node says busy, which a stalled machine may cause.
func (b *stripeBed) readUntilSure(n *node) (a response) {
	b.t.Helper()
	wait.Until(b.t, "an answer other than busy", func() bool {
		a = b.read(n)
		return a.kind() != protocol.Busy.String()
	})
	return a
}

func (b *stripeBed) checkRead(n *node) error {
	a := b.readUntilSure(n)
	if a.StatusCode != http.StatusOK || a.Header.Get("Content-Encoding") != "zstd" || !bytes.Equal(decompress(b.t, a.body), b.plain[0]) {
		return fmt.Errorf("a read was answered with %d %s, and %d bytes", a.StatusCode, a.kind(), len(a.body))
	}
	n.wantNoLease()
	return nil
}

func (b *stripeBed) wantRead(n *node) {
	b.t.Helper()
	if err := b.checkRead(n); err != nil {
		b.t.Fatal(err)
	}
}

func checkKind(what string, a response, kind protocol.Kind) error {
	if a.kind() != kind.String() {
		return fmt.Errorf("%s: answered %d %s, not %s", what, a.StatusCode, a.kind(), kind)
	}
	return nil
}

// standInChecks must pass, and each must fail without its rule.
var standInChecks = map[rule]func(*stripeBed) error{
	standInOnlyReads: checkStandInOnlyReads, standInSaysBusy: checkStandInSaysBusy, standInAsksLeader: checkStandInAsksLeader,
}

func TestWhy(t *testing.T) {
	t.Parallel()
	for r, check := range standInChecks {
		t.Run(string(r), func(t *testing.T) {
			t.Parallel()
			if err := check(newStripeBed(t)); err != nil {
				t.Error(err)
			}
		})
	}
}

func checkStandInOnlyReads(b *stripeBed) error {
	b.remove(0)
	b.remove(1)
	b.publish()
	for _, n := range b.nodes[2:] {
		acks := n.store.Disks()[0].Acks
		if err := b.checkRead(n); err != nil {
			return err
		}
		if _, err := n.store.Stat(b.hash(0)); protocol.KindOf(err) != protocol.NotFound || n.store.Disks()[0].Acks != acks {
			return fmt.Errorf("the stand-in has stored or claimed something: %v", err)
		}
	}
	move := b.makeOrder(0, b.nodes[2].Addr())
	move.Recipe = nil
	if a := b.nodes[1].runOrder(move); protocol.Kind(a.GetKind()) != protocol.NotFound {
		return fmt.Errorf("another node's request has started a decode: its order ends with %v %s", a.GetOutcome(), a.GetDetail())
	}
	return nil
}

func TestStandInTriesTheCopyFirst(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	b.remove(0)
	b.nodes[0].putFrames(b.plain[0], b.otherFrames(0))
	b.publish()
	// Only the copy has this form.
	wait.Until(t, "the frames of the copy", func() bool { return bytes.Equal(b.read(b.nodes[1]).body, b.otherFrames(0)) })
}

func TestStandInPassesOverNodesThatHang(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	b := newStripeBed(t)
	for position := range stripeParity {
		ln := listen(t) // it never accepts
		t.Cleanup(func() { _ = ln.Close() })
		b.descriptor.Pieces[position].Sources = []string{ln.Addr().String()}
	}
	b.publish()
	b.wantRead(b.nodes[2])
}

func checkStandInSaysBusy(b *stripeBed) error {
	n := b.nodes[4]
	defer n.wantNoLease()
	b.remove(0)
	b.remove(1)
	b.descriptor.Pieces[2].Sources = []string{listenAndHangUp(b.t)}
	b.publish()
	withoutPieces := checkKind("while a needed node is down", b.read(n), protocol.Busy)

	// Without a leader, a follower's word does not prove that the block is gone.
	b.meta.setDescriptors(func(q *pb.RecipeRequest) (*pb.RecipeAnswer, error) {
		if q.Level == pb.Level_LEVEL_LINEARIZABLE {
			return nil, protocol.Errorf(protocol.Unavailable, "no leader")
		}
		return &pb.RecipeAnswer{}, nil
	})
	return errors.Join(withoutPieces, checkKind("without a leader", b.read(n), protocol.Busy))
}

func checkStandInAsksLeader(b *stripeBed) error {
	n := b.nodes[4]
	b.remove(0)
	present, old := b.descriptorResponse(), b.descriptorResponse()
	for _, piece := range old.Recipes[0].Pieces {
		piece.Sources = nil
	}
	for _, stale := range []*pb.RecipeAnswer{{}, old} {
		b.meta.setDescriptors(func(q *pb.RecipeRequest) (*pb.RecipeAnswer, error) {
			if q.Level == pb.Level_LEVEL_LINEARIZABLE {
				return present, nil
			}
			return stale, nil
		})
		if err := b.checkRead(n); err != nil {
			return err
		}
	}
	b.remove(1)
	b.remove(2)
	return checkKind("with too few pieces", b.readUntilSure(n), protocol.NotFound)
}

// The client's report of the missing copy starts its repair.
func TestANodeDoesNotStandInForItself(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	b.remove(0)
	b.publish()
	b.nodes[0].wantKind(b.readUntilSure(b.nodes[0]), protocol.NotFound)
}

func TestOnlyTheSDKStartsADecode(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	n, withoutPieces := b.nodes[1], b.addNode()
	asked := b.publish()
	n.wantKind(b.read(n, protocol.HeaderOwnFile, "1"), protocol.NotFound)
	n.wantKind(b.read(n, "Range", "bytes=0-9"), protocol.NotFound)
	n.wantKind(n.do(http.MethodGet, pathOf(b.plain[0]), nil, "Accept-Encoding", "zstd"), protocol.NotFound)
	withoutPieces.wantKind(b.read(withoutPieces), protocol.NotFound)
	withoutPieces.wantOutcome(copyOrder(b.hash(0), 30, n.Addr()), failed, protocol.NotFound)
	move := b.makeOrder(0, n.Addr())
	move.Recipe = nil
	withoutPieces.wantOutcome(move, failed, protocol.NotFound)
	if asked.Load() != 0 {
		t.Errorf("the metaserver was asked for %d recipes", asked.Load())
	}
	// A node that starts now learns of the codes when it registers.
	b.wantRead(b.addNode())
}

// Before its registration, only the node's disks say whether a missing block may be coded.
func TestAnUnregisteredNodeKnowsWhetherItIsAStandIn(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	withoutPieces := b.addNode()
	b.remove(0)
	asked := b.publish()
	b.meta.setResponse(func(*pb.RegisterRequest) (*pb.RegisterAnswer, error) {
		return nil, protocol.Errorf(protocol.Unavailable, "no leader")
	})
	restart := func(n *node) *node {
		n.stop()
		cfg := configFor(t, b.meta.addr)
		cfg.Data = n.cfg.Data
		return startNode(t, cfg)
	}
	withoutPieces = restart(withoutPieces)
	if withoutPieces.wantKind(b.read(withoutPieces), protocol.NotFound); asked.Load() != 0 {
		t.Errorf("a node without pieces has asked for %d recipes", asked.Load())
	}
	b.wantRead(restart(b.nodes[4]))
}

func TestANewDiskOfAStandInIsMarked(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	wantMarked := func(disk store.Dir) {
		t.Helper()
		if _, err := disk.FS.Stat("data/ashlar-stripes"); err != nil {
			t.Errorf("%s: %v", disk.Path, err)
		}
	}
	n, added := b.nodes[4], b.newDisk()
	wantMarked(n.cfg.Data[0])
	n.stop()
	b.publish()
	added.Path = "added"
	cfg := configFor(t, b.meta.addr)
	cfg.Data, cfg.Format = []store.Dir{n.cfg.Data[0], added}, true
	startNode(t, cfg).waitReady()
	wantMarked(added)
}

func TestStandInBeginsWithTheMetaserverThatResponds(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	b.publish()
	failing, asked := newRegistrar(t), new(atomic.Int32)
	failing.setDescriptors(func(*pb.RecipeRequest) (*pb.RecipeAnswer, error) {
		asked.Add(1)
		return nil, protocol.Errorf(protocol.Unavailable, "stopping")
	})
	cfg := configFor(t, failing.addr, b.meta.addr)
	n := startNode(t, cfg)
	n.waitReady()
	wait.Until(t, "a read that does not ask the first metaserver", func() bool {
		before := asked.Load()
		if before == 0 {
			// After a stall, the second may respond before the first has got the request.
			n.responded.Store(&failing.addr)
		}
		b.wantRead(n)
		return before > 0 && asked.Load() == before
	})
}

// A key that may read only some objects learns no hash of another block from an error.
func TestStandInNamesNoNeighbours(t *testing.T) {
	t.Parallel()
	b, a := newStripeBed(t), trusttest.New(t)
	open := func(role trust.Roles) *trust.Source { return trusttest.Open(t, a.Issue(role)) }
	b.meta = newTLSRegistrar(t, open(trust.Meta))
	secret := access.BlockSecret{1}.Keys(b.meta.cluster, 5)
	sent := secret.For(7)
	b.meta.giveKeys(&pb.NodeKeysAnswer{First: sent.First, Present: sent.Present, PassKeys: sent.Pass, ClaimKeys: sent.Claim})
	down := listenAndHangUp(t)
	for _, piece := range b.descriptor.Pieces {
		piece.Sources = []string{down}
	}
	b.descriptor.Pieces[0].Sources = nil
	b.publish()
	cfg := configFor(t, b.meta.addr)
	cfg.TLS = a.Issue(trust.Block)
	n := startNode(t, cfg)
	n.waitReady()
	pass := secret.Give(access.Pass{Verbs: access.Read, Hash: b.hash(0), Holder: "ASHKAEBAGBAFAYDQQCIK", Until: time.Now().Add(time.Hour)})
	read := func(role trust.Roles) string {
		c := rpc.NewClient(rpc.ClientConfig{Cluster: b.meta.cluster, Trust: open(role), Servers: trust.Block})
		defer c.Close()
		var q fasthttp.Request
		q.Header.Set(fasthttp.HeaderAcceptEncoding, "zstd")
		q.Header.Set(protocol.HeaderPass, base64.RawURLEncoding.EncodeToString([]byte(pass)))
		var err error
		wait.Until(t, "busy", func() bool {
			err = c.Do(t.Context(), n.Addr(), pathOf(b.plain[0]), &q, &fasthttp.Response{})
			return protocol.KindOf(err) == protocol.Busy
		})
		return err.Error()
	}
	neighbour := b.hash(1).Short()
	wait.Until(t, "an operator to see the cause", func() bool { return strings.Contains(read(trust.Admin), neighbour) })
	if text := read(trust.Client); strings.Contains(text, neighbour) {
		t.Errorf("a key is told: %s", text)
	}
}
