package blocks

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"
)

// respondAfter responds with plain after a pause.
func respondAfter(pause time.Duration, plain []byte) func(*fasthttp.RequestCtx) error {
	return func(ctx *fasthttp.RequestCtx) error {
		time.Sleep(pause)
		return respondWith(plain, false)(ctx)
	}
}

// TestHedgesFollowTheDistance: the client has read many local blocks, and now reads one that takes much longer.
func TestHedgesFollowTheDistance(t *testing.T) {
	const near, far, never = time.Millisecond, 100 * time.Millisecond, time.Minute
	for _, c := range []struct {
		name string
		// known is the first node's earlier response time, if it has one. Now it is silent for pause, and then sends at rate.
		known, pause time.Duration
		rate         int64
		// standIns is how many of the two nodes have no copy.
		standIns int
		// hedgedAt is when the second node is asked; 0 means never.
		hedgedAt time.Duration
	}{
		{"a distant shard", far, far, 0, 1, 0},
		{"a distant shard over a thin link", far, far, 256 << 10, 1, 0},
		{"the first shard of a distant node", 0, 3 * far, 256 << 10, 1, 0},
		{"a distant copy over a thin link", far, far, 256 << 10, 0, 0},
		{"a distant reconstruction", far, 3 * time.Second, 0, 2, 0},
		{"a distant shard that does not come", far, never, 0, 1, standInSilence},
		{"a distant copy that does not come", far, never, 0, 0, silentTrips * far},
		{"a distant copy that trickles", far, far, 100 << 10, 0, maxHedgeDelay + thinLinkFactor*time.Second},
		{"a near shard that is late", near, far, 0, 1, minHedgeDelay},
		{"a near reconstruction that is late", near, far, 0, 2, minHedgeDelay},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, plain := newWorld(t, 2), bytes.Repeat([]byte("x"), 1<<20)
				ref := w.refTo(plain)
				if c.known > 0 {
					w.nodes[0].setGet(respondAfter(c.known, plain))
					if _, err := w.fleet.Fetch(t.Context(), Ref{Hash: ref.Hash, Size: ref.Size, Copies: ref.Copies[:1]}); err != nil {
						t.Fatal(err)
					}
				}
				for range 2 * paceSamples {
					w.fleet.pace.recordDuration(near)
				}
				ref.Copies[0].StandIn = c.standIns == 2
				ref.Copies[1].StandIn, ref.Copies[1].Trusted = c.standIns > 0, false
				w.link.rate.Store(c.rate)
				begun, hedged := time.Now(), make(chan time.Duration, 1)
				w.nodes[0].setGet(respondAfter(c.pause, plain))
				w.nodes[1].setGet(func(ctx *fasthttp.RequestCtx) error {
					hedged <- time.Since(begun)
					return respondWith(plain, false)(ctx)
				})
				if got, err := w.fleet.Fetch(t.Context(), ref); err != nil || !bytes.Equal(got, plain) {
					t.Fatalf("%d bytes, %v", len(got), err)
				}
				close(hedged)
				if at := <-hedged; at.Truncate(minHedgeDelay) != c.hedgedAt {
					t.Errorf("the second node is asked after %v, want %v", at, c.hedgedAt)
				}
			})
		})
	}
}
