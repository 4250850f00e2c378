package blocks

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// nearNode is a node in the fleet's process. Its fields are set before the first call.
type nearNode struct {
	inprocess.Node
	id     protocol.NodeID
	frames []byte
	err    error
	// hang, if it is set, keeps every call waiting until it is closed.
	hang  chan struct{}
	calls atomic.Int32
}

func (n *nearNode) begin() error {
	if n.calls.Add(1); n.hang != nil {
		<-n.hang
	}
	return n.err
}

func (n *nearNode) Put(_ inprocess.Caller, b inprocess.Block) (*pb.Ack, error) {
	return &pb.Ack{Hash: b.Hash[:], Node: uint32(n.id), Incarnation: 1, Ack: 1}, n.begin()
}

func (n *nearNode) Get(_ inprocess.Caller, _ protocol.Hash, dst []byte) ([]byte, error) {
	err := n.begin()
	return append(dst, n.frames...), err
}

// nearBed has one node with one block, which the fleet can reach in both ways.
type nearBed struct {
	*world
	ctx     context.Context
	near    *nearNode
	plain   []byte
	encoded *EncodedBlock
}

func newNearBed(t *testing.T) *nearBed {
	b := &nearBed{world: newWorld(t, 1), ctx: t.Context(), plain: bytes.Repeat([]byte("block"), 1000)}
	b.encoded, _ = b.newEncodedBlock(b.plain)
	b.near = &nearNode{id: 1, frames: b.encoded.Body}
	b.nodes[0].setGet(respondWith(b.plain, false))
	b.fleet.cfg.Direct = &inprocess.Table{}
	b.fleet.cfg.Direct.Add(b.nodes[0].addr, b.near)
	return b
}

func (b *nearBed) put() error {
	l, err := b.fleet.currentLayout(b.ctx, false)
	if err == nil {
		_, err = b.fleet.putBlock(b.ctx, l, 1, b.encoded, putRequest{version: testVersion})
	}
	return err
}

func (b *nearBed) get() error {
	got, err := b.fleet.Fetch(b.ctx, b.refTo(b.plain))
	if err == nil && !bytes.Equal(got, b.plain) {
		b.t.Error("a get has returned other bytes")
	}
	return err
}

// TestDirectOrHTTP: HTTP is used if and only if the direct call fails.
func TestDirectOrHTTP(t *testing.T) {
	for requests, failure := range map[int]error{0: nil, 2: protocol.Errorf(protocol.NotFound, "says the fake")} {
		synctest.Test(t, func(t *testing.T) {
			b := newNearBed(t)
			b.near.err = failure
			if put, get := b.put(), b.get(); put != nil || get != nil {
				t.Fatalf("put: %v; get: %v", put, get)
			}
			if got := b.nodes[0].countRequests(); got != requests || b.near.calls.Load() != 2 || b.encoded.IsLent() {
				t.Errorf("after %v: %d requests, %d direct calls, lent %v", failure, got, b.near.calls.Load(), b.encoded.IsLent())
			}
		})
	}
}

// reportingDoer records the failure reports of a trace.
type reportingDoer struct {
	Doer
	reported []string
}

func (d *reportingDoer) ReportFailure(_ context.Context, addr, _, _ string) {
	d.reported = append(d.reported, addr)
}

// TestDirectIsTraced: a node in this process learns that an operation has failed, although no request went over HTTP.
func TestDirectIsTraced(t *testing.T) {
	for _, name := range []string{"put", "get"} {
		synctest.Test(t, func(t *testing.T) {
			b := newNearBed(t)
			doer, operation := &reportingDoer{Doer: b.fleet.cfg.Doer}, new(trace.Trace)
			operation.Start(t.Context())
			b.ctx, b.fleet.cfg.Doer = operation, doer
			call := map[string]func() error{"put": b.put, "get": b.get}[name]
			if err := call(); err != nil || b.nodes[0].countRequests() != 0 {
				t.Fatalf("%s: %d requests, %v", name, b.nodes[0].countRequests(), err)
			}
			operation.Report("BadDigest")
			if !slices.Equal(doer.reported, []string{b.nodes[0].addr}) {
				t.Errorf("%s: the failure is reported to %v", name, doer.reported)
			}
		})
	}
}

// TestDirectIsVerified: wrong frames reach neither a reader, nor a node that would not check them.
func TestDirectIsVerified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newNearBed(t)
		wrong := b.codec.Encode(nil, bytes.ToUpper(b.plain))
		b.encoded.Body, b.near.frames = wrong, wrong
		if err := b.put(); err != nil || b.near.calls.Load() != 0 {
			t.Errorf("%d direct puts of wrong frames, %v", b.near.calls.Load(), err)
		}
		if err := b.get(); protocol.KindOf(err) != protocol.DataLost {
			t.Errorf("a get of wrong frames: %v", err)
		}
	})
}

// TestDirectHangs: a disk that hangs fails a call as a silent server does, and keeps the buffer.
func TestDirectHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newNearBed(t)
		b.near.hang = make(chan struct{})
		defer close(b.near.hang)
		if err := b.put(); protocol.KindOf(err) != protocol.Unavailable || !b.encoded.IsLent() {
			t.Errorf("put: %v, lent %v", err, b.encoded.IsLent())
		}
		if err := b.get(); protocol.KindOf(err) != protocol.Unavailable || !b.fleet.roster.hangs(1) {
			t.Errorf("get: %v, avoided %v", err, b.fleet.roster.hangs(1))
		}
	})
}
