// Package consoletest gives the tests of the console's pages a real cluster with TLS and keys, an S3 gateway, a
// console, and a client that behaves like a browser without scripts.
package consoletest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console"
	"github.com/ashlar/ashlar/cmd/internal/console/overview"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// Console is a running console.
type Console struct {
	*console.Console
	Cluster *ashlartest.Cluster
	// Client is a cluster client with operator rights.
	Client *client.Client
	// URL is that of the console, and S3 that of the gateway.
	URL, S3 string
	// Config is that of the console. It trusts 127.0.0.1 as a proxy.
	Config web.Config
	// Connection is the client configuration that Config.OpenWithKey uses, without the access key.
	Connection client.Config
	t          testing.TB
	ahead      atomic.Int64
}

// Start starts everything until the test ends. The cluster has one metaserver and three blockservers, unless opts say otherwise.
func Start(t testing.TB, opts ...ashlartest.Option) *Console {
	t.Helper()
	ca := trusttest.New(t)
	secure := func(cfg *embedded.Config) {
		cfg.Metaservers, cfg.MetaTLS, cfg.BlockTLS, cfg.RequireKeys = 1, ca.Issue(trust.Meta), ca.Issue(trust.Block), true
	}
	operator := ca.Issue(trust.Admin)
	// A cluster with an external CA cannot create access keys unless each metaserver has this secrets file.
	addSecrets := func(cfg *embedded.Config) {
		cfg.Dir = cmp.Or(cfg.Dir, t.TempDir())
		for i := range cfg.Metaservers {
			dir := filepath.Join(cfg.Dir, fmt.Sprint("meta-", i+1))
			Must(t, os.MkdirAll(dir, 0o700))
			Must(t, os.WriteFile(filepath.Join(dir, "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600))
		}
	}
	cluster := ashlartest.Start(t, slices.Concat([]ashlartest.Option{secure}, opts, []ashlartest.Option{addSecrets})...)
	// Test machines can stall, so timeouts are long. Tests with several metaservers get short ones, because they check
	// how pages behave when the leader does not respond.
	checkTimeout, attempt := time.Minute, time.Minute
	if len(cluster.Endpoints()) > 1 {
		checkTimeout, attempt = 2*time.Second, 0
	}
	c := &Console{Cluster: cluster, Client: cluster.Open(client.Config{TLS: operator, AttemptTimeout: attempt}), t: t}
	traffic := overview.NewTraffic("S3 requests", time.Now())
	keys, err := s3.NewClusterKeys(t.Context(), c.Client)
	Must(t, err)
	gateway, err := s3.New(s3.Config{Client: c.Client, Keys: keys, Served: traffic.Count})
	Must(t, err)
	var reporting sync.WaitGroup
	reporting.Go(func() { gateway.ReportLoad(t.Context(), "gateway") })
	t.Cleanup(reporting.Wait)
	s3Server, server := httptest.NewServer(gateway), httptest.NewUnstartedServer(nil)
	t.Cleanup(s3Server.Close)
	c.URL, c.S3 = "http://"+server.Listener.Addr().String(), s3Server.URL
	nodes := rpc.NewClient(rpc.ClientConfig{Cluster: c.Client.Cluster(), Timeout: time.Minute, Trust: trusttest.Open(t, operator), Servers: trust.Block})
	t.Cleanup(nodes.Close)
	history := overview.NewHistory("", traffic)
	proxies, err := s3.ParseProxies([]string{"127.0.0.1"})
	Must(t, err)
	c.Connection = client.Config{Endpoints: cluster.Endpoints(), TLS: operator, AttemptTimeout: attempt}
	c.Config = web.Config{
		TrustedProxies: proxies,
		Blockservers:   nodes,
		Served:         traffic.Count,
		TrackLoad:      gateway.TrackLoad,
		Client:         c.Client, URL: c.URL, S3: web.Gateway{Endpoint: c.S3},
		Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		OpenWithKey: func(ctx context.Context, key access.Key) (*client.Client, error) {
			own := c.Connection
			own.Key = key
			return client.Open(ctx, own)
		},
		CheckTimeout: checkTimeout,
		Now:          func() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) },
	}
	c.Console, err = console.New(c.Config, history)
	Must(t, err)
	t.Cleanup(c.Close)
	server.Config.Handler = c.Console
	server.Start()
	t.Cleanup(server.Close)
	return c
}

// Must fails the test if there is an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Serve starts another console on the same cluster, and returns a browser for it.
func (c *Console) Serve(cfg web.Config, sections ...web.Section) *Browser {
	c.t.Helper()
	s, err := web.New(cfg, sections...)
	Must(c.t, err)
	c.t.Cleanup(s.Close)
	server := httptest.NewServer(s)
	c.t.Cleanup(server.Close)
	return NewBrowser(c.t, server.URL)
}

// Advance moves the console's clock.
func (c *Console) Advance(d time.Duration) { c.ahead.Add(int64(d)) }

// CreateKey makes a key with grants such as "all:docs".
func (c *Console) CreateKey(grants ...string) access.Key {
	c.t.Helper()
	return c.CreateKeyAs(&pb.KeyCreateRequest{Name: "test"}, grants...)
}

// CreateKeyAs is CreateKey for a key with the owner and the policy in q.
func (c *Console) CreateKeyAs(q *pb.KeyCreateRequest, grants ...string) access.Key {
	c.t.Helper()
	for _, text := range grants {
		g, err := access.ParseGrant(text)
		Must(c.t, err)
		q.Grants = append(q.Grants, identities.GrantToPB(g))
	}
	made, err := admin.New(c.Client).CreateKey(c.t.Context(), q)
	Must(c.t, err)
	key, err := access.NewKey(made.GetKey().GetId(), made.GetSecret())
	Must(c.t, err)
	return key
}

// SignIn signs in with a key.
func (c *Console) SignIn(key access.Key) *Browser {
	c.t.Helper()
	return c.signIn("id", key.ID, "secret", key.SecretText())
}

// SignInOperator signs in with a one-time link.
func (c *Console) SignInOperator() *Browser {
	c.t.Helper()
	return c.signIn("link", TokenOf(c.NewLink()))
}

func (c *Console) signIn(fields ...string) *Browser {
	c.t.Helper()
	b := NewBrowser(c.t, c.URL)
	b.Post("/signin", append(fields, "next", "/signin")...).Expect(200) // that page costs the cluster nothing
	return b
}

// TokenOf extracts the token from a one-time sign-in link.
func TokenOf(link string) string {
	_, fragment, _ := strings.Cut(link, "#")
	values, _ := url.ParseQuery(fragment)
	return values.Get("link")
}
