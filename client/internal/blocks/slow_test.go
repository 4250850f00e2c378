package blocks

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"
)

// TestSlowDiskOfOwnZone: reads leave the client's zone while its node is slow, and come back.
func TestSlowDiskOfOwnZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.fleet.cfg.Zone, w.layout.Nodes[0].Zone = "here", "here"
		plain, near := []byte("a block"), w.nodes[0]
		answerAfter := func(n *node, took time.Duration) {
			n.setGet(func(ctx *fasthttp.RequestCtx) error {
				time.Sleep(took)
				return answerWith(plain, false)(ctx)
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
			answerAfter(n, 2*time.Millisecond)
		}
		answerAfter(near, 100*time.Millisecond)
		check("slow", 1)
		check("still slow", 1)
		answerAfter(near, 3*time.Millisecond)
		check("well again", 50)
	})
}
