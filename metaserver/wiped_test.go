package metaserver_test

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// The first metaserver loses its folder, and starts with Bootstrap again. It is refused, also when the others
// have fallen silent, and can then join them.
func TestAWipedFirstServerFoundsNoCluster(t *testing.T) {
	t.Parallel()
	for name, files := range map[string]trust.Files{"plain": {}, "TLS": trusttest.New(t).Issue(trust.Meta)} {
		t.Run(name, func(t *testing.T) {
			g := startGroup(t, 3, func(cfg *metaserver.Config) {
				if cfg.TLS = files; files.IsSet() { // the certificate is for this host
					cfg.ClientListen, cfg.RaftListen, cfg.AdminListen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
				}
			})
			cluster, other := g.servers[0].Cluster(), g.servers[1].AdminAddr()
			g.stop(0)
			wiped := g.configs[0]
			if err := os.RemoveAll(wiped.Dir); err != nil {
				t.Fatal(err)
			}
			refused := func(when string) {
				t.Helper()
				s, err := metaserver.Start(g.context(), wiped)
				if err == nil {
					_ = s.Close(t.Context())
					t.Fatalf("%s: a second cluster has begun", when)
				}
				if protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "--join") || !files.IsSet() && !strings.Contains(err.Error(), cluster.String()) {
					t.Fatalf("%s: %v", when, err)
				}
			}
			wiped.Bootstrap, wiped.ListenFirst = true, generous
			refused("while the others call")
			wiped.ListenFirst = 0
			refused("without a call")

			g.configs[0].Join = []string{other}
			g.start(0)
			g.waitReady()
			if got := g.servers[0].Cluster(); got != cluster {
				t.Errorf("it has joined %s, not %s", got, cluster)
			}
			if _, err := os.Stat(filepath.Join(wiped.Dir, "ashlar-called.txt")); err == nil {
				t.Error("the note of the call is still there")
			}
		})
	}
}

// Checks of the port do not hold up a true first start, and the port works afterwards.
func TestAFirstStartIgnoresProbes(t *testing.T) {
	t.Parallel()
	startGroup(t, 2, func(cfg *metaserver.Config) {
		if !cfg.Bootstrap {
			return
		}
		ln, err := net.Listen("tcp", cfg.RaftListen)
		if err != nil {
			t.Fatal(err)
		}
		cfg.RaftListener, cfg.ListenFirst = ln, 200*time.Millisecond
		for _, says := range []string{"", strings.Repeat("GET / HTTP/1.1\r\n", 10)} {
			probe, err := net.Dial("tcp", ln.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = probe.Close() })
			if _, err := probe.Write([]byte(says)); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Prometheus may still scrape the ports of an earlier store.
func TestOnlyTheHandshakeOfAServerCountsAsACall(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	callers := make(chan string, 1)
	go func() {
		caller, _ := metaserver.AwaitCaller(t.Context(), ln, time.Hour)
		callers <- caller
	}()
	call := func(from string, oldest uint16) {
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: time.Minute}
		if _, err := tls.DialWithDialer(dialer, "tcp", ln.Addr().String(), &tls.Config{MinVersion: oldest}); err == nil {
			t.Error("the handshake has succeeded")
		}
	}
	call("127.0.0.2", tls.VersionTLS12)
	call("127.0.0.1", tls.VersionTLS13)
	if caller := <-callers; caller != "a server with TLS at 127.0.0.1" {
		t.Errorf("the caller is %q", caller)
	}
}

// A server that is stopped while it listens has begun nothing.
func TestAListeningStartEnds(t *testing.T) {
	t.Parallel()
	cfg := metaserver.Config{
		Dir: filepath.Join(t.TempDir(), "new"), ClientListen: "127.0.0.1:0", RaftListen: ownHost() + ":0", AdminListen: "127.0.0.1:0",
		Bootstrap: true, ListenFirst: time.Hour, Logger: servers.Logger(t),
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := metaserver.Run(ctx, cfg); err != nil {
		t.Errorf("asked to end while it listens: %v", err)
	}
	if _, err := os.Stat(cfg.Dir); err == nil {
		t.Error("a folder was made")
	}
}
