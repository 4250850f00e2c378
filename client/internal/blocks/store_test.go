package blocks

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

var testVersion = protocol.Version{Generation: 1, Counter: 9}

// newEncodedBlock wraps plain. freed becomes true when the last holder releases it.
func (w *world) newEncodedBlock(plain []byte) (p *EncodedBlock, freed *atomic.Bool) {
	freed = &atomic.Bool{}
	p = &EncodedBlock{Hash: protocol.HashOf(plain), Plain: len(plain), Body: w.codec.Encode(nil, plain), Free: func() {
		if freed.Swap(true) {
			w.t.Error("a parcel was freed twice")
		}
	}}
	p.Hold()
	return p, freed
}

func nodesOf(claims []protocol.Claim) []protocol.NodeID {
	var out []protocol.NodeID
	for _, c := range claims {
		out = append(out, c.Node)
	}
	slices.Sort(out)
	return out
}

// TestQuorumAndStragglers: Store returns at the quorum, the claim of the third copy comes
// later, and the parcel is kept until then.
func TestQuorumAndStragglers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		hold := make(chan struct{})
		slow := w.nodes[1]
		slow.setPut(func(ctx *fasthttp.RequestCtx) error {
			<-hold
			return slow.storeAndAck(ctx)
		})
		plain := bytes.Repeat([]byte("block"), 1000)
		p, freed := w.newEncodedBlock(plain)
		late := make(chan protocol.Claim, 1)
		claims, err := w.fleet.Store(t.Context(), p, testVersion, Need{}, func(c protocol.Claim) { late <- c })
		if err != nil || !slices.Equal(nodesOf(claims), []protocol.NodeID{1, 3}) {
			t.Fatalf("claims %v, %v", claims, err)
		}
		for _, c := range claims {
			if c.Hash != p.Hash || c.Version != testVersion || int(c.PlainSize) != len(plain) || int(c.StoredSize) != len(p.Body) {
				t.Errorf("claim %+v", c)
			}
		}
		p.Release()
		if freed.Load() {
			t.Error("the parcel was freed while a straggler sends it")
		}
		close(hold)
		if c := <-late; c.Node != 2 {
			t.Errorf("late is %+v", c)
		}
		wait.Until(t, "the parcel is freed", freed.Load)
		w.fleet.QueueClaims(claims...)
		wait.Until(t, "late claims are told", func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return len(w.told) == 1 && len(w.told[0].GetClaims()) == 2 && len(w.told[0].GetBlocks().GetPlainSizes()) == 1
		})
	})
}

// TestStragglersAreBounded: if the background budget is used up, Store waits for the last
// copy.
func TestStragglersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.fleet.stragglers.limit = 1
		firstHold, secondHold := make(chan struct{}), make(chan struct{})
		first, _ := w.newEncodedBlock([]byte("one is always let through"))
		second, _ := w.newEncodedBlock([]byte("the next has to wait"))
		slow := w.nodes[2]
		slow.setPut(func(ctx *fasthttp.RequestCtx) error {
			if bytes.HasSuffix(ctx.Path(), []byte(second.Hash.String())) {
				<-secondHold
			} else {
				<-firstHold
			}
			return slow.storeAndAck(ctx)
		})
		if claims, err := w.fleet.Store(t.Context(), first, testVersion, Need{}, nil); err != nil || len(claims) != 2 {
			t.Fatalf("%v, %v", claims, err)
		}
		first.Release()
		defer second.Release()
		done := make(chan []protocol.Claim, 1)
		go func() {
			claims, _ := w.fleet.Store(t.Context(), second, testVersion, Need{}, nil)
			done <- claims
		}()
		wait.Until(t, "all nodes are asked", func() bool { return slow.countRequests() == 2 })
		select {
		case <-done:
			t.Error("Store left a straggler beyond the budget")
		default:
		}
		// The first straggler holds the budget until the second Store has returned.
		close(secondHold)
		if claims := <-done; len(claims) != 3 {
			t.Errorf("claims %v", claims)
		}
		close(firstHold)
	})
}

// TestRefusedPass: if the nodes refuse the client's pass, Store asks for a new one, and gives up if that
// is refused too.
func TestRefusedPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.setPass("old")
		for _, n := range w.nodes {
			n.setPut(func(ctx *fasthttp.RequestCtx) error {
				if pass, _ := base64.RawURLEncoding.DecodeString(string(ctx.Request.Header.Peek(protocol.HeaderPass))); string(pass) != "good" {
					return protocol.Errorf(protocol.Unauthorized, "the pass %q is refused", pass)
				}
				return n.storeAndAck(ctx)
			})
		}
		if _, err := w.fleet.currentLayout(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		for _, pass := range []string{"good", "bad"} {
			w.setPass(pass)
			p, _ := w.newEncodedBlock([]byte(pass))
			_, err := w.fleet.Store(t.Context(), p, testVersion, Need{}, nil)
			if (err == nil) != (pass == "good") || err != nil && protocol.KindOf(err) != protocol.Unauthorized {
				t.Errorf("with a %s pass: %v", pass, err)
			}
			p.Release()
			w.fleet.layouts.current.Store(nil) // the next Store gets another pass at once
		}
	})
}

