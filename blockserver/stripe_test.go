package blockserver

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	stripeData, stripeParity = 3, 2
	otherForm                = pb.Outcome_OUTCOME_OTHER_FORM
)

// stripeBed is a stripe with a node for each piece, made by real orders.
type stripeBed struct {
	t         testing.TB
	meta      *registrar
	newDisk   func() store.Dir
	code      uint32
	encode    func(plain []byte) []byte
	configure func(*Config)
	// level is the feature level of the cluster.
	level uint32
	// nodes, and the pieces of recipe, are in the order of positions. plain and frames are those of the data.
	nodes         []*node
	descriptor    *pb.Recipe
	plain, frames [][]byte
}

// newStripeBed returns a stripe of the code 3+2.
func newStripeBed(t *testing.T) *stripeBed {
	t.Helper()
	return newStripeBedOf(t, stripeBlocks(), stripeParity, func() store.Dir { return store.Dir{Path: "disk", FS: crashfs.New(crashfs.Config{})} })
}

// stripeBlocks returns blocks that shrink to some KiB, each to another size.
func stripeBlocks() (data [][]byte) {
	for i := range stripeData {
		data = append(data, append(storetest.Text(uint64(i), 50_000), randomBytes(uint64(i), 5000+300*i)...))
	}
	return data
}

func newStripeBedOf(t testing.TB, data [][]byte, parity int, newDisk func() store.Dir, change ...func(*stripeBed)) *stripeBed {
	t.Helper()
	b := &stripeBed{t: t, meta: newRegistrar(t), newDisk: newDisk, code: uint32(len(data)<<8 | parity), plain: data}
	b.encode, b.configure = func(plain []byte) []byte { return compress(t, plain) }, func(*Config) {}
	for _, apply := range change {
		apply(b)
	}
	b.meta.level.Store(b.level)
	for range len(data) + parity {
		b.nodes = append(b.nodes, b.addNode())
	}
	for i, plain := range data {
		b.frames = append(b.frames, b.encode(plain))
		b.nodes[i].putFrames(plain, b.frames[i])
	}
	b.descriptor = b.nodes[0].wantOutcome(b.parityOrder(), pb.Outcome_OUTCOME_SURVEYED, 0).GetSurveyed()
	if len(b.descriptor.GetPieces()) != len(b.nodes) {
		t.Fatalf("surveyed as %v", b.descriptor)
	}
	for i, n := range b.nodes {
		n.wantOutcome(b.makeOrder(i), held, 0)
		b.descriptor.Pieces[i].Sources = []string{n.Addr()}
	}
	return b
}

func (b *stripeBed) addNode() *node {
	b.t.Helper()
	cfg := configFor(b.t, b.meta.addr)
	cfg.Data = []store.Dir{b.newDisk()}
	b.configure(&cfg)
	n := startNode(b.t, cfg)
	n.waitReady()
	return n
}

func (b *stripeBed) hash(position int) protocol.Hash {
	return protocol.Hash(b.descriptor.Pieces[position].Hash)
}

func (b *stripeBed) parityOrder() *pb.Order {
	o := newOrder(pb.OrderKind_ORDER_KIND_SURVEY, protocol.HashOf(b.plain[0]), 30)
	o.Recipe = &pb.Recipe{Stripe: 99, Code: b.code}
	for i, plain := range b.plain {
		h := protocol.HashOf(plain)
		o.Recipe.Pieces = append(o.Recipe.Pieces, &pb.RecipePiece{Hash: h[:], Sources: []string{b.nodes[i].Addr()}})
	}
	return o
}

func (b *stripeBed) makeOrder(position int, sources ...string) *pb.Order {
	o := newOrder(pb.OrderKind_ORDER_KIND_MAKE, b.hash(position), 30, sources...)
	o.Form, o.Recipe = b.descriptor.Pieces[position].Form, proto.CloneOf(b.descriptor)
	return o
}

// otherFrames returns good frames of a data block that the stripe cannot use.
func (b *stripeBed) otherFrames(position int) []byte {
	plain := b.plain[position]
	return append(compress(b.t, plain[:100]), compress(b.t, plain[100:])...)
}

// remove deletes a piece without the knowledge of the recipe.
func (b *stripeBed) remove(position int) {
	b.t.Helper()
	b.nodes[position].wantOutcome(deleteOrder(b.hash(position), 1000), none, 0)
}

