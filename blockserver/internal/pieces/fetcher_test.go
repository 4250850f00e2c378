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
		f.noteAnswer("node", protocol.Errorf(protocol.Unavailable, "silent"))
		if f.mayAsk("node") || f.beginAsking("node") || !f.beginAsking("other") {
			t.Error("not only the silent node is avoided")
		}
		time.Sleep(avoidFor + time.Second)
		if !f.mayAsk("node") || !f.beginAsking("node") || f.beginAsking("node") {
			t.Error("not exactly one request probes the node")
		}
		f.noteAnswer("node", protocol.Errorf(protocol.NotFound, "an answer"))
		if !f.beginAsking("node") || !f.mayAsk("node") {
			t.Error("the node is avoided although it has answered")
		}
	})
}

func TestABusyNodeIsAskedAgain(t *testing.T) {
	plain := []byte("stone")
	h := protocol.HashOf(plain)
	var asked atomic.Int32
	server := rpc.NewServer(rpc.ServerConfig{Name: "node"})
	server.HandleRaw(protocol.PathBlocks+"/"+h.String(), func(ctx *fasthttp.RequestCtx) error {
		if asked.Add(1) <= 3 {
			return protocol.Errorf(protocol.Busy, "no memory")
		}
		ctx.SetBody(plain)
		return nil
	})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(ln) }()
	client := rpc.NewClient(rpc.ClientConfig{Timeout: wait.Limit})
	f := New(Config{Client: client, Patience: wait.Limit, Memory: 1 << 20, Charge: chargeNothing})
	piece, err := f.Get(t.Context(), Request{Hash: h, Plain: true, Sources: []string{ln.Addr().String()}})
	if err != nil || !bytes.Equal(piece.Content, plain) {
		t.Errorf("after %d requests: %v", asked.Load(), err)
	}
	client.Close()
	if err := errors.Join(server.Shutdown(context.Background()), <-served); err != nil {
		t.Error(err)
	}
}
