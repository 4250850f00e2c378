package blocks

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// putMany uploads count blocks of 1 MiB to node 1 at once, and returns how many have failed.
func (w *world) putMany(count int) int {
	l, err := w.fleet.currentLayout(w.t.Context(), false)
	if err != nil {
		w.t.Fatal(err)
	}
	var all sync.WaitGroup
	var failed atomic.Int32
	body := make([]byte, 1<<20)
	for range count {
		all.Go(func() {
			p := &EncodedBlock{Plain: len(body), Body: body}
			if _, err := w.fleet.putBlock(w.t.Context(), l, 1, p, putRequest{version: testVersion}); err != nil {
				failed.Add(1)
			}
		})
	}
	all.Wait()
	return int(failed.Load())
}

// slowDisk makes node 1 take 100 ms for each block, and refuse more than slots at once. The result is the most that it
// was sent at once.
func (w *world) slowDisk(slots int32) *atomic.Int32 {
	var mu sync.Mutex
	var now, most atomic.Int32
	w.nodes[0].setPut(func(ctx *fasthttp.RequestCtx) error {
		ctx.PostBody() // A connection in memory has no buffer for an early response.
		mu.Lock()
		n := now.Add(1)
		most.Store(max(most.Load(), n))
		mu.Unlock()
		defer now.Add(-1)
		if n > slots {
			return protocol.Errorf(protocol.Busy, "says the fake")
		}
		time.Sleep(100 * time.Millisecond)
		return w.nodes[0].storeAndAck(ctx)
	})
	return &most
}

func TestNodeWindowFollowsDisksAndMemory(t *testing.T) {
	for _, c := range []struct{ disks, bad, memoryMiB, want uint32 }{{0, 0, 0, 2}, {1, 0, 256, 2}, {4, 1, 256, 6}, {4, 0, 8, 4}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			w.fleet.cfg.DiskBytes = 2 << 20
			n := w.layout.Nodes[0]
			n.Disks, n.BadDisks, n.MemoryBytes = c.disks, c.bad, uint64(c.memoryMiB)<<20
			most := w.slowDisk(100)
			if failed := w.putMany(10); failed > 0 || most.Load() != int32(c.want) {
				t.Errorf("%+v: the node got %d blocks at once, and %d have failed", c, most.Load(), failed)
			}
		})
	}
}

func TestUploadsWaitForABusyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.fleet.cfg.DiskBytes = 12 << 20
		w.slowDisk(6)
		if failed := w.putMany(24); failed > 0 {
			t.Errorf("%d uploads have failed", failed)
		}
		window := w.fleet.windowOf(w.layout.Nodes[0]).gate
		if window.Limit() > 9<<20 {
			t.Errorf("the busy node still gets %d bytes at once", window.Limit())
		}
		w.slowDisk(100)
		w.putMany(64)
		if window.Limit() != 12<<20 {
			t.Errorf("the node is no longer busy, and gets %d bytes at once", window.Limit())
		}
	})
}

func TestWaitingUploadsFailWithAHungNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, hold := newWorld(t, 1), make(chan struct{})
		defer close(hold)
		w.fleet.cfg.DiskBytes = 2 << 20
		w.nodes[0].setPut(func(*fasthttp.RequestCtx) error {
			<-hold
			return protocol.Errorf(protocol.Unavailable, "too late")
		})
		begun := time.Now()
		if failed := w.putMany(10); failed != 10 || time.Since(begun) > 2*DefaultExchangeTimeout {
			t.Errorf("%d of 10 uploads have failed after %v", failed, time.Since(begun))
		}
	})
}

func TestCapacityFollowsTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		var reported atomic.Int64
		w.fleet.cfg.CapacityChanged = func() { reported.Store(w.fleet.Capacity().Disks) }
		w.storeBlock(0)
		if reported.Load() != 3 {
			t.Errorf("three nodes count as %d disks", reported.Load())
		}
		w.mu.Lock()
		w.layout = proto.CloneOf(w.layout)
		w.layout.Nodes = append(w.layout.Nodes,
			&pb.BlockNode{Node: 4, State: pb.NodeState_NODE_STATE_UP, Disks: 12}, &pb.BlockNode{Node: 5, State: pb.NodeState_NODE_STATE_DOWN, Disks: 12})
		w.mu.Unlock()
		time.Sleep(2 * quietAge)
		w.storeBlock(1)
		synctest.Wait()
		if reported.Load() != 15 {
			t.Errorf("after a node with 12 disks has joined, %d disks count", reported.Load())
		}
	})
}
