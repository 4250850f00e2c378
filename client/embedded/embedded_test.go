//go:build scenarios

package embedded

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		// fasthttp keeps one clock per process, and a goroutine that checks only every
		// ten seconds whether its server has stopped.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

func quickConfig(dir string) Config {
	return Config{Dir: dir, Metaservers: 3, Blockservers: 3, Replica: replica.InOneProcess()}
}

func start(t *testing.T, cfg Config) *Cluster {
	t.Helper()
	c, err := Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, c) })
	return c
}

func stop(t *testing.T, c *Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := c.Close(ctx); err != nil {
		t.Errorf("close: %v", err)
	}
}

func openClient(t *testing.T, c *Cluster) *client.Client {
	t.Helper()
	cl, err := client.Open(t.Context(), client.Config{Endpoints: c.Endpoints()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	return cl
}

// TestResume: acknowledged data is there after the folder is started again.
func TestResume(t *testing.T) {
	tier.Need(t, tier.Full)
	dir := t.TempDir()
	content := strings.Repeat("kept across starts ", 10_000)
	var id protocol.ID
	var endpoints []string
	for round := range 2 {
		c := start(t, quickConfig(dir))
		cl := openClient(t, c)
		if round == 0 {
			id, endpoints = cl.Cluster(), c.Endpoints()
			if _, err := cl.Put(t.Context(), "bucket", "object", strings.NewReader(content)); err != nil {
				t.Fatal(err)
			}
		}
		if cl.Cluster() != id || strings.Join(c.Endpoints(), " ") != strings.Join(endpoints, " ") {
			t.Errorf("start %d: cluster %s at %v, before %s at %v", round, cl.Cluster(), c.Endpoints(), id, endpoints)
		}
		r, err := cl.Get(t.Context(), "bucket", "object")
		if err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		if _, err := r.WriteTo(&got); err != nil || got.String() != content {
			t.Errorf("start %d: %d bytes, %v", round, got.Len(), err)
		}
		_ = r.Close()
		_ = cl.Close()
		stop(t, c)
	}
	for _, tc := range []struct {
		name   string
		change func(*Config)
		says   string
	}{
		{"another base port", func(c *Config) { c.BasePort = 21400 }, "--base-port"},
		{"another size", func(c *Config) { c.Blockservers = 5 }, "3 blockservers"},
	} {
		cfg := quickConfig(dir)
		tc.change(&cfg)
		if _, err := Start(t.Context(), cfg); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), tc.says) {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
}

// TestPortTaken: the error names the port and what to do, nothing keeps running, and the
// folder is unchanged.
func TestPortTaken(t *testing.T) {
	// BasePort is chosen so that the first blockserver needs the port that is taken.
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := taken.Addr().(*net.TCPAddr).Port
	cfg := quickConfig(t.TempDir())
	cfg.BasePort = port - blockPorts
	_, err = Start(t.Context(), cfg)
	if protocol.KindOf(err) != protocol.Unavailable || !strings.Contains(err.Error(), strconv.Itoa(port)) && !strings.Contains(err.Error(), "taken") || !strings.Contains(err.Error(), "--base-port") {
		t.Errorf("a taken port: %v", err)
	}
	if _, err := os.Stat(filepath.Join(cfg.Dir, portsFile)); !os.IsNotExist(err) {
		t.Errorf("ports were written down: %v", err)
	}
}

func TestConfig(t *testing.T) {
	for name, cfg := range map[string]Config{
		"no folder":         {},
		"a port too high":   {Dir: "x", BasePort: 65530},
		"a port below none": {Dir: "x", BasePort: -1},
		"many metaservers":  {Dir: "x", Metaservers: 8},
		"many blockservers": {Dir: "x", Blockservers: 11},
	} {
		if _, err := Start(t.Context(), cfg); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%s: %v", name, err)
		}
	}
	dir := t.TempDir()
	for _, body := range []string{"", "{}", `{"format":2,"metaservers":[{"client":1}]}`, strings.Repeat(" ", maxPortFile+1)} {
		if err := os.WriteFile(filepath.Join(dir, portsFile), []byte(body), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Start(t.Context(), quickConfig(dir)); protocol.KindOf(err) != protocol.Corrupt {
			t.Errorf("ports file %.20q: %v", body, err)
		}
	}
}

func TestMembers(t *testing.T) {
	cfg := quickConfig(t.TempDir())
	cfg.BasePort = freeBase(t)
	c := start(t, cfg)
	if got := c.Endpoints()[2]; got != loopback(cfg.BasePort+2) {
		t.Errorf("the third endpoint is %s", got)
	}
	if got := c.AdminEndpoints()[0] + " " + c.BlockEndpoints()[1]; got != loopback(cfg.BasePort+30)+" "+loopback(cfg.BasePort+21) {
		t.Errorf("admin and block endpoints are %s", got)
	}
	cl := openClient(t, c)
	status, err := cl.Status(t.Context())
	if err != nil || len(status.GetMembers()) != 3 || len(status.GetNodes()) != 3 || status.GetNodes()[0].GetZone() != "zone-1" {
		t.Errorf("%v, %v", status, err)
	}
	node := c.NodeOf(1)
	for range 2 {
		if err := c.KillBlockserver(1); err != nil {
			t.Error(err)
		}
	}
	if c.NodeOf(1) != 0 {
		t.Error("a dead node has a number")
	}
	if err := c.RestartBlockserver(t.Context(), 1); err != nil || c.NodeOf(1) != node {
		t.Errorf("back as node %d, was %d: %v", c.NodeOf(1), node, err)
	}
	if err := c.RestartBlockserver(t.Context(), 1); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("restarting what runs: %v", err)
	}
	leader := waitForLeader(t, c)
	if err := c.KillMetaserver(leader); err != nil {
		t.Error(err)
	}
	if err := c.RestartMetaserver(t.Context(), leader); err != nil {
		t.Error(err)
	}
	if _, err := cl.Put(t.Context(), "bucket", "object", strings.NewReader("x")); err != nil {
		t.Error(err)
	}
}

func waitForLeader(t *testing.T, c *Cluster) (leader int) {
	t.Helper()
	wait.Until(t, "a leader", func() bool {
		leader = c.Leader()
		return leader >= 0
	})
	return leader
}

// freeBase finds a base port whose neighbours are free now.
func freeBase(t *testing.T) int {
	t.Helper()
	// No other package uses the first of these ports, nor does the system give them out.
	for base := 32_400 + os.Getpid()%6*50; base < 64000; base += 50 {
		free := true
		for _, kind := range []int{clientPorts, raftPorts, blockPorts, adminPorts} {
			for i := range 3 {
				ln, err := net.Listen("tcp", loopback(base+kind+i))
				if err != nil {
					free = false
					continue
				}
				_ = ln.Close()
			}
		}
		if free {
			return base
		}
	}
	t.Fatal("no free base port")
	return 0
}
