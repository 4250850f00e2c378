package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
)

// lossy forwards connections to a server. Sometimes it closes one after the server has
// responded, before the client gets the response.
type lossy struct {
	ln   net.Listener
	to   string
	lost atomic.Int64
	seen atomic.Int64
	// every: lose every nth response; 0 means none.
	every atomic.Int64
	wg    sync.WaitGroup
}

func newLossy(t *testing.T, to string) *lossy {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &lossy{ln: ln, to: to}
	p.wg.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			p.wg.Go(func() { p.forward(conn) })
		}
	})
	t.Cleanup(func() {
		_ = ln.Close()
		p.wg.Wait()
	})
	return p
}

func (p *lossy) forward(conn net.Conn) {
	defer conn.Close()
	server, err := net.Dial("tcp", p.to)
	if err != nil {
		return
	}
	defer server.Close()
	p.wg.Go(func() {
		_, _ = io.Copy(server, conn)
		_ = server.Close()
	})
	buf := make([]byte, 64<<10)
	for {
		n, err := server.Read(buf)
		if n > 0 {
			if every := p.every.Load(); every > 0 && p.seen.Add(1)%every == 0 {
				p.lost.Add(1)
				return
			}
			if _, err := conn.Write(buf[:n]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// TestResponsesLost: a change whose response was lost is sent again and runs only once.
func TestResponsesLost(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorld(t, ashlartest.WithMetaservers(1))
	p := newLossy(t, w.Endpoints()[0])
	p.every.Store(3)
	content := randomBytes(w.rng, 5000)
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			for j := range 10 {
				name := fmt.Sprint(i, "/", j)
				// After a lost response a client uses an address that it has learned. Only a
				// new client starts at the proxy.
				c := w.Open(client.Config{Endpoints: []string{p.ln.Addr().String()}})
				if _, err := c.Put(t.Context(), "bucket", name, bytes.NewReader(append([]byte(name), content...)), client.IfAbsent()); err != nil {
					t.Errorf("put %s: %v", name, err)
				}
				if err := c.Delete(t.Context(), "bucket", name); err != nil {
					t.Errorf("delete %s: %v", name, err)
				}
				if _, err := c.Stat(t.Context(), "bucket", name); !errors.Is(err, client.ErrNotFound) {
					t.Errorf("stat %s: %v", name, err)
				}
			}
		})
	}
	wg.Wait()
	if n := p.lost.Load(); n < 20 {
		t.Errorf("only %d answers were lost", n)
	}
	p.every.Store(0)
}

// TestEmptyTrashCountsOnce: the objects of a lost response are in the count.
func TestEmptyTrashCountsOnce(t *testing.T) {
	w := newWorld(t, ashlartest.WithMetaservers(1))
	p := newLossy(t, w.Endpoints()[0])
	if _, err := w.c.SetBucket(t.Context(), "bucket", withTrash(time.Hour)); err != nil {
		t.Fatal(err)
	}
	for i := range 12 {
		w.put("bucket", "name", []byte("content"))
		if err := w.c.Delete(t.Context(), "bucket", "name"); err != nil {
			t.Fatal(err)
		}
		p.every.Store(int64(2 + i%4))
		emptied, err := w.Open(client.Config{Endpoints: []string{p.ln.Addr().String()}}).EmptyTrash(t.Context(), "bucket")
		if err != nil || emptied != (client.Emptied{Objects: 1, Bytes: 7}) {
			t.Errorf("emptying %d: %+v, %v", i, emptied, err)
		}
	}
	if p.lost.Load() == 0 {
		t.Error("no answer was lost")
	}
	p.every.Store(0)
}
