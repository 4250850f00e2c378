package pieces

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

func chargeNothing(int) (func(), error) { return func() {}, nil }

func TestWorkWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := New(Config{Memory: 100, Charge: chargeNothing})
		release, err := f.reserve(t.Context(), 7, 1000)
		if err != nil {
			t.Fatalf("a stripe above the limit does not run alone: %v", err)
		}
		if _, err := f.reserve(t.Context(), 1, 1); protocol.KindOf(err) != protocol.Busy {
			t.Errorf("while all memory is in use: %v", err)
		}
		time.AfterFunc(memoryWait/2, release)
		if _, err := f.reserve(t.Context(), 1, 100); err != nil {
			t.Errorf("although the memory became free in time: %v", err)
		}
	})
}

func TestOneRequestProbesASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := New(Config{})
		f.noteResponse("node", protocol.Errorf(protocol.Unavailable, "silent"))
		if f.mayAsk("node") || f.beginAsking("node") || !f.beginAsking("other") {
			t.Error("not only the silent node is avoided")
		}
		time.Sleep(avoidFor + time.Second)
		if !f.mayAsk("node") || !f.beginAsking("node") || f.beginAsking("node") {
			t.Error("not exactly one request probes the node")
		}
		f.noteResponse("node", protocol.Errorf(protocol.NotFound, "an answer"))
		if !f.beginAsking("node") || !f.mayAsk("node") {
			t.Error("the node is avoided although it has answered")
		}
	})
}

// hangingNode is a node in this process whose disk responds when the channel is closed.
type hangingNode struct {
	inprocess.Node
	responds chan struct{}
}

func (n hangingNode) Get(inprocess.Caller, protocol.Hash, []byte) ([]byte, error) {
	<-n.responds
	return stone, nil
}

func TestAHangingDiskOfThisProcessIsAvoided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := New(Config{Patience: time.Second, Direct: &inprocess.Table{}, Caller: func() inprocess.Caller { return inprocess.Caller{} }})
		node := hangingNode{responds: make(chan struct{})}
		f.cfg.Direct.Add("node", node)
		w, begun := &wanted{sources: []string{"node"}, take: protocol.HashOf(stone).Verify}, time.Now()
		if f.fetch(t.Context(), w, firstRound); !w.isOpen() || f.mayAsk("node") || time.Since(begun) != time.Second {
			t.Errorf("after %v: %v", time.Since(begun), w.err)
		}
		close(node.responds)
		time.Sleep(avoidFor + time.Second)
		if f.fetch(t.Context(), w, firstRound); !w.taken || !f.mayAsk("node") {
			t.Errorf("when the disk responds again: %v", w.err)
		}
	})
}

var stone = []byte("stone")

func listen(t *testing.T) net.Listener {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return ln
}

// serveStone returns the address of a node that has the block stone, and says busy so often first.
func serveStone(t *testing.T, busy int32) string { return serve(t, stone, busy) }

func serve(t *testing.T, block []byte, busy int32) string {
	var asked atomic.Int32
	server, ln := rpc.NewServer(rpc.ServerConfig{Name: "node"}), listen(t)
	server.HandleRaw(protocol.PathBlocks+"/"+protocol.HashOf(block).String(), func(ctx *fasthttp.RequestCtx) error {
		if asked.Add(1) <= busy {
			return protocol.Errorf(protocol.Busy, "no memory")
		}
		ctx.SetBody(block)
		return nil
	})
	served := make(chan error, 1)
	go func() { served <- server.Serve(ln) }()
	t.Cleanup(func() {
		if err := errors.Join(server.Shutdown(context.Background()), <-served); err != nil {
			t.Error(err)
		}
	})
	return ln.Addr().String()
}

func newFetcher(t *testing.T) *Fetcher {
	client := rpc.NewClient(rpc.ClientConfig{Timeout: 2 * wait.Limit})
	t.Cleanup(client.Close)
	return New(Config{Client: client, Patience: wait.Limit, Memory: 1 << 20, Charge: chargeNothing})
}

func TestABusyNodeIsAskedAgain(t *testing.T) {
	q := Request{Hash: protocol.HashOf(stone), Plain: true, Sources: []string{serveStone(t, 3)}}
	if piece, err := newFetcher(t).Get(t.Context(), q); err != nil || !bytes.Equal(piece.Content, stone) {
		t.Errorf("the block was not fetched: %v", err)
	}
}

func TestANodeThatHangsDoesNotHideASlowOne(t *testing.T) {
	hanging, slow := listen(t), serveStone(t, 0) // the first never accepts
	defer func() { _ = hanging.Close() }()
	f, h := newFetcher(t), protocol.HashOf(stone)
	var all []*wanted
	for _, source := range []string{hanging.Addr().String(), slow} {
		f.avoided[source] = time.Now().Add(time.Hour)
		all = append(all, &wanted{hash: h, plain: true, sources: []string{source}, take: h.Verify})
	}
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	if f.gather(ctx, all, 1, 2); !all[1].taken || ctx.Err() != nil {
		t.Errorf("the fetch has waited for the node that hangs; the other one's error is %v", all[1].err)
	}
}
