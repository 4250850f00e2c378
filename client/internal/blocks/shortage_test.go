package blocks

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/client/internal/meta"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestShortage: Store says why there is no quorum, and stops waiting only if that cannot help.
func TestShortage(t *testing.T) {
	const (
		up, down             = pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DOWN
		maintenance, drained = pb.NodeState_NODE_STATE_MAINTENANCE, pb.NodeState_NODE_STATE_DRAINED
		silent, full         = protocol.Unavailable, protocol.Full
	)
	type node struct {
		state    pb.NodeState
		response protocol.Kind
	}
	well := node{up, 0}
	for _, c := range []struct {
		nodes                    []node
		starting, lasting, waits bool
		kind                     protocol.Kind
		why, next                string
	}{
		{nodes: nil, waits: true, kind: protocol.LayoutUnready, why: "none has registered", next: "start blockservers"},
		{nodes: []node{well}, lasting: true, kind: protocol.LayoutUnready, why: "needs 2 blockservers (the write quorum), and the cluster has only 1", next: "--copies 1 --quorum 1"},
		{nodes: []node{well}, starting: true, waits: true, kind: protocol.LayoutUnready, why: "has only 1", next: "add blockservers"},
		{nodes: []node{well, {up, full}, {up, full}}, lasting: true, kind: full, why: "blockservers 2, 3 are full", next: "ashlar gc run"},
		{nodes: []node{well, {up, full}, {up, silent}}, waits: true, kind: full, why: "blockserver 2 is full; blockserver 3 does not respond", next: "add a disk"},
		{nodes: []node{well, {up, protocol.Disk}}, lasting: true, waits: true, kind: silent, why: "blockserver 2 has a failed disk", next: "ashlar disk list"},
		{nodes: []node{well, {down, silent}, {down, silent}}, lasting: true, waits: true, kind: silent, why: "blockservers 2, 3 are down", next: "ashlar doctor"},
		{nodes: []node{well, {down, silent}, {down, silent}}, starting: true, waits: true, kind: silent, why: "are down", next: "ashlar doctor"},
		{nodes: []node{well, {down, silent}, {up, silent}}, waits: true, kind: silent, why: "2 is down; blockserver 3 does not respond", next: "ashlar doctor"},
		{nodes: []node{well, {maintenance, silent}}, waits: true, kind: silent, why: "blockserver 2 is in maintenance", next: "--end"},
		{nodes: []node{well, {drained, silent}}, lasting: true, waits: true, kind: silent, why: "blockserver 2 is drained", next: "add a blockserver"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, len(c.nodes))
			w.layout.Settled = !c.starting
			for i, n := range c.nodes {
				if w.layout.Nodes[i].State = n.state; n.response != 0 {
					w.nodes[i].setPut(responseError(n.response))
				}
			}
			if _, err := w.fleet.currentLayout(t.Context(), false); err != nil { // only a newer one counts
				t.Fatal(err)
			}
			p, _ := w.newEncodedBlock([]byte("block"))
			defer p.Release()
			begun := time.Now()
			_, err := w.fleet.Store(t.Context(), p, testVersion, Need{}, nil)
			took := time.Since(begun)
			o, found := errors.AsType[*protocol.Obstacle](err)
			if !found || protocol.KindOf(err) != c.kind || o.Lasting != c.lasting || !strings.Contains(o.Why, c.why) || !strings.Contains(o.Next, c.next) {
				t.Errorf("%+v: %v, %#v", c, err, o)
			}
			if c.waits && took < 5*time.Second || !c.waits && took > 2*time.Second {
				t.Errorf("%+v: failed after %v", c, took)
			}
		})
	}
}

// TestRestartIsWaitedOut: a node that the quorum needs comes back after three seconds.
func TestRestartIsWaitedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.layout.Settled = true
		back := time.Now().Add(3 * time.Second)
		w.nodes[1].setPut(func(ctx *fasthttp.RequestCtx) error {
			if time.Now().Before(back) {
				return protocol.Errorf(protocol.NotRegistered, "says the fake")
			}
			return w.nodes[1].storeAndAck(ctx)
		})
		w.storeBlock(1)
	})
}

