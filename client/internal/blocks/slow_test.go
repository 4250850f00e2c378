package blocks

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
)

// TestSlowDiskOfOwnZone: reads leave the client's zone while its node is slow, and come back.
func TestSlowDiskOfOwnZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.fleet.cfg.Zone, w.layout.Nodes[0].Zone = "here", "here"
		plain, near := []byte("a block"), w.nodes[0]
		respondAfter := func(n *node, took time.Duration) {
			n.setGet(func(ctx *fasthttp.RequestCtx) error {
				time.Sleep(took)
				return respondWith(plain, false)(ctx)
			})
		}
		check := func(what string, wantNear int) {
			t.Helper()
			before := near.countRequests()
			for range 50 {
				if _, err := w.fleet.Fetch(t.Context(), w.refTo(plain)); err != nil {
					t.Fatal(err)
				}
			}
			if got := near.countRequests() - before; got != wantNear {
				t.Errorf("%s: %d of 50 reads went to the own zone, want %d", what, got, wantNear)
			}
			time.Sleep(2 * retrySlow)
		}
		for _, n := range w.nodes {
			respondAfter(n, 2*time.Millisecond)
		}
		respondAfter(near, 100*time.Millisecond)
		check("slow", slowInARow)
		check("still slow", 1)
		respondAfter(near, 3*time.Millisecond)
		check("well again", 50)
		w.fleet.roster.beginExchange(1)
		w.fleet.roster.endExchange(1, time.Second, nil)
		check("after one stall", 50)
	})
}

// TestWritesGoAroundALaggingNode: node 3 of 4 takes a second for each block, and there is no room for slow copies.
func TestWritesGoAroundALaggingNode(t *testing.T) {
	for _, c := range []struct {
		zones    string
		replaces bool
	}{{"aaaa", true}, {"abcc", true}, {"abcd", true}, {"abca", false}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 4)
			for i, n := range w.layout.Nodes {
				n.Zone = c.zones[i : i+1]
			}
			slow, spare := w.nodes[2], w.nodes[3]
			slow.setPut(func(ctx *fasthttp.RequestCtx) error {
				time.Sleep(time.Second)
				return slow.storeAndAck(ctx)
			})
			w.fleet.stragglers.held = w.fleet.stragglers.limit
			for i := range 5 {
				w.storeBlock(i)
			}
			wantSpare := 0
			if c.replaces {
				wantSpare = 4
			}
			if spare.countRequests() != wantSpare || slow.countRequests() != 5-wantSpare {
				t.Errorf("zones %s: the slow node got %d of 5 blocks and the spare %d", c.zones, slow.countRequests(), spare.countRequests())
			}
			time.Sleep(avoidLagging)
			if w.storeBlock(5); spare.countRequests() != wantSpare {
				t.Errorf("zones %s: the slow node is not tried again", c.zones)
			}
		})
	}
}

func TestLargeStragglersLeaveRoomForSmallOnes(t *testing.T) {
	s := stragglers{limit: 16 << 20}
	for range 16 {
		s.tryAdd(1 << 20)
	}
	if !s.tryAdd(smallStraggler) || s.held > s.limit {
		t.Errorf("with %d of %d bytes held, a small put waits for its slowest copy", s.held, s.limit)
	}
}

// TestNewClientAvoidsASlowDisk: the client has seen nothing itself, and the slow node has the only trusted copy, as with
// a coded block.
func TestNewClientAvoidsASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, plain := newWorld(t, 4), []byte("a block")
		w.layout.Nodes[0].Slow = true
		ref := w.refTo(plain)
		ref.Copies = []Copy{{Node: 1, Trusted: true}, {Node: 2}}
		w.nodes[0].setGet(respondWith(plain, false))
		w.nodes[1].setGet(func(ctx *fasthttp.RequestCtx) error {
			if got := string(ctx.Request.Header.Peek(protocol.HeaderAvoid)); got != w.layout.Nodes[0].Address {
				t.Errorf("the stand-in is to avoid %q", got)
			}
			return respondWith(plain, false)(ctx)
		})
		w.storeBlock(0)
		synctest.Wait()
		if _, err := w.fleet.Fetch(t.Context(), ref); err != nil || w.nodes[0].countRequests() != 0 || w.nodes[3].countRequests() != 1 {
			t.Errorf("%v; the slow node got %d requests, and the spare %d", err, w.nodes[0].countRequests(), w.nodes[3].countRequests())
		}
		w.nodes[1].setGet(func(*fasthttp.RequestCtx) error { return protocol.Errorf(protocol.Busy, "not now") })
		if _, err := w.fleet.Fetch(t.Context(), ref); err != nil {
			t.Errorf("only the slow node can serve the block: %v", err)
		}
	})
}

// TestSlowMarkOutlastsAnElection: the first layout of a new leader names no slow node.
func TestSlowMarkOutlastsAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4)
		w.layout.Nodes[0].Slow = true
		w.storeBlock(0)
		synctest.Wait()
		w.layout.Nodes[0].Slow = false
		time.Sleep(2 * layoutAge)
		if l, err := w.fleet.currentLayout(t.Context(), true); err != nil || l.avoid != "" || l.maxAge() != troubledAge {
			t.Fatalf("want the new layout, and another one soon: %v", err)
		}
		for want := range 2 {
			w.storeBlock(0)
			synctest.Wait()
			if got := w.nodes[0].countRequests(); got != want {
				t.Errorf("the node has got %d requests, want %d", got, want)
			}
			time.Sleep(avoidLagging)
		}
	})
}
