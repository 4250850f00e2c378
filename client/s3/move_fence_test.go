package s3_test

import (
	"bufio"
	"bytes"
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// lateName is the name whose first import a delayer holds back.
const lateName = "arrives-late"

// delayer is a network that holds one commit back, and from then on loses all other requests of its client.
type delayer struct {
	giveUp  func()
	conn    atomic.Pointer[delayedConn]
	request []byte
}

type delayedConn struct {
	net.Conn
	*delayer
	isCommit bool
	reading  sync.Mutex
}

func (c *delayedConn) Write(p []byte) (int, error) {
	if bytes.HasPrefix(p, []byte("POST ")) {
		c.isCommit = bytes.HasPrefix(p, []byte("POST "+protocol.PathCommit))
	}
	if c.isCommit && bytes.Contains(p, []byte(lateName)) && c.conn.CompareAndSwap(nil, c) {
		c.request = bytes.Clone(p)
		c.giveUp()
	}
	if c.conn.Load() != nil {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func (c *delayedConn) Read(p []byte) (int, error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	if c.conn.Load() != nil {
		return 0, net.ErrClosed
	}
	return c.Conn.Read(p)
}

func (c *delayedConn) Close() error {
	if c.conn.Load() == c {
		return c.SetReadDeadline(time.Now())
	}
	return c.Conn.Close()
}

// openDelayed returns a client, and a context that ends when its commit is held back. deliver returns when the cluster has
// responded to that commit.
func (b *moveBed) openDelayed() (ctx context.Context, c *client.Client, deliver func()) {
	ctx, giveUp := context.WithCancel(b.t.Context())
	d := &delayer{giveUp: giveUp}
	wrap := func(conn net.Conn) net.Conn { return &delayedConn{Conn: conn, delayer: d} }
	c = b.cluster.Open(wrapConns(client.Config{CloseTimeout: time.Millisecond}, wrap))
	return ctx, c, func() {
		held := d.conn.Load()
		if held == nil {
			b.t.Fatal("no import was held back")
		}
		defer held.Conn.Close()
		b.succeed(held.SetReadDeadline(time.Now()))
		held.reading.Lock()
		defer held.reading.Unlock()
		b.succeed(held.SetDeadline(time.Time{}))
		b.succeed(errorOf(held.Conn.Write(d.request)))
		response, err := http.ReadResponse(bufio.NewReader(held.Conn), nil)
		b.succeed(err)
		b.succeed(response.Body.Close())
	}
}

func TestLateImportBringsNothingBack(t *testing.T) {
	tier.Need(t, tier.CI)
	const path = "/plain/" + lateName
	// Each begins an import, gives it up, and leaves b with the server that goes on.
	endings := map[string]func(*moveBed) (deliver func()){
		"killed": func(b *moveBed) func() {
			ctx, c, deliver := b.openDelayed()
			move, err := moving.Open(ctx, moving.Config{Client: c, Store: b.store})
			b.succeed(err)
			context.AfterFunc(ctx, func() { _ = c.Close() })
			_ = s3.Import{Client: c, Move: move}.Run(ctx, s3.ImportPlace{Bucket: "plain", Prefix: lateName}) // It is canceled.
			b.restart()
			return deliver
		},
		"paused": func(b *moveBed) func() {
			ctx, c, deliver := b.openDelayed() // Later requests in the same client session might stop the import by chance.
			_ = b.move.Write(moving.Context(ctx), "plain", lateName, func(ctx context.Context) error {
				return errorOf(c.Put(ctx, "plain", lateName, strings.NewReader("old"), client.Importing(client.Import{Modified: time.Now()})))
			})
			return deliver
		},
	}
	deletes := map[string]func(*moveBed){
		"by a mark": func(b *moveBed) { b.must(204, "DELETE", path, "") },
		"behind the cursor": func(b *moveBed) {
			b.copyAll()
			b.must(204, "DELETE", path, "")
		},
		"after the move": func(b *moveBed) {
			b.copyAll()
			b.finish()
			b.succeed(b.cluster.Client().Delete(b.t.Context(), "plain", lateName))
		},
	}
	for ending, abandon := range endings {
		for how, remove := range deletes {
			t.Run(ending+", deleted "+how, func(t *testing.T) {
				b := newMoveBed(t, func(b *moveBed) { b.duplicate("plain/headers", path) })
				deliver := abandon(b)
				remove(b)
				b.must(200, "PUT", "/versioned/a", "new") // This import needs a new fence.
				deliver()
				b.must(404, "HEAD", path, "")
			})
		}
	}
}

func TestRunningImportOutlivesAnothersFailure(t *testing.T) {
	b := newMoveBed(t, func(*moveBed) {})
	b.succeed(b.move.Write(t.Context(), "plain", "running", func(ctx context.Context) error {
		_ = b.move.Write(ctx, "plain", "headers", func(context.Context) error { return context.Canceled })
		b.must(204, "DELETE", "/plain/headers", "")
		return errorOf(b.c.Put(ctx, "plain", "running", strings.NewReader(strings.Repeat("x", 1<<20)), client.Importing(client.Import{Modified: time.Now()})))
	}))
}
