package blocks

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (w *world) refTo(plain []byte) Ref {
	r := Ref{Hash: protocol.HashOf(plain), Size: len(plain)}
	for _, n := range w.nodes {
		r.Copies = append(r.Copies, Copy{Node: n.id, Trusted: true})
	}
	return r
}

// TestLyingNodes: whatever a node sends, Fetch returns the right block or an error.
func TestLyingNodes(t *testing.T) {
	plain := []byte(strings.Repeat("the block that was asked for ", 500))
	codec, err := NewCodec()
	if err != nil {
		t.Fatal(err)
	}
	zstd := func(b []byte) []byte { return codec.Encode(nil, b) }
	good, bomb := zstd(plain), zstd(make([]byte, 64<<20))
	flipped := bytes.Clone(good)
	flipped[len(flipped)/2] ^= 1
	flippedKind := protocol.HashMismatch
	if _, err := codec.Decode(make([]byte, len(plain)), flipped); err != nil {
		flippedKind = protocol.KindOf(err)
	}
	for _, lie := range []struct {
		name string
		get  func(*fasthttp.RequestCtx) error
		// reported is the cause in the report to the leader, if there is one.
		reported protocol.Kind
	}{
		{"other bytes", respondWith(zstd(bytes.ToUpper(plain)), true), protocol.HashMismatch},
		{"other plain bytes", respondWith(bytes.ToUpper(plain), false), protocol.HashMismatch},
		{"nothing with a success", respondWith(nil, false), protocol.ShortBody},
		{"nothing called zstd", respondWith(nil, true), protocol.ShortBody},
		{"half of it", respondWith(plain[:len(plain)/2], false), protocol.ShortBody},
		{"half of a frame", respondWith(good[:len(good)/2], true), protocol.Corrupt},
		{"a flipped bit", respondWith(flipped, true), flippedKind},
		{"too much", respondWith(append(bytes.Clone(plain), "more"...), false), protocol.SizeExceeded},
		{"two frames", respondWith(append(bytes.Clone(good), good...), true), protocol.SizeExceeded},
		{"a bomb", respondWith(bomb, true), protocol.SizeExceeded},
		{"plain called zstd", respondWith(plain, true), protocol.Corrupt},
		{"zstd called plain", respondWith(good, false), protocol.ShortBody},
		{"not found", responseError(protocol.NotFound), protocol.NotFound},
		{"quarantined", responseError(protocol.Quarantined), protocol.Quarantined},
		{"busy", responseError(protocol.Busy), 0},
		{"internal", responseError(protocol.Internal), 0},
	} {
		t.Run(lie.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 2)
				liar, honest := w.nodes[0], w.nodes[1]
				liar.setGet(lie.get)
				honest.setGet(respondWith(good, true))
				wait.Until(t, "the liar is asked", func() bool {
					got, err := w.fleet.Fetch(t.Context(), w.refTo(plain))
					if err != nil || !bytes.Equal(got, plain) {
						t.Fatalf("with one honest node: %d bytes, %v", len(got), err)
					}
					w.fleet.cfg.Buffers.Put(got)
					return liar.countRequests() > 0
				})
				if lie.reported != 0 {
					wait.Until(t, "it is reported, once", func() bool { return w.copyReports()["1 "+lie.reported.String()] == 1 })
				} else if r := w.copyReports(); len(r) != 0 {
					t.Errorf("reported %v", r)
				}
				honest.setGet(lie.get)
				want := protocol.DataLost
				if lie.reported == 0 {
					want = protocol.Unavailable
				}
				_, err := w.fleet.Fetch(t.Context(), w.refTo(plain))
				if protocol.KindOf(err) != want || !strings.Contains(err.Error(), protocol.HashOf(plain).String()) {
					t.Errorf("with none: %v", err)
				}
			})
		})
	}
}