// TestOutageIsAwaitedOnce: no server responds. The blocks of a put wait for the metaservers together and once, not each
// in each round.
func TestOutageIsAwaitedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.storeBlock(0)
		for _, n := range w.nodes {
			n.setPut(responseError(protocol.Unavailable))
		}
		group, err := meta.NewGroup(meta.Config{Caller: w, Endpoints: []string{"meta"}}) // with real pauses
		if err != nil {
			t.Fatal(err)
		}
		w.leaderless, w.fleet.meta = true, group
		begun := time.Now()
		var puts sync.WaitGroup
		for i := range 4 {
			puts.Go(func() {
				p, _ := w.newEncodedBlock([]byte{byte(i)})
				defer p.Release()
				_, err := w.fleet.Store(t.Context(), p, testVersion, Need{}, nil)
				if o, found := errors.AsType[*protocol.Obstacle](err); !found || !strings.Contains(o.Why, "no leader") {
					t.Errorf("the put fails with %v", err)
				}
			})
		}
		puts.Wait()
		if took := time.Since(begun); took < meta.DefaultRetryTimeout || took > meta.DefaultRetryTimeout+5*time.Second {
			t.Errorf("the puts have waited for %v", took)
		}
	})
}

// TestFullNodesAreAwaitedWhileGarbageGoes: all nodes are full until hasRoom, and the leader collects garbage until
// collects.
func TestFullNodesAreAwaitedWhileGarbageGoes(t *testing.T) {
	const never = time.Hour
	for _, c := range []struct {
		bucket                   string
		hasRoom, collects, takes time.Duration
		kind                     protocol.Kind
	}{
		{"docs", 12 * time.Second, never, 12 * time.Second, 0},
		{"docs", never, never, maxGarbageWait, protocol.Unavailable},
		{"docs", never, 8 * time.Second, 8 * time.Second, protocol.Full},
		{protocol.BackupBucket, never, never, 0, protocol.Full},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, begun := newWorld(t, 1), time.Now()
			w.layout.Settled, w.layout.CollectsGarbage, w.layout.Quorum, w.layout.Redundancy = true, true, 1, 1
			w.nodes[0].setPut(func(ctx *fasthttp.RequestCtx) error {
				w.layout.CollectsGarbage = time.Since(begun) < c.collects
				if time.Since(begun) < c.hasRoom {
					return refuseAsFull(ctx)
				}
				return w.nodes[0].storeAndAck(ctx)
			})
			p, _ := w.newEncodedBlock([]byte("block"))
			defer p.Release()
			need := w.fleet.Need(t.Context(), c.bucket)
			need.Quorum, need.Redundancy = 1, 1
			_, err := w.fleet.Store(t.Context(), p, testVersion, need, nil)
			if took := time.Since(begun); protocol.KindOf(err) != c.kind || took < c.takes || took > c.takes+4*time.Second {
				t.Errorf("%+v: %v after %v", c, err, took)
			}
			if o, found := errors.AsType[*protocol.Obstacle](err); found && o.Lasting != (c.kind == protocol.Full) {
				t.Errorf("%+v: %#v", c, o)
			}
		})
	}
}

// TestGarbageIsNotAwaitedInVain: a write needs both nodes, and the first stays full.
func TestGarbageIsNotAwaitedInVain(t *testing.T) {
	for _, c := range []struct {
		second       protocol.Kind
		waited, most time.Duration
	}{
		{protocol.Full, maxGarbageWait, time.Second},
		{protocol.Full, maxGarbageWait / 2, maxGarbageWait/2 + 3*time.Second},
		{protocol.Disk, 0, 8 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, begun := newWorld(t, 2), time.Now()
			w.layout.Settled, w.layout.CollectsGarbage, w.layout.Quorum, w.layout.Redundancy = true, true, 2, 2
			w.nodes[0].setPut(refuseAsFull)
			w.nodes[1].setPut(func(*fasthttp.RequestCtx) error { return protocol.Errorf(c.second, "says the fake") })
			p, _ := w.newEncodedBlock([]byte("block"))
			defer p.Release()
			_, err := w.fleet.Store(t.Context(), p, testVersion, Need{Waited: c.waited}, nil)
			if took := time.Since(begun); protocol.KindOf(err) != protocol.Unavailable || took > c.most {
				t.Errorf("%+v: %v after %v", c, err, took)
			}
		})
	}
}
