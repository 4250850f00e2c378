//go:build scenarios

package kubernetes_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/partial"
	"github.com/ashlar/ashlar/integration/wait"
)

const (
	firstObjects = 120
	// roundPause is the time from one PUT and GET to the next.
	roundPause     = 500 * time.Millisecond
	requestTimeout = 30 * time.Second
)

// client uses the Service, with a new connection for each request and without retries.
type client struct {
	s      *store
	s3     *s3test.Client
	ledger *partial.Ledger
	random *rand.Rand
	names  int
	// failures has the errors of the requests that start has sent.
	failures wait.List[error]
	stop     func()
}

func newClient(s *store) *client {
	random := chance.New(s.t)
	return &client{s: s, s3: s.connect(s.name), ledger: partial.NewLedger(random.Uint64()), random: random, stop: func() {}}
}

// connect returns an S3 client for the Service, with the key in a Secret.
func (s *store) connect(secret string) *s3test.Client {
	s.t.Helper()
	read := func(key string) string {
		return s.run("kubectl get secret/" + secret + " --output jsonpath={.data." + key + "} | base64 -d")
	}
	address := s.get("service/"+s.name, ".spec.clusterIP") + ":7480"
	return &s3test.Client{
		Endpoint: "http://" + address, Key: s3.OneKey{ID: read("access-key"), Secret: read("secret-key")},
		HTTP: &http.Client{Transport: s.transportTo(address), Timeout: requestTimeout},
	}
}

// transportTo connects to this address, whatever the host of a request is.
func (s *store) transportTo(address string) *http.Transport {
	return &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return s.node.dial(ctx, address) },
	}
}

// put creates an object: most in one block, some in the metadata, and some large enough to be coded as they are written.
func (c *client) put(ctx context.Context) error {
	c.names++
	size := 50_000
	switch c.names % 8 {
	case 0:
		size = 1_200_000
	case 1:
		size = 100
	}
	return c.ledger.Put(ctx, c.s3, fmt.Sprint("object", c.names), size)
}

func (c *client) fill() {
	c.s.t.Helper()
	for range firstObjects {
		c.s.await("a write", func() error { return c.put(c.s.ctx) })
	}
}

// start writes and reads until stop is called.
func (c *client) start() { c.startEvery(roundPause) }

func (c *client) startEvery(pause time.Duration) {
	ctx, cancel := context.WithCancel(c.s.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.NewTicker(pause)
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			for _, err := range []error{c.put(ctx), c.ledger.Get(ctx, c.s3, c.ledger.Name(c.random.IntN(c.ledger.Count())))} {
				if err != nil && ctx.Err() == nil {
					c.failures.Add(err)
				}
			}
		}
	})
	c.stop = func() {
		cancel()
		running.Wait()
	}
}

// awaitWrite waits until the running client has stored another object.
func (c *client) awaitWrite() {
	c.s.t.Helper()
	before := c.ledger.Count()
	wait.Until(c.s.t, "the Service accepts a write", func() bool { return c.ledger.Count() > before })
}

// verify reads every acknowledged object.
func (c *client) verify() {
	c.s.t.Helper()
	names := c.ledger.NamesSince(0)
	for _, name := range names {
		c.s.await("an acknowledged object", func() error { return c.ledger.Get(c.s.ctx, c.s3, name) })
	}
	check(c.s.t, c.ledger.Violations())
	c.s.t.Logf("all %d objects are intact; %d requests have failed so far", len(names), len(c.failures.Items()))
}

// expectStatus sends a request, and returns the body of its response.
func (s *store) expectStatus(c *s3test.Client, q s3test.Request, want int) []byte {
	s.t.Helper()
	response, err := c.Do(s.ctx, q)
	check(s.t, err)
	if response.Status != want {
		s.t.Fatalf("%s %s gets %d instead of %d: %.500s", q.Method, q.Path, response.Status, want, response.Body)
	}
	return response.Body
}
