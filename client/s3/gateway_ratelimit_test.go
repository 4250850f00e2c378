package s3_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

// limitedTenant has a public bucket with its own name, and a gateway of its own.
type limitedTenant struct {
	*world
	gateway      *s3.Gateway
	bucket, path string
}

const limitedSize = 96 << 10

func (g *granted) newLimitedTenant(owner string, requests, bytes uint64, cfg s3.Config) limitedTenant {
	w := limitedTenant{world: g.as(g.newKey(owner, everything)), bucket: owner, path: "/" + owner + "/a"}
	w.must(200, "PUT", "/"+owner, "")
	w.must(200, "PUT", "/"+owner+"?website", plainWebsite)
	w.must(200, "PUT", w.path, strings.Repeat("x", limitedSize))
	w.setPolicy(owner, `{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "BUCKET/a"}`)
	_, _, err := admin.New(g.c).SetLimit(g.t.Context(), identities.OwnerLimit(owner), func(l *pb.Limit) {
		l.RequestsPerSecond, l.BytesPerSecond = requests, bytes
	})
	g.noError(err)
	cfg.AllowPublic, cfg.Websites = true, s3.Websites{Domain: "sites.test"}
	w.gateway = g.gateway(cfg)
	w.server = g.listen(w.gateway)
	return w
}

// awaitLimit is needed because a new gateway waits only a second for the limits, and then admits requests without them.
func (w limitedTenant) awaitLimit() {
	subject := identities.LimitSubject(identities.OwnerLimit(w.bucket))
	wait.Until(w.t, "the gateway has read the limit", func() bool { return w.gateway.KnowsRateLimit(w.t.Context(), subject) })
}

// countSlowDowns sends ten requests at once.
func (w limitedTenant) countSlowDowns(send func(limitedTenant) reply) (n int) {
	var clients sync.WaitGroup
	replies := make([]reply, 10)
	for i := range replies {
		clients.Go(func() { replies[i] = send(w) })
	}
	clients.Wait()
	for _, got := range replies {
		if got.status == 503 && got.header.Get("Retry-After") == "1" && strings.Contains(got.body, "rate limit exceeded") {
			n++
		}
	}
	return n
}

func (w limitedTenant) get() reply { return w.do("GET", w.path, "") }

func (w limitedTenant) getByLink(valid time.Duration) reply {
	return w.anonymous("GET", w.path+"?"+w.linkV2("GET", valid, w.path), "")
}

// TestRateLimits runs its parts at once, because each waits for a second.
func TestRateLimits(t *testing.T) {
	shared := newGranted(t)
	var parts sync.WaitGroup
	defer parts.Wait()
	run := func(name string, part func(*granted)) {
		parts.Go(func() { t.Run(name, func(t *testing.T) { part(shared.in(t)) }) })
	}
	for name, send := range map[string]func(limitedTenant) reply{
		"signed":    limitedTenant.get,
		"presigned": func(w limitedTenant) reply { return w.getByLink(time.Hour) },
		"form":      func(w limitedTenant) reply { return w.postForm(w.bucket, "") },
		"unsigned":  func(w limitedTenant) reply { return w.anonymous("GET", w.path, "") },
		"website": func(w limitedTenant) reply {
			got := httptest.NewRecorder()
			w.gateway.ServeWebsite(got, httptest.NewRequest("GET", "http://"+w.bucket+".sites.test/a", nil))
			return reply{got.Code, got.Header(), got.Body.String()}
		},
	} {
		run(name, func(g *granted) {
			w := g.newLimitedTenant(name, 1, 0, s3.Config{})
			wait.Until(g.t, "SlowDown", func() bool { return w.countSlowDowns(send) > 0 })
		})
	}
	run("strangers", testStrangersAreNotCounted)
	run("bandwidth", testBandwidth)
	run("memory", testSlowedTenantLeavesMemory)
}

func testStrangersAreNotCounted(g *granted) {
	w := g.newLimitedTenant("strangers", 1, 0, s3.Config{})
	w.awaitLimit()
	w.must(200, "HEAD", w.path, "")
	wrong := w.in(g.t)
	wrong.key.Secret = "not-the-secret"
	for name, send := range map[string]func(limitedTenant) reply{
		"a wrong secret":   func(w limitedTenant) reply { return wrong.do("GET", w.path, "") },
		"an expired URL":   func(w limitedTenant) reply { return w.getByLink(-time.Hour) },
		"an expired form":  func(w limitedTenant) reply { return w.postFormUntil("2001-01-01T00:00:00Z", w.bucket, "") },
		"a private object": func(w limitedTenant) reply { return w.anonymous("GET", w.path+"-private", "") },
	} {
		if w.countSlowDowns(send) > 0 {
			g.t.Errorf("a request with %s counts for the limit", name)
		}
	}
}

func testBandwidth(g *granted) {
	w, begun := g.newLimitedTenant("bandwidth", 0, limitedSize*3/2, s3.Config{}), time.Now()
	w.must(200, "PUT", w.path+"-put", w.get().body)
	w.must(200, "PUT", w.path+"-copy", "", "X-Amz-Copy-Source", w.path+"-put", "X-Amz-Checksum-Algorithm", "SHA256")
	if took := time.Since(begun); took < time.Second {
		g.t.Errorf("a download, an upload and a checksum have moved twice the burst in %v", took)
	}
}

// testSlowedTenantLeavesMemory starts more slow uploads than the gateway has memory for.
func testSlowedTenantLeavesMemory(g *granted) {
	const uploads, admitted = 20, 3
	w, body := g.newLimitedTenant("memory", 0, 1<<10, s3.Config{MaxMemory: s3.MinMemory}), strings.Repeat("x", 1<<20)
	w.awaitLimit()
	var clients sync.WaitGroup
	g.t.Cleanup(clients.Wait)
	statuses := make(chan int, uploads)
	for range uploads {
		r := w.request("PUT", w.path, body)
		sign(r, w.key, time.Now(), hashHex(body))
		r.RemoteAddr, r.RequestURI = "127.0.0.1:1", w.path
		clients.Go(func() {
			got := httptest.NewRecorder()
			w.gateway.ServeHTTP(got, r)
			statuses <- got.Code
		})
	}
	wait.Until(g.t, "the excess uploads end", func() bool { return len(statuses) >= uploads-admitted })
	wait.Until(g.t, "an admitted upload holds memory", func() bool { return w.gateway.MemoryUsed() > 0 })
	if status, used := <-statuses, w.gateway.MemoryUsed(); status != http.StatusServiceUnavailable || used == 0 || used > s3.MinMemory/2 {
		g.t.Errorf("an upload has got %d, and the others hold %d bytes", status, used)
	}
	other := g.as(g.key)
	other.server = w.server
	other.must(200, "PUT", "/unlimited", "")
	other.must(200, "PUT", "/unlimited/a", body)
}
