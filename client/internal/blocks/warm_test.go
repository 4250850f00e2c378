package blocks

import (
	"bytes"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
)

// TestWarmCopy: one copy of a large block is warm, and readers ask for that one unless its node is much busier. Each node
// has the warm copy of some blocks, unless one is nearer to the writer.
func TestWarmCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.layout.Nodes[1].Zone = "own"
		var mu sync.Mutex
		var warm []protocol.NodeID
		for _, n := range w.nodes {
			n.setPut(func(ctx *fasthttp.RequestCtx) error {
				mu.Lock()
				defer mu.Unlock()
				if len(ctx.Request.Header.Peek(protocol.HeaderWarm)) > 0 {
					warm = append(warm, n.id)
				}
				return n.storeAndAck(ctx)
			})
		}
		store := func(plain []byte) (Ref, []protocol.NodeID) {
			p, _ := w.newEncodedBlock(plain)
			if _, err := w.fleet.Store(t.Context(), p, testVersion, Need{Redundancy: 3, Quorum: 3}, nil); err != nil {
				t.Fatal(err)
			}
			mu.Lock()
			defer mu.Unlock()
			got := warm
			warm = nil
			return Ref{Hash: p.Hash, Size: len(plain), Copies: []Copy{{Node: 3, Trusted: true}, {Node: 1, Trusted: true}, {Node: 2, Trusted: true}}}, got
		}
		asksFirst := func(r Ref, busy protocol.NodeID, requests int) protocol.NodeID {
			for _, n := range w.nodes {
				w.fleet.roster.healthOf(n.id).latency = time.Millisecond
			}
			w.fleet.roster.healthOf(busy).inflight = requests
			defer func() { w.fleet.roster.healthOf(busy).inflight = 0 }()
			return w.fleet.rankCopies(w.fleet.layouts.current.Load(), r)[0]
		}
		if _, got := store(make([]byte, maxWithoutWarm)); len(got) > 0 {
			t.Errorf("a small block has warm copies on %v", got)
		}
		var all []protocol.NodeID
		for i := range byte(20) {
			ref, got := store(bytes.Repeat([]byte{i}, maxWithoutWarm+1))
			if len(got) != 1 {
				t.Fatalf("block %d has warm copies on %v", i, got)
			}
			if n := asksFirst(ref, got[0], 2); n != got[0] {
				t.Errorf("block %d is warm on node %d, and is read from %d", i, got[0], n)
			}
			if asksFirst(ref, got[0], 2*warmBonus) == got[0] {
				t.Errorf("block %d is read from a busy node", i)
			}
			all = append(all, got[0])
		}
		if slices.Sort(all); len(slices.Compact(all)) != len(w.nodes) {
			t.Errorf("a node has no warm copy: %v", all)
		}
		w.fleet.cfg.Zone = "own"
		for i := range byte(10) {
			if _, got := store(bytes.Repeat([]byte{i}, maxWithoutWarm+2)); !slices.Equal(got, []protocol.NodeID{2}) {
				t.Errorf("block %d is warm on %v, not in the writer's zone", i, got)
			}
		}
	})
}
