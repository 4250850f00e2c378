//go:build scenarios

package sts

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// tracedWorld has a limited gateway that reports its load, and a trace of all requests. The host NAME.sites.test is a website.
type tracedWorld struct {
	*world
	trace *pb.TraceRequest
}

func newTracedWorld(t *testing.T, metaservers int) tracedWorld {
	w := tracedWorld{newWorld(t, metaservers), &pb.TraceRequest{}}
	c := w.connect(w.gatewayKey)
	keys, err := s3.NewClusterKeys(t.Context(), c)
	w.noError(err)
	g, err := s3.New(s3.Config{Client: c, Keys: keys, AllowPublic: true, Websites: s3.Websites{Domain: "sites.test"}})
	w.noError(err)
	w.server = httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.Host, ".sites.test") {
			g.ServeWebsite(out, r)
		} else {
			g.ServeHTTP(out, r)
		}
	}))
	t.Cleanup(w.server.Close)
	w.fetchTrace()
	var reporting sync.WaitGroup
	reporting.Go(func() { g.ReportLoad(t.Context(), "limited") })
	t.Cleanup(reporting.Wait)
	w.awaitGateway(pb.GatewayLoad_REPORTING)
	return w
}

// fetchTrace returns all lines so far.
func (w tracedWorld) fetchTrace() *pb.TraceAnswer {
	resp := &pb.TraceAnswer{}
	w.noError(w.cluster.Client().Ask(w.Context(), protocol.PathLoadTrace, w.trace, resp))
	w.trace.Id = resp.Batch.Id
	return resp
}

func (w tracedWorld) awaitGateway(state pb.GatewayLoad_State) {
	wait.Until(w.TB, "a gateway is "+state.String(), func() bool {
		return slices.ContainsFunc(w.fetchTrace().Sources.Gateways, func(g *pb.GatewayLoad) bool { return g.State == state })
	})
}

func (w tracedWorld) awaitLine(parts ...string) {
	w.Helper()
	hasAll := func(l *pb.TraceLine) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(l.String(), part) })
	}
	if !wait.For(func() bool { return slices.ContainsFunc(w.fetchTrace().Batch.Lines, hasAll) }) {
		w.Fatalf("no line has %q: %v", parts, w.fetchTrace())
	}
}

func (w tracedWorld) fetchLoad() *pb.LoadAnswer {
	resp := &pb.LoadAnswer{}
	w.noError(w.cluster.Client().Ask(w.Context(), protocol.PathLoad, &pb.LoadRequest{}, resp))
	return resp
}

func (w tracedWorld) putText(c credentials, target, body string) {
	r := w.request("PUT", target, body)
	c.sign(r, "s3", body, time.Now())
	w.expect(target, w.send(r), "ok")
}