// TestFallback: if a preferred node fails, another one is used, and the failed node is
// tried last.
func TestFallback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 5)
		w.nodes[0].setPut(responseError(protocol.Full))
		w.nodes[1].setPut(responseError(protocol.Disk))
		for i := range 5 {
			p, _ := w.newEncodedBlock([]byte{byte(i)})
			claims, err := w.fleet.Store(t.Context(), p, testVersion, Need{}, nil)
			p.Release()
			if err != nil || len(claims) < 2 || slices.ContainsFunc(claims, func(c protocol.Claim) bool { return c.Node < 3 }) {
				t.Errorf("put %d: %v, %v", i, nodesOf(claims), err)
			}
			w.waitForStragglers()
		}
		if a, b := w.nodes[0].countRequests(), w.nodes[1].countRequests(); a != 1 || b != 1 {
			t.Errorf("the failed nodes were asked %d and %d times", a, b)
		}
	})
}

// TestBadAcknowledgements: a response that does not name the right block and node does not
// count.
func TestBadAcknowledgements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		for name, spoil := range map[string]func(*pb.Ack){
			"another block": func(a *pb.Ack) { a.Hash[5] ^= 1 },
			"half a hash":   func(a *pb.Ack) { a.Hash = a.Hash[:16] },
			"another node":  func(a *pb.Ack) { a.Node = 77 },
		} {
			w.waitForStragglers() // an upload of the previous case may still run, and would be recorded in the new roster
			w.fleet.roster = newRoster()
			liar := w.nodes[0]
			liar.setPut(func(ctx *fasthttp.RequestCtx) error {
				a := liar.newAck(ctx)
				spoil(a)
				return rpc.Reply(ctx, 201, a)
			})
			p, _ := w.newEncodedBlock([]byte(name))
			claims, err := w.fleet.Store(t.Context(), p, testVersion, Need{}, nil)
			p.Release()
			if err != nil || !slices.Equal(nodesOf(claims), []protocol.NodeID{2, 3}) {
				t.Errorf("%s: %v, %v", name, claims, err)
			}
		}
	})
}

func TestTooFewNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		for _, n := range w.nodes[1:] {
			n.setPut(responseError(protocol.Full))
		}
		p, freed := w.newEncodedBlock([]byte("block"))
		ctx, cancel := context.WithCancel(t.Context())
		rounds := 0
		w.nodes[2].setPut(func(*fasthttp.RequestCtx) error {
			if rounds++; rounds == 2 {
				cancel()
			}
			return protocol.Errorf(protocol.Full, "says the fake")
		})
		_, err := w.fleet.Store(ctx, p, testVersion, Need{}, nil)
		if protocol.KindOf(err) != protocol.Canceled || !errors.Is(err, context.Canceled) {
			t.Errorf("canceled between rounds: %v", err)
		}
		p.Release()
		if !freed.Load() {
			t.Error("the parcel is still held")
		}
		d := delivery{fleet: w.fleet, encoded: p, causes: []error{
			protocol.Errorf(protocol.Unavailable, "one is down"), protocol.Errorf(protocol.Full, "one is full"),
		}}
		if err := d.storeError(t.Context()); protocol.KindOf(err) != protocol.Full {
			t.Errorf("down and full: %v", err)
		}
	})
}

// TestLive: simultaneous callers share requests.
func TestLive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		known := protocol.HashOf([]byte("known"))
		w.live[known] = true
		w.hold = make(chan struct{})
		var wg sync.WaitGroup
		for i := range 500 {
			wg.Go(func() {
				h := protocol.HashOf([]byte{byte(i), byte(i >> 8)})
				if i%2 == 0 {
					h = known
				}
				if got := w.fleet.IsLive(t.Context(), "bucket", h); got != (i%2 == 0) {
					t.Errorf("hash %d is live: %v", i, got)
				}
			})
		}
		wait.Until(t, "all have asked", func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			asks := w.fleet.asks.(*queries[Prepared])
			asks.mu.Lock()
			defer asks.mu.Unlock()
			return len(w.prepared) == 1 && w.prepared[0]+len(asks.waiting["bucket"]) == 500
		})
		close(w.hold)
		wg.Wait()
		w.mu.Lock()
		if most := slices.Max(w.prepared); most > maxAsk || len(w.prepared) > 4 {
			t.Errorf("500 questions became %d requests of up to %d", len(w.prepared), most)
		}
		w.mu.Unlock()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if w.fleet.IsLive(ctx, "bucket", protocol.HashOf(nil)) {
			t.Error("a canceled question was answered yes")
		}
	})
}

