package client_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"strconv"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// heldLink stops a client's requests for blocks on their way, and counts them.
type heldLink struct {
	prefix []byte
	resume chan struct{}

	mu sync.Mutex
	// passes lets new requests through while the others are still held.
	passes bool
	at     map[string]int
}

type heldConn struct {
	*net.TCPConn
	link *heldLink
}

func (c heldConn) Write(p []byte) (int, error) {
	if l := c.link; bytes.HasPrefix(p, l.prefix) && l.add(c.RemoteAddr().String()) {
		<-l.resume
	}
	return c.TCPConn.Write(p)
}

func (l *heldLink) add(address string) (isHeld bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.passes {
		l.at[address]++
	}
	return !l.passes
}

func (l *heldLink) count() (all, mostAtOne int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.at {
		all, mostAtOne = all+n, max(mostAtOne, n)
	}
	return all, mostAtOne
}

// holdRequests runs work with a new client until at least want requests with this method are in flight. It then calls
// meanwhile, unless that is nil, and lets work finish.
func (w *world) holdRequests(
	cfg client.Config, method string, want int, work func(context.Context, *client.Client) error, meanwhile func(*client.Client, *heldLink),
) {
	w.t.Helper()
	link := &heldLink{prefix: []byte(method + " " + protocol.PathBlocks + "/"), resume: make(chan struct{}), at: map[string]int{}}
	cfg.ExchangeTimeout = 10 * generous
	cfg = cfg.WrapConns(func(conn net.Conn) net.Conn { return heldConn{conn.(*net.TCPConn), link} })
	c, done := w.Open(cfg), make(chan error)
	go func() { done <- work(w.t.Context(), c) }()
	if !wait.For(func() bool { all, _ := link.count(); return all >= want }) {
		all, _ := link.count()
		w.t.Errorf("%d requests are in flight, want %d", all, want)
	} else if meanwhile != nil {
		meanwhile(c, link)
	}
	close(link.resume)
	if err := <-done; err != nil {
		w.t.Error(err)
	}
}

// TestBlocksInFlight counts what reaches six blockservers at once. The fixed budget holds two blocks.
func TestBlocksInFlight(t *testing.T) {
	tier.Need(t, tier.CI)
	const nodes, blocks, size = 6, 24, 40 << 10
	shared := newWorld(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(nodes))
	growing := client.Config{BlockSize: size, MemoryBudget: 2 * size, MaxMemoryBudget: 2 * blocks * size}
	put := func(w *world, opts ...client.Option) func(context.Context, *client.Client) error {
		content := randomBytes(w.rng, blocks*size)
		return func(ctx context.Context, c *client.Client) error {
			_, err := c.Put(ctx, w.bucket, "object", bytes.NewReader(content), opts...)
			return err
		}
	}
	run := func(name string, part func(w *world)) {
		t.Run(name, func(t *testing.T) {
			w := *shared
			w.t, w.bucket = t, name
			part(&w)
		})
	}

	run("every-disk", func(w *world) {
		w.holdRequests(growing, "PUT", 2*nodes, put(w), func(_ *client.Client, link *heldLink) {
			if _, most := link.count(); most > 3 { // One may exceed the limit.
				w.t.Errorf("one disk has got %d blocks at once", most)
			}
		})
	})
	run("small-beside-large", func(w *world) {
		const large = 8
		cfg := client.Config{BlockSize: size, MemoryBudget: large * size}
		w.holdRequests(cfg, "PUT", 3*large, put(w), func(c *client.Client, link *heldLink) {
			link.mu.Lock()
			link.passes = true
			link.mu.Unlock()
			ctx, cancel := context.WithTimeout(w.t.Context(), generous)
			defer cancel()
			small := bytes.NewReader(randomBytes(w.rng, protocol.MaxInlineSizeLevel2+1))
			if _, err := c.Put(ctx, w.bucket, "small", small, client.WithSlowSource()); err != nil {
				w.t.Errorf("a small put waits for large ones: %v", err)
			}
		})
	})
	run("stripes", func(w *world) {
		code, _ := protocol.NewCode(2, 2)
		wait.Until(w.t, "the code is accepted", func() bool {
			_, err := w.c.SetBucket(w.t.Context(), w.bucket, client.BucketChange{Code: &code, CodeWrites: new(true)})
			return err == nil
		})
		ofGateway := client.WithStripeMemory(func(int64) func() { return func() {} })
		w.holdRequests(growing, "PUT", 2*code.Pieces(), put(w, ofGateway), nil)
	})
	run("reads", func(w *world) {
		const readers = 3
		// Hedged requests would count too, so there is only one copy to ask.
		w.setBucket(w.c, client.BucketChange{Redundancy: new(1)})
		for i := range readers {
			w.put(w.bucket, strconv.Itoa(i), randomBytes(w.rng, 6*size), client.WithBlockSize(size))
		}
		w.holdRequests(growing, "GET", 6*readers, func(ctx context.Context, c *client.Client) error {
			var all errgroup.Group
			for i := range readers {
				all.Go(func() error {
					r, err := c.Get(ctx, w.bucket, strconv.Itoa(i))
					if err != nil {
						return err
					}
					defer r.Close()
					_, err = io.Copy(io.Discard, r)
					return err
				})
			}
			return all.Wait()
		}, nil)
	})
	run("edges-of-a-copy", func(w *world) {
		w.put(w.bucket, "source", randomBytes(w.rng, 4*size), client.WithBlockSize(2*size))
		w.holdRequests(client.Config{BlockSize: size}, "PUT", 3*3, func(ctx context.Context, c *client.Client) error {
			_, err := c.Copy(ctx, client.Source{Bucket: w.bucket, Name: "source", Offset: size / 2, Length: 3 * size}, w.bucket, "copy")
			return err
		}, nil)
	})
	run("copy-with-more-copies", func(w *world) {
		w.setBucket(w.c, client.BucketChange{Redundancy: new(1)})
		w.put(w.bucket, "source", randomBytes(w.rng, 4*size), client.WithBlockSize(size))
		w.holdRequests(client.Config{}, "PUT", 4*3, func(ctx context.Context, c *client.Client) error {
			_, err := c.Copy(ctx, client.Source{Bucket: w.bucket, Name: "source"}, "three-copies", "copy")
			return err
		}, nil)
	})
}
