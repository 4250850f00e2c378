//go:build scenarios

package embedded

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// startTLS starts a cluster with certificates of a.
func startTLS(t *testing.T, a *trusttest.Authority) *Cluster {
	t.Helper()
	cfg := quickConfig(t.TempDir())
	cfg.MetaTLS, cfg.BlockTLS = a.Issue(trust.Meta), a.Issue(trust.Block)
	return start(t, cfg)
}

func openTLS(t *testing.T, c *Cluster, files trust.Files) *client.Client {
	t.Helper()
	cl, err := client.Open(t.Context(), client.Config{Endpoints: c.Endpoints(), TLS: files})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	return cl
}

// showing returns an HTTP client that shows a certificate without a look at it, or none.
func showing(t *testing.T, files trust.Files) *http.Client {
	t.Helper()
	// The test knows whom it asks.
	cfg := &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13}
	if files.IsSet() {
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true}}
}

// countRefusals returns the metrics of a server about whom it has refused, without those that are 0.
func countRefusals(t *testing.T, h *http.Client, addr string) (lines []string) {
	t.Helper()
	resp, err := h.Get("https://" + addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(body)) {
		if _, labels, ok := strings.Cut(line, "_unauthorized_total{"); ok && !strings.HasSuffix(line, " 0\n") {
			lines = append(lines, strings.TrimSpace(labels))
		}
	}
	return lines
}

// TestStrangersAreRefused: every port refuses who shows no certificate of the right role, and says why; all may
// ask whether a server lives. The metrics count each refusal.
func TestStrangersAreRefused(t *testing.T) {
	a := trusttest.New(t)
	c := startTLS(t, a)
	ports := []struct {
		name, url string
		wrong     trust.Roles
	}{
		{"client port", "https://" + c.Endpoints()[0] + protocol.PathNodeRegister, trust.Client},
		{"blockserver", "https://" + c.BlockEndpoints()[0] + protocol.PathOrders, trust.Admin},
		{"admin port", "https://" + c.AdminEndpoints()[0] + "/v1/admin/join", trust.Block},
	}
	for _, p := range ports {
		for _, who := range []struct {
			name  string
			files trust.Files
			says  string
		}{
			{"nobody", trust.Files{}, "no certificate was presented"},
			{"another role", a.Issue(p.wrong), "the one presented has the role " + p.wrong.String()},
			{"another CA", trusttest.New(t).Issue(trust.Meta), "a CA that is not trusted"},
			{"expired", a.IssueAs(trust.Meta, trusttest.Request{From: -2 * time.Hour, To: -time.Hour}), "clock"},
		} {
			resp, err := showing(t, who.files).Post(p.url, protocol.TypeJSON, strings.NewReader("{}"))
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			if err != nil || resp.StatusCode != http.StatusUnauthorized || !bytes.Contains(body, []byte(who.says)) || !bytes.Contains(body, []byte(`"kind":"unauthorized"`)) {
				t.Errorf("%s, %s: %s, %s, %v", p.name, who.name, resp.Status, body, err)
			}
		}
	}
	for _, url := range []string{"https://" + c.BlockEndpoints()[0] + "/healthz", "https://" + c.AdminEndpoints()[0] + "/healthz"} {
		resp, err := showing(t, trust.Files{}).Get(url)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", url, resp.Status)
		}
	}
	if _, err := client.Open(t.Context(), client.Config{Endpoints: c.Endpoints()}); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("a client without a certificate: %v", err)
	}

	// A client of another cluster ends the handshake itself. One with a wrong role gets a response.
	for _, files := range []trust.Files{trusttest.New(t).Issue(trust.Meta), a.Issue(trust.Client)} {
		source := trusttest.Open(t, files)
		addr := c.meta[0].RaftAddr()
		conn, err := source.Dial(t.Context(), addr, trust.Meta, func(ctx context.Context) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		})
		if err != nil {
			continue
		}
		hello := link.Hello{Role: link.RoleTerm, ID: "stranger"}.Append(nil)
		if _, err := conn.Write(hello); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(conn, hello); err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
	}
	operator := showing(t, a.Issue(trust.Admin))
	each := func(port string) (lines []string) {
		for _, reason := range []string{"another-cluster", "expired", "no-certificate", "wrong-role"} {
			lines = append(lines, port+`reason="`+reason+`"} 1`)
		}
		return lines
	}
	want := slices.Concat(each(`port="admin",`), each(`port="client",`), []string{`port="client",reason="no-tls"} 1`, `port="raft",reason="handshake"} 1`, `port="raft",reason="wrong-role"} 1`})
	slices.Sort(want)
	// The server counts a handshake that the client has ended when it notices that.
	var got []string
	if !wait.For(func() bool { got = countRefusals(t, operator, c.AdminEndpoints()[0]); return slices.Equal(got, want) }) {
		t.Errorf("the metaserver counts %q, not %q", got, want)
	}
	if got, want := countRefusals(t, operator, c.BlockEndpoints()[0]), each(""); !slices.Equal(got, want) {
		t.Errorf("the blockserver counts %q, not %q", got, want)
	}
}