func (n *node) putFrames(plain, frames []byte) {
	n.t.Helper()
	if a := n.do(http.MethodPut, pathOf(plain), frames, "Content-Encoding", "zstd", protocol.HeaderVersion, "1.20"); a.StatusCode != http.StatusCreated {
		n.t.Fatalf("PUT: %d %s", a.StatusCode, a.body)
	}
}

func (n *node) wantFrames(plain, frames []byte) {
	n.t.Helper()
	if a := n.do(http.MethodGet, pathOf(plain), nil, "Accept-Encoding", "zstd", protocol.HeaderOwnFile, "1"); !bytes.Equal(a.body, frames) {
		n.t.Errorf("answered %d with %d bytes, which are not the %d of the frames", a.StatusCode, len(a.body), len(frames))
	}
}

// listenAndHangUp returns the address of a server that closes each connection at once.
func listenAndHangUp(t testing.TB) string {
	ln := listen(t)
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			_ = conn.Close()
		}
	})
	t.Cleanup(func() {
		_ = ln.Close()
		serving.Wait()
	})
	return ln.Addr().String()
}

func TestSurvey(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	for i, piece := range b.descriptor.Pieces {
		info, err := b.nodes[i].store.Stat(b.hash(i))
		if err != nil {
			t.Fatal(err)
		}
		if i >= stripeData {
			if piece.Size != info.PlainSize || piece.StoredSize != info.StoredSize || len(piece.Form) > 0 {
				t.Errorf("the parity %v is stored as %+v", piece, info)
			}
		} else if form := protocol.FormOf(b.frames[i]); !bytes.Equal(piece.Form, form[:]) || piece.Size != info.StoredSize {
			t.Errorf("the data %v is stored as %+v", piece, info)
		}
	}
	parityNode := b.addNode()
	if again := parityNode.runOrder(b.parityOrder()).GetSurveyed().GetPieces(); len(again) != len(b.nodes) || protocol.Hash(again[4].Hash) != b.hash(4) {
		t.Errorf("another node surveyed %v", again)
	}
	b.remove(1)
	if a := parityNode.wantOutcome(b.parityOrder(), failed, protocol.NotFound); !bytes.Equal(a.Unreadable, b.descriptor.Pieces[1].Hash) {
		t.Errorf("the answer blames %x", a.Unreadable)
	}
	short := b.parityOrder()
	short.Recipe.Pieces = short.Recipe.Pieces[1:]
	parityNode.wantOutcome(short, failed, protocol.InvalidArgument)
	short.Recipe = nil
	parityNode.wantOutcome(short, failed, protocol.InvalidArgument)
	parityNode.wantEmpty()
}

func TestMakeComputesAnyPieceWithOneMoreMissing(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	spare, down := b.addNode(), listenAndHangUp(t)
	for position := range b.nodes {
		for other := range b.nodes {
			o := b.makeOrder(position, down)
			o.Recipe.Pieces[other].Sources = []string{down}
			if a := spare.wantOutcome(o, held, 0); !bytes.Equal(a.GetAck().GetForm(), o.Form) || a.GetAck().GetVersion().GetCounter() != 30 {
				t.Fatalf("piece %d without %d: %v", position, other, a)
			}
			if position < stripeData {
				spare.wantFrames(b.plain[position], b.frames[position])
			}
			spare.wantOutcome(deleteOrder(b.hash(position), 31), none, 0)
		}
	}
	o := b.makeOrder(0)
	o.Recipe.Pieces[1].Sources, o.Recipe.Pieces[2].Sources = []string{down}, nil
	spare.wantOutcome(o, failed, protocol.Unavailable)
	o.Recipe.Pieces[1].Sources = nil
	spare.wantOutcome(o, failed, protocol.NotFound)
	spare.wantEmpty()
}

func TestMakeKeepsTheForm(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	stranger, spare := b.addNode(), b.addNode()
	stranger.putFrames(b.plain[0], b.otherFrames(0))

	move := b.makeOrder(0, stranger.Addr())
	move.Recipe = nil
	spare.wantOutcome(move, failed, protocol.NotFound)
	move.Sources = append(move.Sources, b.nodes[0].Addr())
	spare.wantOutcome(move, held, 0)
	spare.wantFrames(b.plain[0], b.frames[0])

	verify := verifyOrder(b.hash(0), 30)
	verify.Form = move.Form
	other := protocol.FormOf(b.otherFrames(0))
	for _, o := range []*pb.Order{move, verify} {
		if a := spare.wantOutcome(o, held, 0); !bytes.Equal(a.GetAck().GetForm(), o.Form) {
			t.Errorf("%v of the right form: %v", o.Kind, a)
		}
		if a := stranger.wantOutcome(o, otherForm, 0); !bytes.Equal(a.GetAck().GetForm(), other[:]) {
			t.Errorf("%v of another form: %v", o.Kind, a)
		}
	}
	stranger.wantFrames(b.plain[0], b.otherFrames(0))
	verify.Form = verify.Form[:3]
	spare.wantOutcome(verify, failed, protocol.InvalidArgument)
}

