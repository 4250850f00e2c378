package s3_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/wait"
)

// crowd is a gateway with the least memory, and uploads whose bodies come only after resume.
type crowd struct {
	*world
	g       *s3.Gateway
	resume  func()
	resumed chan struct{}
	// reading counts the uploads that have got their memory.
	reading atomic.Int64
	ended   chan reply
}

func (w *world) newCrowd() *crowd {
	c := &crowd{world: w, g: w.newGateway(s3.Config{MaxMemory: s3.MinMemory}), resumed: make(chan struct{}), ended: make(chan reply, 1000)}
	c.g.WaitForMemory(time.Hour)
	c.resume = sync.OnceFunc(func() { close(c.resumed) })
	w.t.Cleanup(c.resume)
	return c
}

func (c *crowd) upload(ctx context.Context, address, path, content string) {
	r := c.request("PUT", path, content).WithContext(ctx)
	sign(r, c.key, time.Now(), "")
	r.RemoteAddr, r.Body = address+":1000", watchedBody{strings.NewReader(content), sync.OnceFunc(func() { c.reading.Add(1); <-c.resumed })}
	go func() {
		ans := httptest.NewRecorder()
		c.g.ServeHTTP(ans, r)
		c.ended <- reply{ans.Code, ans.Header(), ans.Body.String()}
	}()
}

func (c *crowd) awaitAll(n int) {
	c.t.Helper()
	wait.Until(c.t, "uploads that read or wait", func() bool { return int(c.reading.Load())+c.g.Waiting()+len(c.ended) == n })
}

// testWaitForMemory: uploads above the limit wait and succeed, also those that need more for large blocks. Others pass them.
func testWaitForMemory(t *testing.T, w *world) {
	const uploads = 20
	if _, err := w.c.CreateBucket(t.Context(), "large-blocks", client.BucketChange{BlockSize: new(4 << 20)}); err != nil {
		t.Fatal(err)
	}
	for bucket, content := range map[string]string{"media": film, "large-blocks": strings.Repeat(film, 16)} {
		c := w.newCrowd()
		for i := range uploads {
			c.upload(t.Context(), "192.0.2.1", fmt.Sprintf("/%s/crowd-%d", bucket, i), content)
		}
		c.awaitAll(uploads)
		if used := c.g.MemoryUsed(); c.g.Waiting() == 0 || used > s3.MinMemory {
			t.Errorf("%s: %d uploads wait, and %d bytes are taken", bucket, c.g.Waiting(), used)
		}
		r, ans := w.request("GET", "/media/film", ""), httptest.NewRecorder()
		r.RemoteAddr = "192.0.2.2:1000"
		if c.g.ServeHTTP(ans, r); ans.Code != 200 {
			t.Errorf("%s: another client gets %d", bucket, ans.Code)
		}
		c.resume()
		for range uploads {
			w.responses(<-c.ended, 200, "")
		}
		if c.g.MemoryUsed() != 0 || c.g.Waiting() != 0 {
			t.Errorf("%s: %d bytes and %d requests are left", bucket, c.g.MemoryUsed(), c.g.Waiting())
		}
	}
}

// testFullQueue: one client cannot fill the queue, and a request that gives up leaves it.
func testFullQueue(t *testing.T, w *world) {
	const running, places = 7, 112
	c := w.newCrowd()
	for range running {
		c.upload(t.Context(), "192.0.2.1", "/media/crowd", film)
	}
	c.awaitAll(running)
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	sent := running
	for len(c.ended) == 0 && sent <= 2*places {
		c.upload(ctx, "192.0.2.1", "/media/crowd", film)
		sent++
		c.awaitAll(sent)
	}
	waiting := c.g.Waiting()
	if waiting < places || waiting > places+1 {
		t.Fatalf("%d requests of one client wait", waiting)
	}
	refused := <-c.ended
	w.responses(refused, 503, "SlowDown")
	w.has(refused, "requests that wait for memory")
	leave()
	for range waiting {
		w.responses(<-c.ended, 400, "RequestTimeout")
	}
	c.resume()
	for range running {
		w.responses(<-c.ended, 200, "")
	}
	if c.g.MemoryUsed() != 0 || c.g.Waiting() != 0 {
		t.Errorf("%d bytes and %d requests are left", c.g.MemoryUsed(), c.g.Waiting())
	}
}
