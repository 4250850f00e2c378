package blockserver

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// directBed is a node with TLS and keys, and an operator in its process.
type directBed struct {
	*node
	authority *trusttest.Authority
	operator  inprocess.Caller
	plain     []byte
	block     inprocess.Block
}

func newDirectBed(t *testing.T) *directBed {
	b := &directBed{authority: trusttest.New(t), plain: randomBytes(1, 200<<10)}
	meta := newTLSRegistrar(t, trusttest.Open(t, b.authority.Issue(trust.Meta)))
	secret := access.BlockSecret{1}.Keys(meta.cluster, 5)
	sent := secret.For(7)
	meta.giveKeys(&pb.NodeKeysAnswer{First: sent.First, Present: sent.Present, PassKeys: sent.Pass, ClaimKeys: sent.Claim})
	cfg := configFor(t, meta.addr)
	cfg.TLS, cfg.PassNotice, cfg.keysEvery, cfg.Direct = b.authority.Issue(trust.Block), time.Nanosecond, 10*time.Millisecond, &inprocess.Table{}
	b.node = startNode(t, cfg)
	b.waitReady()
	wait.Until(t, "the node has its keys", func() bool { return b.keys.Load().asksForPasses() })
	b.operator = b.callerWith(trust.Admin)
	b.block = directBlock(t, b.plain)
	b.block.Pass = secret.Give(access.Pass{Verbs: access.Write, Holder: "ASHKAEBAGBAFAYDQQCIK", Until: time.Now().Add(time.Hour)})
	return b
}

func directBlock(t testing.TB, plain []byte) inprocess.Block {
	return inprocess.Block{Hash: protocol.HashOf(plain), Version: protocol.Version{Generation: 1, Counter: 60}, PlainSize: len(plain), Frames: compress(t, plain)}
}

func (b *directBed) callerWith(role trust.Roles) inprocess.Caller {
	return inprocess.Caller{Cluster: b.store.Cluster(), Trust: trusttest.Open(b.t, b.authority.Issue(role))}
}

func wantRefusal(err error, kind protocol.Kind) error {
	if protocol.KindOf(err) != kind {
		return fmt.Errorf("want %s, got %v", kind, err)
	}
	return nil
}

// directChecks has a check for each rule, which fails without it.
var directChecks = map[rule]func(*directBed) error{
	directNeedsNoPass: func(b *directBed) error {
		if _, err := b.local.Put(b.operator, b.block); err != nil {
			b.t.Fatal(err)
		}
		_, err := b.local.Get(b.callerWith(trust.Client), b.block.Hash, nil)
		return wantRefusal(err, protocol.Unauthorized)
	},
	directChecksVersion: func(b *directBed) error {
		b.block.Version.Counter = latest + 1
		_, err := b.local.Put(b.operator, b.block)
		return wantRefusal(err, protocol.InvalidArgument)
	},
}

func TestDirectRules(t *testing.T) {
	t.Parallel()
	for r, check := range directChecks {
		if err := check(newDirectBed(t)); err != nil {
			t.Errorf("%s: %v", r, err)
		}
	}
}

// TestDirect: a put gets a sealed claim at its version, and a get returns the frames. Other clusters, full memory and a
// closed node are refused.
func TestDirect(t *testing.T) {
	t.Parallel()
	b := newDirectBed(t)
	n := b.cfg.Direct.Find(b.Addr())
	if n == nil {
		t.Fatal("the node is not in the table")
	}
	ack, err := n.Put(b.operator, b.block)
	if err != nil {
		t.Fatal(err)
	}
	if ack.GetNode() != 7 || ack.GetVersion().GetCounter() != 60 || int(ack.GetPlainSize()) != len(b.plain) || len(ack.GetSeal()) == 0 || len(ack.GetPass()) == 0 {
		t.Errorf("the acknowledgement is %v", ack)
	}
	if frames, err := n.Get(b.operator, b.block.Hash, nil); err != nil || !bytes.Equal(frames, b.block.Frames) {
		t.Errorf("got %d bytes, %v", len(frames), err)
	}
	b.wantNoLease()
	refuses := func(what string, from inprocess.Caller, kind protocol.Kind) {
		t.Helper()
		_, put := n.Put(from, b.block)
		_, get := n.Get(from, b.block.Hash, make([]byte, 0, 1))
		if protocol.KindOf(put) != kind || protocol.KindOf(get) != kind {
			t.Errorf("%s: put: %v; get: %v", what, put, get)
		}
	}
	refuses("another cluster", inprocess.Caller{Cluster: protocol.ID{9}, Trust: b.operator.Trust}, protocol.WrongCluster)
	refuses("no certificate", inprocess.Caller{Cluster: b.operator.Cluster}, protocol.Unauthorized)
	discharge, err := b.charge(DefaultMaxMemory)
	if err != nil {
		t.Fatal(err)
	}
	refuses("no memory", b.operator, protocol.Busy)
	discharge()
	b.stop()
	refuses("closed", b.operator, protocol.Unavailable)
	if b.cfg.Direct.Find(b.Addr()) != nil {
		t.Error("a closed node is in the table")
	}
}