// TestServersSpeakForThemselves: nobody registers a server for which the certificate is not, by
// its id or its address.
func TestServersSpeakForThemselves(t *testing.T) {
	a := trusttest.New(t)
	c := startTLS(t, a)
	register, join := "https://"+c.Endpoints()[0]+protocol.PathNodeRegister, "https://"+c.AdminEndpoints()[0]+"/v1/admin/join"
	node := `{"address":"127.0.0.1:9"}`
	member := `{"id":"00000000000000000000000000000002","client_address":"127.0.0.1:7","raft_address":"127.0.0.1:8","admin_address":"127.0.0.1:9"}`
	for _, one := range []struct {
		url, body string
		role      trust.Roles
		request   trusttest.Request
		says      string
	}{
		{register, node, trust.Block, trusttest.Request{Host: "elsewhere"}, "the certificate is not for"},
		{register, node, trust.Block, trusttest.Request{URI: "spiffe://test/ashlar/block/another"}, "for the server with the id"},
		{join, member, trust.Meta, trusttest.Request{Host: "elsewhere"}, "the certificate is not for"},
		{join, member, trust.Meta, trusttest.Request{URI: "spiffe://test/ashlar/meta/00000000000000000000000000000001"}, "for the server with the id"},
	} {
		resp, err := showing(t, a.IssueAs(one.role, one.request)).Post(one.url, protocol.TypeJSON, strings.NewReader(one.body))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if err != nil || resp.StatusCode != http.StatusUnauthorized || !bytes.Contains(body, []byte(one.says)) {
			t.Errorf("%s with %+v: %s, %s, %v", one.url, one.request, resp.Status, body, err)
		}
	}
}

// TestNewAuthorityUnderLoad: certificates and the CA behind them are replaced while clients
// read and write, and no operation fails.
func TestNewAuthorityUnderLoad(t *testing.T) {
	tier.Need(t, tier.Full)
	a, next := trusttest.New(t), trusttest.New(t)
	c := startTLS(t, a)
	shown := a.Issue(trust.Client)
	cl := openTLS(t, c, shown)

	work := startWork(t, cl, cl, cl, cl)
	var ports []string
	for _, addr := range append(c.Endpoints(), c.BlockEndpoints()...) {
		ports = append(ports, "https://"+addr+protocol.PathStatus)
	}
	waitForAll := func(what string, reached func(url string) bool) {
		t.Helper()
		if !wait.For(func() bool {
			return work.Err() != nil || !slices.ContainsFunc(ports, func(url string) bool { return !reached(url) })
		}) {
			t.Errorf("never happened: %s", what)
		}
	}
	const refusal = "a CA that is not trusted"
	ofNext, ofOld := showing(t, next.Issue(trust.Admin)), showing(t, a.Issue(trust.Admin))

	all := []trust.Files{shown, c.cfg.MetaTLS, c.cfg.BlockTLS}
	for _, f := range all {
		trusttest.Write(t, f.CA, append(a.PEM(), next.PEM()...))
	}
	waitForAll("all trust the new CA", func(url string) bool { return !strings.Contains(response(ofNext, url), refusal) })
	for i, role := range []trust.Roles{trust.Client, trust.Meta, trust.Block} {
		next.Renew(all[i], role, trusttest.Request{})
	}
	waitForAll("all show new certificates", func(url string) bool { return response(next.HTTP(), url) != "" })
	for _, f := range all {
		trusttest.Write(t, f.CA, next.PEM())
	}
	waitForAll("nobody trusts the old CA", func(url string) bool { return strings.Contains(response(ofOld, url), refusal) })
	work.waitForMore(t, 20)
	work.end(t)
}

