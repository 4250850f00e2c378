package gateway

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// running is a gateway with a cluster of its own.
type running struct {
	t       *testing.T
	address string
	client  *client.Client
	signed  s3test.Client
	metrics *Metrics
	// stop ends the gateway, and waits for that.
	stop func()
}

// startGateway serves with cfg. wrap may replace the listener.
func startGateway(t *testing.T, cfg Config, wrap func(net.Listener) net.Listener) *running {
	tier.Need(t, tier.CI)
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	return startGatewayOf(t, cluster.Client(), cfg, wrap)
}

func startGatewayOf(t *testing.T, c *client.Client, cfg Config, wrap func(net.Listener) net.Listener) *running {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	key := NewKey()
	g := &running{t: t, address: listener.Addr().String(), client: c, metrics: NewMetrics()}
	g.signed = s3test.Client{Endpoint: "http://" + g.address, Key: key}
	if cfg.Limits, err = (Resources{Memory: unlimited, Files: unlimited}).Fit(cfg.Limits); err != nil {
		t.Fatal(err)
	}
	cfg.S3.Logger, cfg.S3.AllowPublic, cfg.S3.Served, cfg.Metrics = cmp.Or(cfg.S3.Logger, slog.New(slog.DiscardHandler)), true, g.metrics.Count, g.metrics
	cfg.Connect = func(context.Context) (*client.Client, s3.Keys, error) { return c, key, nil }
	if wrap != nil {
		listener = wrap(listener)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- Serve(ctx, listener, cfg) }()
	g.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(g.stop)
	return g
}

func (g *running) must(r s3test.Request) {
	g.t.Helper()
	if resp, err := g.signed.Do(g.t.Context(), r); err != nil || resp.Status != http.StatusOK {
		g.t.Fatalf("%s %s: %+v, %v", r.Method, r.Path, resp, err)
	}
}

// putFilm stores /media/film for everybody.
func (g *running) putFilm(size int) []byte {
	film := make([]byte, size)
	_, _ = rand.Read(film)
	g.must(s3test.Request{Method: http.MethodPut, Path: "/media"})
	g.must(s3test.Request{Method: http.MethodPut, Path: "/media/film", Body: film, Header: http.Header{"X-Amz-Acl": {"public-read"}}})
	return film
}

// get sends a request, and reads no more than the status, like a player whose buffer is full.
func (g *running) get(path string) (conn net.Conn, status string) {
	g.t.Helper()
	conn, err := net.Dial("tcp", g.address)
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { _ = conn.Close() })
	_, _ = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", path, g.address)
	line := make([]byte, len("HTTP/1.1 200"))
	if _, err := io.ReadFull(conn, line); err != nil {
		g.t.Fatal(err)
	}
	return conn, string(line[len("HTTP/1.1 "):])
}

func (g *running) hasMetric(line string) bool {
	page := httptest.NewRecorder()
	promhttp.HandlerFor(g.metrics.registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return strings.Contains(page.Body.String(), "\n"+line+"\n")
}

// TestSlowViewers: many stalled downloads through one proxy are served, and lock out nobody.
func TestSlowViewers(t *testing.T) {
	viewers := 300
	if tier.Includes(tier.Release) && FindResources().Files > 12_000 {
		viewers = 5000
	}
	g := startGateway(t, Config{S3: s3.Config{StallTimeout: time.Hour}}, nil)
	film := g.putFilm(768 << 10)
	var conns []net.Conn
	for i := range viewers {
		conn, status := g.get("/media/film")
		if status != "200" {
			t.Fatalf("viewer %d gets the status %s", i, status)
		}
		conns = append(conns, conn)
	}
	if _, status := g.get("/minio/health/live"); status != "200" {
		t.Errorf("the health check gets the status %s", status)
	}
	g.must(s3test.Request{Method: http.MethodGet, Path: "/media"})
	g.must(s3test.Request{Method: http.MethodPut, Path: "/media/second", Body: film})
	for i := 0; i < viewers; i += viewers / 20 {
		if got, err := io.ReadAll(conns[i]); err != nil || !bytes.HasSuffix(got, film) {
			t.Errorf("viewer %d gets %d bytes, %v", i, len(got), err)
		}
	}
}

// TestCutsAreCounted: the metrics tell who has ended a download. A gateway without room for connections is still alive.
func TestCutsAreCounted(t *testing.T) {
	g := startGateway(t, Config{Limits: Limits{Conns: 2}, drain: time.Millisecond}, nil)
	g.putFilm(16 << 20)
	first, _ := g.get("/media/film")
	g.get("/media/film")
	for path, want := range map[string]string{"/media/film": "503", "/minio/health/live": "200"} {
		if _, status := g.get(path); status != want {
			t.Errorf("above the limit, %s has the status %s", path, status)
		}
	}
	_ = first.Close()
	wait.Until(t, "the client that has left is counted", func() bool { return g.hasMetric(`ashlar_s3_responses_cut_total{cause="client"} 1`) })
	g.stop()
	if !g.hasMetric(`ashlar_s3_responses_cut_total{cause="shutdown"} 1`) || !g.hasMetric(`ashlar_s3_responses_cut_total{cause="fault"} 0`) {
		t.Error("the download that the stop has ended is not counted as such")
	}
}

// TestWatchDoesNotHoldShutdown: the stream is cut, so its client knows that it misses events.
func TestWatchDoesNotHoldShutdown(t *testing.T) {
	g := startGateway(t, Config{drain: time.Hour}, nil)
	if _, err := g.client.CreateBucket(t.Context(), "docs", client.BucketChange{FeedKeep: new(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	stream, err := g.signed.Send(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/docs", Query: url.Values{"events": {"s3:ObjectCreated:*"}}})
	if err != nil || stream.StatusCode != http.StatusOK {
		t.Fatal(stream, err)
	}
	defer stream.Body.Close()
	go g.stop()
	wait.Until(t, "the stream is cut", func() bool { return g.hasMetric(`ashlar_s3_responses_cut_total{cause="shutdown"} 1`) })
	if _, err := io.ReadAll(stream.Body); err == nil {
		t.Error("the stream has ended as if nothing could be missing")
	}
}

func TestUserMetadataMayConsistOfManyKeys(t *testing.T) {
	g := startGateway(t, Config{}, nil)
	g.must(s3test.Request{Method: http.MethodPut, Path: "/media"})
	header := http.Header{}
	for i := range protocol.MaxUserMetadata / len("zzv") {
		header.Set("X-Amz-Meta-"+strconv.FormatInt(int64(i), 36), "v")
	}
	g.must(s3test.Request{Method: http.MethodPut, Path: "/media/film", Header: header})
}