// TestHedge: if one node does not respond, the block is also requested from a second node.
func TestHedge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		plain := []byte("the block")
		hold := make(chan struct{})
		for _, n := range w.nodes {
			n.setGet(func(ctx *fasthttp.RequestCtx) error {
				first := n.countRequests() == 1 && w.nodes[0].countRequests()+w.nodes[1].countRequests() == 1
				if first {
					<-hold
				}
				return respondWith(plain, false)(ctx)
			})
		}
		got, err := w.fleet.Fetch(t.Context(), w.refTo(plain))
		if err != nil || !bytes.Equal(got, plain) {
			t.Errorf("%q, %v", got, err)
		}
		close(hold)
	})
}

func TestAStalledFetchAsksEveryCopyWithoutABudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, plain := newWorld(t, 3), []byte("the block")
		for range paceSamples {
			w.fleet.pace.recordDuration(time.Millisecond)
		}
		w.fleet.pace.budget = 0
		hold := make(chan struct{})
		defer close(hold)
		for _, n := range w.nodes[:2] {
			n.setGet(func(*fasthttp.RequestCtx) error {
				<-hold
				return nil
			})
		}
		w.nodes[2].setGet(respondWith(plain, false))
		ref, begun := w.refTo(plain), time.Now()
		ref.Copies[2].Trusted = false
		got, err := w.fleet.Fetch(t.Context(), ref)
		if took := time.Since(begun); err != nil || !bytes.Equal(got, plain) || took != minHedgeDelay+2*maxHedgeDelay {
			t.Errorf("%q, %v after %v", got, err, took)
		}
	})
}

// TestLosersOfARace: a node that loses a race, or whose caller gives up, does not count as failing.
// One that was overtaken is asked last until it responds. It fails if it never does.
func TestLosersOfARace(t *testing.T) {
	const never = 2 * DefaultExchangeTimeout
	for _, c := range []struct {
		name                   string
		first, second, givesUp time.Duration
		firstFails             bool
	}{
		{"the hedge loses", 2 * firstHedgeDelay, never, never, false},
		{"the hedge wins", 4 * firstHedgeDelay, 0, never, false},
		{"the first hangs", never, 0, never, true},
		{"the caller gives up", never, never, 2 * firstHedgeDelay, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, plain := newWorld(t, 2), []byte("the block")
				for i, takes := range []time.Duration{c.first, c.second} {
					w.nodes[i].setGet(func(ctx *fasthttp.RequestCtx) error {
						time.Sleep(takes)
						return respondWith(plain, false)(ctx)
					})
				}
				ref := w.refTo(plain)
				ref.Copies[1].Trusted = false
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(c.givesUp, cancel)
				if _, err := w.fleet.Fetch(ctx, ref); (err == nil) != (c.givesUp == never) {
					t.Fatal(err)
				}
				cancel()
				synctest.Wait()
				r := w.fleet.roster
				if !r.isHealthy(1) || !r.isHealthy(2) || w.nodes[1].countRequests() != 1 {
					t.Errorf("healthy: %v and %v, after %d hedges", r.isHealthy(1), r.isHealthy(2), w.nodes[1].countRequests())
				}
				asksFirst := func() protocol.NodeID { return w.fleet.rankCopies(w.fleet.layouts.current.Load(), ref)[0] }
				if overtaken := c.second == 0; overtaken != (asksFirst() == 2) {
					t.Errorf("right after the race, node %d is asked first", asksFirst())
				}
				time.Sleep(DefaultExchangeTimeout)
				if r.hangs(1) != c.firstFails || r.isOvertaken(1) || r.hangs(2) || !c.firstFails && asksFirst() != 1 {
					t.Errorf("in the end: %+v and %+v", r.nodes[1], r.nodes[2])
				}
			})
		})
	}
}

func TestFetchCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		ctx, cancel := context.WithCancel(t.Context())
		hold := make(chan struct{})
		w.nodes[0].setGet(func(*fasthttp.RequestCtx) error {
			cancel()
			<-hold
			return nil
		})
		_, err := w.fleet.Fetch(ctx, w.refTo([]byte("block")))
		if protocol.KindOf(err) != protocol.Canceled || !errors.Is(err, context.Canceled) {
			t.Errorf("a canceled fetch: %v", err)
		}
		close(hold)
		if _, err := w.fleet.Fetch(t.Context(), Ref{Hash: protocol.Hash{1}, Size: 5}); protocol.KindOf(err) != protocol.DataLost {
			t.Errorf("a block without copies: %v", err)
		}
	})
}

// TestOrderByPlace: a client prefers healthy nodes to others, then nodes on its own host,
// then nodes in its own zone, then nodes that will stay. Each rule outweighs all later
// ones.
func TestOrderByPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 6)
		w.fleet.cfg.Zone = "here"
		for i, change := range []func(*pb.BlockNode){
			func(n *pb.BlockNode) { n.Zone, n.State = "here", pb.NodeState_NODE_STATE_DOWN },
			func(n *pb.BlockNode) { n.Address, n.Zone = "192.0.2.1:1", "there" },
			func(n *pb.BlockNode) { n.Address, n.Zone = "192.0.2.1:1", "here" },
			func(n *pb.BlockNode) { n.Zone, n.State = "there", pb.NodeState_NODE_STATE_MAINTENANCE },
			func(n *pb.BlockNode) { n.Zone = "there" },
			func(n *pb.BlockNode) { n.Zone, n.State = "here", pb.NodeState_NODE_STATE_DRAINING },
		} {
			change(w.layout.Nodes[i])
		}
		l, err := w.fleet.currentLayout(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := w.fleet.rankCopies(l, w.refTo([]byte("x"))), []protocol.NodeID{6, 5, 4, 3, 2, 1}; !slices.Equal(got, want) {
			t.Errorf("the order is %v, want %v: healthy, this host, this zone, staying", got, want)
		}
		w.fleet.cfg.Zone = ""
		if got, want := w.fleet.rankCopies(l, w.refTo([]byte("x"))), []protocol.NodeID{5, 4, 6, 2, 3, 1}; !slices.Equal(got, want) {
			t.Errorf("a client that stands nowhere goes by %v, want %v", got, want)
		}
	})
}

func TestOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 5)
		l, err := w.fleet.currentLayout(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		r := w.fleet.roster
		for i, waiting := range []int{4, 0, 2, 0, 1} {
			h := r.healthOf(protocol.NodeID(i + 1))
			h.latency, h.inflight = time.Millisecond, waiting
		}
		ref := w.refTo([]byte("x"))
		ref.Copies[1].Trusted = false
		r.beginExchange(4)
		r.endExchange(4, 0, protocol.Errorf(protocol.Unavailable, "down"))
		if got, want := w.fleet.rankCopies(l, ref), []protocol.NodeID{5, 3, 1, 2, 4}; !slices.Equal(got, want) {
			t.Errorf("the order is %v, want %v: in health, trusted, quickest first", got, want)
		}
	})
}

// FuzzDecode tests the decoder with arbitrary responses of a node.
func FuzzDecode(f *testing.F) {
	codec, err := NewCodec()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(codec.Encode(nil, []byte("a block")), 7)
	f.Add(codec.Encode(nil, make([]byte, 100_000)), 100)
	f.Add([]byte("\x50\x2a\x4d\x18\x04\x00\x00\x00skip"), 4)
	f.Fuzz(func(t *testing.T, body []byte, size int) {
		size = max(0, min(size, 1<<20))
		dst := make([]byte, size)
		got, err := codec.Decode(dst, body)
		if err == nil && len(got) > size {
			t.Fatalf("%d bytes were decoded into %d", len(got), size)
		}
		if k := protocol.KindOf(err); err != nil && k != protocol.Corrupt && k != protocol.SizeExceeded {
			t.Fatalf("kind %v", k)
		}
	})
}