// work is that of clients that put and get objects until it ends, or until one fails.
type work struct {
	context.Context
	done atomic.Int64
	end  func(*testing.T)
}

// waitForMore also returns if a client has failed. work.end reports that.
func (w *work) waitForMore(t *testing.T, objects int64) {
	t.Helper()
	before := w.done.Load()
	if !wait.For(func() bool { return w.Err() != nil || w.done.Load() >= before+objects }) {
		t.Error("the clients do not go on")
	}
}

func startWork(t *testing.T, clients ...*client.Client) *work {
	ctx, stop := context.WithCancel(t.Context())
	workers, running := errgroup.WithContext(ctx)
	w := &work{Context: running}
	w.end = func(t *testing.T) {
		t.Helper()
		stop()
		if err := workers.Wait(); err != nil {
			t.Fatal(err)
		}
		t.Logf("%d objects written and read", w.done.Load())
	}
	content := strings.Repeat("moving house ", 20_000)
	for n, cl := range clients {
		workers.Go(func() error {
			for i := 0; w.Err() == nil; i++ {
				name := fmt.Sprintf("%d/%d", n, i)
				if err := putAndGet(t.Context(), cl, name, name+content); err != nil {
					return fmt.Errorf("object %s: %w", name, err)
				}
				w.done.Add(1)
			}
			return nil
		})
	}
	return w
}

func putAndGet(ctx context.Context, cl *client.Client, name, content string) error {
	if _, err := cl.Put(ctx, "bucket", name, strings.NewReader(content)); err != nil {
		return fmt.Errorf("put: %w", err)
	}
	r, err := cl.Get(ctx, "bucket", name)
	if err != nil {
		return fmt.Errorf("get: %w", err)
	}
	got, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err == nil && string(got) != content {
		err = fmt.Errorf("%d bytes came back, not the %d that were put", len(got), len(content))
	}
	return err
}

// response returns the body of a response, or nothing if there is none.
func response(c *http.Client, url string) string {
	resp, err := c.Get(url)
	if err != nil {
		return ""
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return ""
	}
	return string(body)
}

// TestNewServersAreAudited: the audit says which servers have joined, and with which certificate.
func TestNewServersAreAudited(t *testing.T) {
	a := trusttest.New(t)
	c := startTLS(t, a)
	operator := openTLS(t, c, a.Issue(trust.Admin))
	joined := map[string]string{}
	for row, err := range operator.Audit(t.Context(), client.AuditFilter{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_NODE_ADDED, pb.AuditKind_AUDIT_KIND_METASERVER_ADDED}}) {
		if err != nil {
			t.Fatal(err)
		}
		joined[row.GetAddress()], _, _ = strings.Cut(row.GetByCertificate(), " ")
	}
	for _, addr := range c.BlockEndpoints() {
		if joined[addr] != "block" {
			t.Errorf("the blockserver at %s is not in %v", addr, joined)
		}
	}
	for i, addr := range c.Endpoints() {
		if by, ok := joined[addr]; !ok || i > 0 && by != "meta" {
			t.Errorf("the metaserver at %s is not in %v", addr, joined)
		}
	}
}