// TestDirectPutIsNotHashed: the node believes its own process. A reader still gets no wrong bytes.
func TestDirectPutIsNotHashed(t *testing.T) {
	t.Parallel()
	n := startReady(t)
	block, other := directBlock(t, randomBytes(1, 1000)), randomBytes(2, 1000)
	block.Hash = protocol.HashOf(other)
	if _, err := n.local.Put(inprocess.Caller{Cluster: n.store.Cluster()}, block); err != nil {
		t.Fatal(err)
	}
	n.wantKind(n.do(http.MethodGet, pathOf(other), nil), protocol.Quarantined)
}

// TestSurveyReadsDirectly: the sources have addresses at which no request succeeds. The order is that for a born stripe.
func TestSurveyReadsDirectly(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	cfg := configFor(t, b.meta.addr)
	cfg.Direct = &inprocess.Table{}
	parityNode, order := startNode(t, cfg), b.parityOrder()
	parityNode.waitReady()
	for i, piece := range order.Recipe.Pieces {
		piece.Form, piece.Sources = b.descriptor.Pieces[i].Form, []string{listenAndHangUp(t)}
		cfg.Direct.Add(piece.Sources[0], b.nodes[i].local)
	}
	got := parityNode.wantOutcome(order, pb.Outcome_OUTCOME_SURVEYED, 0).GetSurveyed().GetPieces()
	for i, want := range b.descriptor.Pieces {
		if !bytes.Equal(got[i].Hash, want.Hash) || !bytes.Equal(got[i].Form, want.Form) || got[i].Size != want.Size || i >= stripeData && got[i].StoredSize == 0 {
			t.Errorf("piece %d is surveyed as %v, not as %v", i, got[i], want)
		}
	}

	// Only the response over HTTP proves that a piece is missing.
	b.remove(1)
	order.Recipe.Pieces[1].Sources = []string{b.nodes[1].Addr()}
	cfg.Direct.Add(b.nodes[1].Addr(), b.nodes[1].local)
	if a := parityNode.wantOutcome(order, failed, protocol.NotFound); !bytes.Equal(a.Unreadable, b.descriptor.Pieces[1].Hash) {
		t.Errorf("the response blames %x", a.Unreadable)
	}
}

// A range is the same over HTTP and in a direct call. A file without an index is sent whole.
func TestDirectRange(t *testing.T) {
	t.Parallel()
	n := startNode(t, configFor(t, newRegistrar(t).addr))
	n.waitReady()
	from, r := inprocess.Caller{Cluster: n.store.Cluster()}, blockindex.Cover(200_000, 200_001, 300_000)
	for _, level := range []uint32{4, 5} {
		plain := randomBytes(1, 300_000+int(level))
		block := directBlock(t, plain)
		block.Frames = blockzstd.AppendRaw(nil, plain)
		_, block.PageHashes = blockindex.Sum(plain)
		n.store.SetFeatureLevel(level)
		if _, err := n.local.Put(from, block); err != nil {
			t.Fatal(err)
		}
		get := func(asked string) response {
			return n.do(http.MethodGet, pathOf(plain), nil, "Accept-Encoding", "zstd", "Ashlar-Verified-Range", asked)
		}
		body, isRange, err := n.local.GetRange(from, block.Hash, r, nil)
		if err != nil || isRange != (level == 5) || !bytes.Equal(body, get("196608+16384").body) {
			t.Fatalf("level %d: %d bytes, range %t: %v", level, len(body), isRange, err)
		}
		want := block.Frames
		if isRange {
			body, err = blockindex.Decode(nil, body, block.Hash, len(plain), r, nil)
			want = plain[r.From:r.To]
			n.wantKind(get("1-2"), protocol.InvalidArgument)
			n.wantKind(get("327680+16384"), protocol.RangeInvalid)
		}
		if err != nil || !bytes.Equal(body, want) {
			t.Errorf("level %d: %d bytes, %v", level, len(body), err)
		}
	}
}