func TestRoster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoster()
		if !r.isHealthy(1) || r.expectedTime(1) != 0 {
			t.Error("a node never met is well and costs nothing")
		}
		for range 20 {
			r.beginExchange(1)
			r.endExchange(1, time.Second, protocol.Errorf(protocol.Unavailable, "down"))
		}
		if r.isHealthy(1) {
			t.Error("a node that failed is asked last")
		}
		if left := time.Until(r.nodes[1].until); left > maxPenalty {
			t.Errorf("the penalty is %v", left)
		}
		r.nodes[1].until = time.Now().Add(-time.Second)
		if !r.isHealthy(1) {
			t.Error("after the penalty a node is tried again")
		}
		r.beginExchange(1)
		if r.isHealthy(1) {
			t.Error("two exchanges at once try a node that failed")
		}
		r.endExchange(1, 10*time.Millisecond, nil)
		if !r.isHealthy(1) || r.expectedTime(1) != 10*time.Millisecond {
			t.Errorf("after a success: well %v, cost %v", r.isHealthy(1), r.expectedTime(1))
		}
		r.beginExchange(1)
		r.endExchange(1, 0, protocol.Errorf(protocol.NotFound, "no such block"))
		r.beginExchange(1)
		r.endExchange(1, 0, protocol.Errorf(protocol.Canceled, "given up"))
		if !r.isHealthy(1) {
			t.Error("a missing copy or a canceled call speaks against the node")
		}
	})
}

func TestPace(t *testing.T) {
	var p pace
	if p.hedgeDelay() != firstHedgeDelay || !p.takeHedge() {
		t.Error("before there are samples")
	}
	for range paceSamples {
		p.recordDuration(20 * time.Millisecond)
	}
	if p.hedgeDelay() != 40*time.Millisecond {
		t.Errorf("patience is %v", p.hedgeDelay())
	}
	spent := 0
	for p.takeHedge() {
		spent++
	}
	if spent != paceSamples*hedgeShare/100 {
		t.Errorf("%d second requests for %d fetches", spent, paceSamples)
	}
	for range 1_000_000 / hedgeShare {
		p.recordDuration(time.Microsecond)
	}
	if p.hedgeDelay() != minHedgeDelay || p.budget != hedgeBurst {
		t.Errorf("patience %v, budget %d", p.hedgeDelay(), p.budget)
	}
}

func TestBuffers(t *testing.T) {
	var b Buffers
	for _, n := range []int{0, 1, 1024, 1536, 1537, 1 << 20, MaxEncoded(1 << 20), protocol.MaxBlockSize, MaxEncoded(protocol.MaxBlockSize), 40 << 20} {
		p := b.Get(n)
		if len(p) != n || n > 64<<10 && n <= protocol.MaxBlockSize && cap(p) > 2*n {
			t.Errorf("%d bytes: length %d, capacity %d", n, len(p), cap(p))
		}
		b.Put(p)
		b.Put(make([]byte, n))
	}
	if sizeClass(MaxEncoded(1<<20)) != sizeClass(1<<20) {
		t.Error("a block's zstd form is of another class than the block")
	}
	codec, err := NewCodec()
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range []int{1, 1000, 1 << 17, 1<<20 + 1, protocol.MaxBlockSize} {
		noise := make([]byte, n)
		x := uint64(n)
		for i := range noise {
			x = x*6364136223846793005 + 1442695040888963407
			noise[i] = byte(x >> 56)
		}
		body := codec.Encode(nil, noise)
		if len(body) > MaxEncoded(n) {
			t.Errorf("%d bytes became %d, more than %d", n, len(body), MaxEncoded(n))
		}
		got, err := codec.Decode(make([]byte, n), body)
		if err != nil || !bytes.Equal(got, noise) {
			t.Errorf("%d bytes came back as %d, %v", n, len(got), err)
		}
	}
}

// TestJoinSome: causes that differ only in the id of the request appear once in the error, and only the last few are kept.
func TestJoinSome(t *testing.T) {
	var causes []error
	for i := range 30 {
		causes = append(causes, fmt.Errorf("cause %d (request a-%d)", i/3, i))
	}
	if got, want := joinLastCauses(causes).Error(), "cause 4 (request a-14)\ncause 5 (request a-17)\ncause 6 (request a-20)\ncause 7 (request a-23)\ncause 8 (request a-26)\ncause 9 (request a-29)"; got != want {
		t.Errorf("joined %q, not %q", got, want)
	}
}
