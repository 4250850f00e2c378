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

	"github.com/ashlar/ashlar/internal/pacing/inflight"
	"github.com/ashlar/ashlar/protocol"
)

// TestSlowLink: many blocks can be sent and read over a shared slow link, even if
// together they take many times the request timeout.
func TestSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, size = 20, 256 << 10
		w := newWorld(t, 3)
		exchange := 500 * time.Millisecond
		w.fleet.cfg.ExchangeTimeout = exchange
		w.fleet.up, w.fleet.down = inflight.NewFlow(exchange, firstUp, smallUpload), inflight.NewFlow(exchange, firstDown, smallBlock)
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
					refs[i].Copies = append(refs[i].Copies, Copy{Node: c.Node, Trusted: true})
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