// Put compresses frames with a wide window again, but older releases have stored them.
func TestMakeMovesFramesWithAWideWindow(t *testing.T) {
	t.Parallel()
	from, to := startReady(t), startReady(t)
	plain := []byte("stone")
	frames := append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, 14 << 3, 5<<3 | 1, 0, 0}, plain...) // a window of 16 MiB
	h, form := protocol.HashOf(plain), protocol.FormOf(frames)
	if _, err := from.store.Put(context.Background(), store.PutRequest{Hash: h, Version: protocol.Version{Generation: 1, Counter: 20}, Body: frames, Zstd: true, KeepForm: true, PlainSize: -1}); err != nil {
		t.Fatal(err)
	}
	o := newOrder(pb.OrderKind_ORDER_KIND_MAKE, h, 30, from.Addr())
	o.Form = form[:]
	to.wantOutcome(o, held, 0)
	to.wantFrames(plain, frames)
	if a := to.do(http.MethodGet, pathOf(plain), nil, "Accept-Encoding", "zstd"); !bytes.Equal(a.body, plain) {
		t.Errorf("a client got %x", a.body)
	}
}

func TestAPieceOfAnotherFormIsReportedAndPassedOver(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	b.remove(1)
	b.nodes[1].putFrames(b.plain[1], b.otherFrames(1))
	spare := b.addNode()
	spare.wantOutcome(b.makeOrder(0), held, 0)
	spare.wantFrames(b.plain[0], b.frames[0])
	// A report is given up after some seconds, so a stalled machine may need another order.
	wait.Until(t, "the report", func() bool {
		spare.wantOutcome(deleteOrder(b.hash(0), 31), none, 0)
		spare.wantOutcome(b.makeOrder(0), held, 0)
		return slices.ContainsFunc(b.meta.reportRequests(), func(q *pb.ReportRequest) bool { return protocol.Hash(q.Hash) == b.hash(1) })
	})
}

// A data piece is sent unverified, so its reader reports it. Parity is verified by its own node.
func TestARottenPieceIsFoundAndPassedOver(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	b := newStripeBedOf(t, stripeBlocks(), stripeParity+1, func() store.Dir { return store.Dir{Path: t.TempDir()} })
	for _, position := range []int{0, 1, stripeData} {
		flipByte(t, b.nodes[position], b.hash(position))
	}
	b.publish()
	wait.Until(t, "the quarantine of the rotten parity", func() bool {
		b.wantRead(b.nodes[2])
		_, err := b.nodes[stripeData].store.Stat(b.hash(stripeData))
		return err != nil
	})
	wait.Until(t, "the report", func() bool {
		b.wantRead(b.nodes[2])
		return slices.ContainsFunc(b.meta.reportRequests(), func(q *pb.ReportRequest) bool { return protocol.Hash(q.Hash) == b.hash(1) })
	})
	// A rotten file has another form too, but that must not end the stripe.
	for position := range 2 {
		b.nodes[position].wantOutcome(b.makeOrder(position), held, 0)
		b.nodes[position].wantFrames(b.plain[position], b.frames[position])
	}
}

func TestMakeStoresNothingThatARecipeGetsWrong(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	spare := b.addNode()
	o := b.makeOrder(4)
	o.Recipe.Stripe++
	spare.wantOutcome(o, failed, protocol.Corrupt)
	o.Recipe.Pieces = o.Recipe.Pieces[1:]
	spare.wantOutcome(o, failed, protocol.InvalidArgument)
	spare.wantEmpty()
}

func TestOrdersAboutStripesAreHandedBackWithoutMemory(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	spare := b.addNode()
	discharge, err := spare.charge(DefaultMaxMemory)
	if err != nil {
		t.Fatal(err)
	}
	spare.wantOutcome(b.parityOrder(), pb.Outcome_OUTCOME_HANDED_BACK, 0)
	spare.wantOutcome(b.makeOrder(0), pb.Outcome_OUTCOME_HANDED_BACK, 0)
	discharge()
	spare.wantOutcome(b.makeOrder(0), held, 0)
	spare.wantNoLease()
}
