package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestMoreUploadsThanOneSessionHas: by content, a put of 80 MiB has several pages already, and a gateway has one client.
func TestMoreUploadsThanOneSessionHas(t *testing.T) {
	w := newWorld(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	const puts = protocol.MaxUploadsPerSession + 6
	content := bytes.Repeat(randomBytes(w.rng, client.MinBlockSize), protocol.MaxBlocksPerPage+1)
	var running sync.WaitGroup
	defer running.Wait()
	commit := make(chan struct{})
	defer close(commit)
	// They begin one by one, because a burst of requests would open more sessions by itself.
	for i := range puts {
		waitsOrEnded := make(chan struct{}, 2)
		running.Go(func() {
			awaitOthers := beforeCommit(func() { waitsOrEnded <- struct{}{}; <-commit })
			if _, err := w.c.Put(t.Context(), w.bucket, fmt.Sprint(i), bytes.NewReader(content), client.WithBlockSize(client.MinBlockSize), awaitOthers); err != nil {
				t.Error(err)
			}
			waitsOrEnded <- struct{}{}
		})
		<-waitsOrEnded
	}
	wait.Until(t, "all uploads are open", func() bool { return t.Failed() || w.counters().GetUploads() == puts })
}

// interceptedConn calls before when the response to a request for path has arrived, and only then returns it.
type interceptedConn struct {
	net.Conn
	path   string
	before func()
	asked  atomic.Bool
}

func (c *interceptedConn) Write(p []byte) (int, error) {
	c.asked.Store(c.asked.Load() || bytes.Contains(p, []byte(c.path)))
	return c.Conn.Write(p)
}

func (c *interceptedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.asked.Swap(false) {
		c.before()
	}
	return n, err
}

// testFailureDuringUploadCreation: a put that fails before it knows the id of its staged upload has still aborted that
// upload when it returns.
func testFailureDuringUploadCreation(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	w.createWith(client.BucketChange{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c, err := client.Open(t.Context(), client.Config{Endpoints: w.Endpoints()}.WrapConns(func(conn net.Conn) net.Conn {
		return &interceptedConn{Conn: conn, path: protocol.PathUploadCreate, before: cancel}
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetAbortTimeout(generous)
	content := io.NewSectionReader(endlessZeros{}, 0, 1<<30)
	if _, err := c.Put(ctx, w.bucket, "name", content, client.WithBlockSize(client.MinBlockSize)); !errors.Is(err, client.ErrCanceled) {
		t.Errorf("the put returned %v", err)
	}
	if left := w.usage().Puts; left != (client.Amount{}) {
		t.Errorf("left behind: %+v", left)
	}
}
