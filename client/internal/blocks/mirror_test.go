package blocks

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newMirrorWorld has all nodes but the last on the first machine, which alone makes a write quorum.
func newMirrorWorld(t *testing.T, nodes int, state pb.MirrorState) (w *world, second *node) {
	w = newWorld(t, nodes)
	w.layout.Quorum, w.layout.QuorumZones, w.layout.Settled, w.layout.Mirror = uint32(nodes-1), 1, true, state
	for _, n := range w.layout.Nodes {
		n.Machine, n.Zone = "first", "first"
	}
	last := w.layout.Nodes[nodes-1]
	last.Machine, last.Zone = "second", "second"
	return w, w.nodes[nodes-1]
}

func delayPuts(n *node, delay time.Duration) {
	n.setPut(func(ctx *fasthttp.RequestCtx) error {
		time.Sleep(delay)
		return n.storeAndAck(ctx)
	})
}

func (w *world) setMirror(state pb.MirrorState) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.layout.Mirror = state
}

func TestAWriteWaitsForTheMirror(t *testing.T) {
	for state, waits := range map[pb.MirrorState]bool{
		pb.MirrorState_MIRROR_STATE_IN_SYNC: true, pb.MirrorState_MIRROR_STATE_CATCHING_UP: true,
		pb.MirrorState_MIRROR_STATE_ALONE: false, pb.MirrorState_MIRROR_STATE_NONE: false,
	} {
		for nodes := 2; nodes <= 3; nodes++ {
			synctest.Test(t, func(t *testing.T) {
				w, second := newMirrorWorld(t, nodes, state)
				delayPuts(second, 2500*time.Millisecond)
				if got := w.storeBlock(0); slices.Contains(got, second.id) != waits {
					t.Errorf("%v with %d nodes: acknowledged by %v", state, nodes, got)
				}
			})
		}
	}
}

func TestAWriteGoesOnOnceTheMirrorIsPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pausedAfter = 2200 * time.Millisecond
		w, second := newMirrorWorld(t, 2, pb.MirrorState_MIRROR_STATE_IN_SYNC)
		delayPuts(second, 30*time.Second)
		time.AfterFunc(pausedAfter, func() { w.setMirror(pb.MirrorState_MIRROR_STATE_ALONE) })
		begun := time.Now()
		p, _ := w.newEncodedBlock([]byte("block"))
		defer p.Release()
		claims, err := w.fleet.Store(t.Context(), p, testVersion, Need{}, nil)
		if took := time.Since(begun); err != nil || took < pausedAfter || took > pausedAfter+2*layoutAge {
			t.Errorf("acknowledged by %v after %v: %v", nodesOf(claims), took, err)
		}
		w.waitForStragglers()
	})
}

func TestAHungMirrorStallsWritesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, second := newMirrorWorld(t, 2, pb.MirrorState_MIRROR_STATE_IN_SYNC)
		delayPuts(second, 30*time.Second)
		begun := time.Now()
		for _, content := range []string{"first", "second", "third"} {
			p, _ := w.newEncodedBlock([]byte(content))
			_, err := w.fleet.Store(t.Context(), p, testVersion, Need{}, nil)
			p.Release()
			if took := time.Since(begun); err != nil || took < maxMirrorStall || took > maxMirrorStall+layoutAge/2 {
				t.Errorf("the %s block is stored after %v: %v", content, took, err)
			}
		}
		w.waitForStragglers()
	})
}

func TestTheFirstWriteAfterAnOutageWaitsForTheMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, second := newMirrorWorld(t, 2, pb.MirrorState_MIRROR_STATE_ALONE)
		w.storeBlock(0)
		synctest.Wait()
		for range 10 {
			w.fleet.roster.beginExchange(second.id)
			w.fleet.roster.endExchange(second.id, longFailure, protocol.Errorf(protocol.Unavailable, "no response"))
		}
		w.setMirror(pb.MirrorState_MIRROR_STATE_IN_SYNC)
		time.Sleep(2 * layoutAge)
		if got := w.storeBlock(1); !slices.Contains(got, second.id) {
			t.Errorf("acknowledged by %v", got)
		}
	})
}

func TestAFullMirrorStopsNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, second := newMirrorWorld(t, 2, pb.MirrorState_MIRROR_STATE_IN_SYNC)
		second.setPut(refuseAsFull)
		if got := w.storeBlock(0); !slices.Equal(got, []protocol.NodeID{1}) {
			t.Errorf("acknowledged by %v", got)
		}
	})
}
