package blocks

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// storeBlock stores a new block and returns the nodes that acknowledged it, after all uploads
// have ended.
func (w *world) storeBlock(i int) []protocol.NodeID {
	w.t.Helper()
	p, _ := w.newEncodedBlock([]byte{byte(i), byte(i >> 8)})
	defer p.Release()
	claims, err := w.fleet.Store(w.t.Context(), p, testVersion, Need{}, nil)
	if err != nil {
		w.t.Fatal(err)
	}
	w.waitForStragglers()
	return nodesOf(claims)
}

// waitForStragglers waits until the background uploads have ended.
func (w *world) waitForStragglers() {
	w.t.Helper()
	late := &w.fleet.stragglers
	wait.Until(w.t, "no straggler is left", func() bool {
		late.mu.Lock()
		defer late.mu.Unlock()
		return late.count == 0
	})
}

// TestWritersAvoid: blocks go to nodes that are up, and to others only if there is no
// quorum without them.
func TestWritersAvoid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, state := range []pb.NodeState{
			pb.NodeState_NODE_STATE_DRAINING, pb.NodeState_NODE_STATE_DRAINED, pb.NodeState_NODE_STATE_DOWN,
			pb.NodeState_NODE_STATE_MAINTENANCE, pb.NodeState_NODE_STATE_JOINING,
		} {
			w := newWorld(t, 5)
			w.layout.Nodes[0].State = state
			for i := range 10 {
				w.storeBlock(i)
			}
			if n := w.nodes[0].countRequests(); n != 0 {
				t.Errorf("a node that is %v was written to %d times", state, n)
			}
		}
		w := newWorld(t, 3)
		w.layout.Nodes[0].State, w.layout.Nodes[1].State = pb.NodeState_NODE_STATE_MAINTENANCE, pb.NodeState_NODE_STATE_DRAINING
		if got := w.storeBlock(1); len(got) < 2 {
			t.Errorf("stored at %v", got)
		}
	})
}

// TestFullNodesRead: for a while, new blocks go to a full node only if the other nodes do
// not suffice. Reads are not affected. When the node stores a block again, it no longer
// counts as full.
func TestFullNodesRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4)
		full := w.nodes[0]
		full.setPut(responseError(protocol.Full))
		for i := range 10 {
			if got := w.storeBlock(i); slices.Contains(got, 1) {
				t.Fatalf("a full node took a block: %v", got)
			}
		}
		if n := full.countRequests(); n != 1 {
			t.Errorf("a full node was asked %d times", n)
		}
		r := w.fleet.roster
		if !r.isHealthy(1) || r.hasRoom(1) {
			t.Errorf("a full node is well %v, has room %v", r.isHealthy(1), r.hasRoom(1))
		}
		plain := []byte("the block")
		full.setGet(respondWith(plain, false))
		if got, err := w.fleet.Fetch(t.Context(), Ref{Hash: protocol.HashOf(plain), Size: len(plain), Copies: []Copy{{Node: 1, Trusted: true}}}); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("reading from a full node: %q, %v", got, err)
		}
		r.beginExchange(1)
		r.endExchange(1, time.Second, nil)
		if r.hasRoom(1) {
			t.Error("a read made room")
		}
		r.noteStored(1)
		if !r.hasRoom(1) {
			t.Error("a node that took a block is full still")
		}
	})
}

// TestAllNodesTakeShardsOnceAFullClusterHasSpace: the copies of the first block reach only some of the nodes.
func TestAllNodesTakeShardsOnceAFullClusterHasSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, begun := newWorld(t, 4), time.Now()
		for _, n := range w.nodes {
			n.setPut(func(ctx *fasthttp.RequestCtx) error {
				if time.Since(begun) < time.Second {
					return refuseAsFull(ctx)
				}
				return n.storeAndAck(ctx)
			})
		}
		w.storeBlock(0)
		for n := range protocol.NodeID(len(w.nodes)) {
			if !w.fleet.roster.takesPieces(n + 1) {
				t.Errorf("node %d gets no shards", n+1)
			}
		}
	})
}

// TestStatesAreRenewed: a layout with a node that is not up is refreshed in the
// background.
func TestStatesAreRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.layout.Nodes[2].State = pb.NodeState_NODE_STATE_DOWN
		old, err := w.fleet.currentLayout(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		w.mu.Lock()
		w.layout.Nodes[2].State = pb.NodeState_NODE_STATE_UP
		w.mu.Unlock()
		if l, err := w.fleet.currentLayout(t.Context(), false); err != nil || l != old || w.layoutRequests() != 1 {
			t.Fatalf("a young layout was asked for %d times, %v", w.layoutRequests(), err)
		}
		aged := newLayout(old.response, time.Now().Add(-troubledAge-time.Second))
		w.fleet.layouts.current.Store(aged)
		if l, err := w.fleet.currentLayout(t.Context(), false); err != nil || l != aged {
			t.Fatalf("an old layout is not used on: %v", err)
		}
		wait.Until(t, "the node is up", func() bool { return w.fleet.layouts.current.Load().nodeState(3) == pb.NodeState_NODE_STATE_UP })
		if w.layoutRequests() != 2 {
			t.Errorf("asked %d times", w.layoutRequests())
		}
	})
}

// silence makes nodes 2 and 3 of three look as if they had responded to neither the leader nor this client.
func (w *world) silence() {
	w.layout.LayoutVersion++
	for i := range w.nodes[1:] {
		w.layout.Nodes[i+1].State = pb.NodeState_NODE_STATE_DOWN
		w.fleet.roster.beginExchange(protocol.NodeID(i + 2))
		w.fleet.roster.endExchange(protocol.NodeID(i+2), time.Second, protocol.Errorf(protocol.Unavailable, "no answer"))
		w.fleet.roster.nodes[protocol.NodeID(i+2)].until = time.Now().Add(-time.Second) // the penalty of one failure is short
	}
}

// TestSilentNodesAreNotAwaited: two of three nodes do not respond, and the leader knows that. A put does not try them
// in each round, because it would wait for them each time. This is also so if it has learnt that in line.
func TestSilentNodesAreNotAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, inLine := range []bool{false, true} {
			w := newWorld(t, 3)
			p, _ := w.newEncodedBlock([]byte("block"))
			defer p.Release()
			d := &delivery{fleet: w.fleet, encoded: p, version: testVersion, ctx: t.Context()}
			var ended sync.WaitGroup
			run := func() {
				if done, err := d.runRound(t.Context(), false); done || err != nil {
					t.Error(done, err)
				}
			}
			if inLine {
				p.Body = make([]byte, smallUpload) // A small block would pass.
				up := w.fleet.up
				up.Acquire(t.Context(), firstUp)
				ended.Go(run)
				synctest.Wait()
				w.silence()
				if _, err := w.fleet.fetchLayout(t.Context()); err != nil {
					t.Fatal(err)
				}
				up.Release(firstUp, time.Now(), false)
			} else {
				w.silence()
				ended.Go(run)
			}
			ended.Wait()
			if err := d.storeError(t.Context()); protocol.KindOf(err) != protocol.Unavailable || !strings.Contains(err.Error(), "blockservers 2, 3 are down") {
				t.Errorf("the put fails with %v", err)
			}
			if asked := w.nodes[1].countRequests() + w.nodes[2].countRequests(); asked > 0 {
				t.Errorf("the silent nodes were asked %d times", asked)
			}
		}
	})
}
