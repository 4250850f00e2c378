package blocks

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
)

// TestSlowLink: many blocks can be sent and read over a shared slow link, even if
// together they take many times the request timeout.
func TestSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, size = 20, 256 << 10
		w := newWorld(t, 3)
		exchange := 500 * time.Millisecond
		w.fleet.cfg.ExchangeTimeout, w.fleet.up.exchange, w.fleet.down.exchange = exchange, exchange, exchange
		for _, n := range w.nodes {
			n.setGet(func(ctx *fasthttp.RequestCtx) error {
				n.mu.Lock()
				defer n.mu.Unlock()
				h, err := protocol.ParseHash(strings.TrimPrefix(string(ctx.Request.Header.RequestURI()), protocol.PathBlocks+"/"))
				if err != nil {
					return err
				}
				return respondWith(n.kept[string(h[:])], true)(ctx)
			})
		}
		rng := rand.NewChaCha8([32]byte{})
		refs := make([]Ref, count)
		var all sync.WaitGroup
		w.link.rate.Store(12 << 20)
		for i := range refs {
			plain := make([]byte, size)
			_, _ = rng.Read(plain)
			p, _ := w.newEncodedBlock(plain)
			refs[i] = Ref{Hash: p.Hash, Size: size}
			all.Go(func() {
				defer p.Release()
				claims, err := w.fleet.Store(t.Context(), p, testVersion, Need{}, nil)
				if err != nil {
					t.Errorf("store %d: %v", i, err)
				}
				for _, c := range claims {
					refs[i].Copies = append(refs[i].Copies, Copy{c.Node, true})
				}
			})
		}
		all.Wait()
		w.link.rate.Store(5 << 20)
		for i, r := range refs {
			all.Go(func() {
				if _, err := w.fleet.Fetch(t.Context(), r); err != nil {
					t.Errorf("fetch %d: %v", i, err)
				}
			})
		}
		all.Wait()
	})
}

// TestFlow: transfers above the limit wait in order, quick transfers raise the limit, and
// several slow ones at the same time halve it only once.
func TestFlow(t *testing.T) {
	w := newFlow(time.Minute, 3<<20, 0)
	ctx, cancel := context.WithCancel(t.Context())
	for range 3 {
		w.acquire(ctx, 1<<20)
	}
	cancel()
	if w.acquire(ctx, 1) {
		t.Fatal("one too many got in")
	}
	entered := make(chan bool)
	go func() { entered <- w.acquire(t.Context(), 1<<20) }()
	w.release(1<<20, time.Now(), true)
	if !<-entered || w.gate.Limit() != 5<<20 || w.gate.Held() != 3<<20 {
		t.Fatalf("after a quick one: limit %d, held %d", w.gate.Limit(), w.gate.Held())
	}
	long := time.Now().Add(-time.Hour)
	for range 3 {
		w.release(1<<20, long, false)
	}
	if w.gate.Limit() != 3<<19 || w.gate.Held() != 0 {
		t.Fatalf("after three slow ones: limit %d, held %d", w.gate.Limit(), w.gate.Held())
	}
}

// TestFlowOfLargeBlocks: blocks above the initial limit come to overlap on a link with 2 MiB/s for each connection.
func TestFlowOfLargeBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, size, each = 40, protocol.NewClusterBlockSize, 2 * time.Second
		w, start := newFlow(DefaultExchangeTimeout, firstDown, smallBlock), time.Now()
		var all sync.WaitGroup
		for range count {
			all.Go(func() {
				w.acquire(t.Context(), size)
				defer w.release(size, time.Now(), true)
				<-time.After(each)
			})
		}
		if all.Wait(); time.Since(start) > count*each/3 {
			t.Errorf("%d transfers of %v each took %v", count, each, time.Since(start))
		}
	})
}

// TestHangingNode: a node that accepts a block and never responds fails after the request
// timeout, without the extra time for the bytes.
func TestHangingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.fleet.cfg.ExchangeTimeout = 200 * time.Millisecond
		hold := make(chan struct{})
		w.nodes[0].setPut(func(*fasthttp.RequestCtx) error {
			<-hold
			return protocol.Errorf(protocol.Unavailable, "too late")
		})
		defer close(hold)
		p, _ := w.newEncodedBlock(bytes.Repeat([]byte("block"), 1000))
		p.Body = make([]byte, 1<<20-1)
		defer p.Release()
		l, err := w.fleet.currentLayout(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		_, err = w.fleet.putBlock(t.Context(), l, 1, p, putRequest{version: testVersion})
		if took := time.Since(begun); protocol.KindOf(err) != protocol.Unavailable || errors.Is(err, context.Canceled) || took > 8*time.Second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}