func TestLoad(t *testing.T) {
	w := newTracedWorld(t, 1)
	root := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("admin")})
	tenant := w.newKey(&pb.KeyCreateRequest{Owner: "acme", Grants: w.grants("all:*")})
	idle := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("read:*")})
	_, ann := w.newUser("ann", "all:*")
	session := w.session(w.sts(ann, "AssumeRole", "RoleSessionName", "laptop"))
	w.putText(root, "/site", "")
	w.putText(root, "/site?website", "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>")
	w.putText(root, "/site?policy", `{"Version":"2012-10-17","Statement":[
		{"Sid":"Drafts","Effect":"Deny","Principal":"*","Action":["s3:GetObject","s3:PutObject"],"Resource":"arn:aws:s3:::site/*"}]}`)
	w.awaitGateway(pb.GatewayLoad_REPORTING) // This starts the trace again if it has expired during these writes.

	for _, method := range []string{"GET", "PUT"} {
		if r := w.s3(tenant, method, "/site/x"); r.outcome() != "AccessDenied" || strings.Contains(r.body, "Drafts") {
			t.Errorf("another tenant got %s", r.body)
		}
	}
	w.s3(session, "HEAD", "/site/x")
	w.sts(ann, "AssumeRole", "RoleArn", arn("role/none"), "RoleSessionName", "job")
	visit := w.request("GET", "/page", "")
	visit.Host = "site.sites.test"
	w.send(visit)

	const secret = "hushhush"
	forged := credentials{ID: idle.ID, Secret: secret}
	w.sts(forged, "GetCallerIdentity")
	w.s3(credentials{ID: secret, Secret: "swapped"}, "GET", "/docs/a/1")
	w.webIdentity("none", secret)
	for _, target := range []string{
		"/docs/a/1?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Signature=S&X-Amz-Credential=S", "/docs/a/1?X-Amz-Security-Token=S%zz",
		"/site/x%3FX-Amz-Signature=S&X-Amz-Security-Token=S", "/docs%3FSignature=S/" + secret, "/docs/%ff",
	} {
		w.send(w.request("GET", strings.ReplaceAll(target, "=S", "="+secret), ""))
	}
	r := w.request("PUT", "/docs/c", "")
	r.Header.Set("X-Amz-Server-Side-Encryption", secret)
	r.Header.Set("X-Amz-Server-Side-Encryption-Customer-Key", secret)
	session.sign(r, "s3", "", time.Now())
	w.send(r)
	w.s3(forged, "GET", "/docs/a/1")

	w.awaitLine("claimed_key", idle.ID, "SignatureDoesNotMatch", "a/1")
	w.awaitLine(tenant.ID, "acme", "GetObject", "Drafts", "metaservers")
	w.awaitLine(tenant.ID, "PutObject", "Drafts")
	w.awaitLine("user/ann", "laptop", "HeadObject", "Drafts")
	w.awaitLine("page", "404", "Drafts")
	w.awaitLine("AssumeRole", "AccessDenied", "reason", "none")

	body, stall := io.Pipe()
	upload := w.request("PUT", "/docs/long", "")
	upload.Body, upload.ContentLength = body, 1<<30
	upload.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	session.sign(upload, "s3", "", time.Now())
	go w.send(upload)
	defer stall.Close()
	var load *pb.LoadAnswer
	wait.Until(t, "a running upload counts for the session's user", func() bool {
		_, err := stall.Write(make([]byte, 8<<10))
		w.noError(err)
		load = w.fetchLoad()
		return slices.ContainsFunc(load.Rows, func(r *pb.LoadRow) bool { return r.Name == "user/ann" && r.Running == 1 && r.ReceivedBytes > 4<<10 })
	})
	if text := load.String(); strings.Contains(text, idle.ID) || strings.Contains(text, session.ID) {
		t.Errorf("a claimed key or a session has a row: %s", text)
	}
	shown := load.String() + w.fetchTrace().String()
	for _, hidden := range []string{secret, session.Token, session.Secret, ann.Secret} {
		if strings.Contains(shown, hidden) {
			t.Errorf("%s appears in %s", hidden, shown)
		}
	}

	ask := func(c *client.Client, path string) {
		if err := c.Ask(t.Context(), path, &pb.LoadRequest{}, &pb.LoadAnswer{}); protocol.KindOf(err) != protocol.Unauthorized {
			t.Errorf("%s: %v", path, err)
		}
	}
	for _, key := range []credentials{tenant, session, w.gatewayKey} {
		c := w.connect(key)
		ask(c, protocol.PathLoad)
		ask(c, protocol.PathLoadTrace)
		if key != w.gatewayKey {
			ask(c, protocol.PathLoadReport)
		}
	}
}

func TestLoadAfterFailover(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newTracedWorld(t, 3)
	key := w.newKey(&pb.KeyCreateRequest{Name: "backup", Grants: w.grants("all:*")})
	w.noError(w.cluster.KillMetaserver(w.cluster.Leader()))
	w.awaitGateway(pb.GatewayLoad_REPORTING)
	wait.Until(t, "the new leader shows the key and the disk", func() bool {
		w.putText(key, "/docs/large", strings.Repeat(time.Now().String(), 4000))
		load := w.fetchLoad()
		return len(load.Disks) == 1 && strings.Contains(load.String(), "backup") && len(w.fetchTrace().Batch.Lines) > 0
	})
}

// BenchmarkLoadCounting alternates small GETs between a gateway that reports its load and one that does not. It calls
// the handlers without HTTP, which overstates the share of counting.
func BenchmarkLoadCounting(b *testing.B) {
	w := newWorld(b, 1)
	_, key := w.newUser("ann", "read:*")
	c := w.connect(w.gatewayKey)
	keys, err := s3.NewClusterKeys(b.Context(), c)
	w.noError(err)
	var gateways [2]*s3.Gateway
	for i := range gateways {
		gateways[i], err = s3.New(s3.Config{Client: c, Keys: keys})
		w.noError(err)
	}
	go gateways[1].ReportLoad(b.Context(), "counting")
	r := httptest.NewRequest("GET", "http://127.0.0.1/docs/a/1", nil)
	key.sign(r, "s3", "", time.Now())
	var took [2][]time.Duration
	for b.Loop() {
		for i, g := range gateways {
			out, begun := httptest.NewRecorder(), time.Now()
			if g.ServeHTTP(out, r); out.Code != http.StatusOK {
				b.Fatal(out.Body)
			}
			took[i] = append(took[i], time.Since(begun))
		}
	}
	median := func(all []time.Duration) float64 { return float64(slices.Sorted(slices.Values(all))[len(all)/2]) }
	b.ReportMetric(median(took[0]), "ns/uncounted-GET")
	b.ReportMetric(median(took[1])/median(took[0]), "counted/uncounted")
}
