//go:build scenarios

package secure_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// TestMoveOpenCluster: a cluster in the clear gets TLS in the order of the page, server by server, while
// clients write and read. No operation fails.
func TestMoveOpenCluster(t *testing.T) {
	tier.Need(t, tier.Full)
	ctx := begin(t)
	c, err := cluster.Start(ctx, cluster.Config{Binary: binary, Dir: t.TempDir(), Machines: true})
	if err != nil {
		t.Fatal(err)
	}
	c.StopAfter(t)
	a := trusttest.New(t)
	files := issueToServers(a, c)
	shown := a.Issue(trust.Client)

	before := load(t, ctx, client.Config{Endpoints: c.Endpoints()})
	restartAll := func(seenWith trust.Files, flags ...string) {
		t.Helper()
		for _, m := range c.Members() {
			f := files[m]
			if err := m.Stop(); err != nil {
				t.Fatalf("%s: %v: %s", m.Name, err, m.LogTail())
			}
			if err := m.WithArgs(append([]string{"--tls-cert", f.Cert, "--tls-key", f.Key, "--tls-ca", f.CA}, flags...)...).Start(); err != nil {
				t.Fatal(err)
			}
			wait.Within(t, ctx, m.Name+" to be back", func() bool { return isWhole(ctx, c, seenWith) })
		}
	}
	restartAll(trust.Files{})
	before()
	after := load(t, ctx, client.Config{Endpoints: c.Endpoints(), TLS: shown})
	restartAll(shown, "--insecure=false")
	after()
	if _, err := client.Open(ctx, client.Config{Endpoints: c.Endpoints()}); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("in the clear, after the move: %v", err)
	}
}

// TestMoveToOwnAuthority: a cluster in the clear gets an authority of its own while clients write and read.
func TestMoveToOwnAuthority(t *testing.T) {
	tier.Need(t, tier.Full)
	ctx := begin(t)
	c, err := cluster.Start(ctx, cluster.Config{Binary: binary, Dir: t.TempDir(), Machines: true})
	if err != nil {
		t.Fatal(err)
	}
	c.StopAfter(t)
	turnOnTLS(t, ctx, c)
}

// turnOnTLS gives a cluster in the clear an authority of its own, in the order of the page, server by server, while
// clients write and read. No operation fails. It returns a login.
func turnOnTLS(t *testing.T, ctx context.Context, c *cluster.Cluster) trust.Files {
	t.Helper()
	o := &own{page: &page{t: t, ctx: ctx, dir: t.TempDir()}}
	restart := func(m *cluster.Member, seenWith trust.Files, flags ...string) {
		t.Helper()
		if err := m.Stop(); err != nil {
			t.Fatalf("%s: %v: %s", m.Name, err, m.LogTail())
		}
		if err := m.WithArgs(flags...).Start(); err != nil {
			t.Fatal(err)
		}
		wait.Within(t, ctx, m.Name+" to be back", func() bool { return isWhole(ctx, c, seenWith) })
	}
	inTheClear := "ashlar --endpoints " + strings.Join(c.Endpoints(), ",") + " "

	before := load(t, ctx, client.Config{Endpoints: c.Endpoints()})
	made := o.must(inTheClear + "cluster make-authority")
	first := slices.IndexFunc(c.Meta, func(m *cluster.Member) bool {
		return strings.Contains(made, "the CA on the metaserver at "+m.Admin+";")
	})
	if first < 0 {
		t.Fatalf("%s names no metaserver", made)
	}
	leader := c.Meta[first]
	restart(leader, trust.Files{})
	if out, err := o.try(inTheClear + "member transfer " + leader.Address); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := o.try(inTheClear + "token create --role meta"); err == nil || !strings.Contains(out, "only a client with a certificate") {
		t.Errorf("a token for somebody without a certificate: %v: %s", err, out)
	}
	o.must("ashlar login " + leader.Admin + " --dir " + leader.Data)
	token := map[bool]string{
		true:  strings.TrimSpace(o.must("ashlar token create --role meta --uses 2")),
		false: strings.TrimSpace(o.must("ashlar token create --role block --uses 3")),
	}
	for i, m := range c.Members() {
		if m != leader {
			restart(m, trust.Files{}, "--join", leader.Admin, "--token", token[i < len(c.Meta)])
			wait.Within(t, ctx, m.Name+" to have a certificate", func() bool {
				_, err := os.Stat(filepath.Join(m.Data, join.FileName))
				return err == nil && isWhole(ctx, c, trust.Files{})
			})
		}
	}
	before()

	login := join.Names(filepath.Join(o.dir, "config/ashlar/login.pem"))
	after := load(t, ctx, client.Config{Endpoints: c.Endpoints(), TLS: login})
	for _, m := range c.Members() {
		restart(m, login, "--join", leader.Admin, "--insecure=false")
	}
	after()
	if _, err := client.Open(ctx, client.Config{Endpoints: c.Endpoints()}); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("in the clear, after the move: %v", err)
	}
	return login
}

// isWhole reports whether a client with these files sees that all servers are in the cluster and
// answer its leader.
func isWhole(ctx context.Context, c *cluster.Cluster, files trust.Files) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	// The leader may not have missed a server that is still starting.
	for _, m := range c.Members() {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", cmp.Or(m.Admin, m.Address))
		if err != nil {
			return false
		}
		_ = conn.Close()
	}
	sdk, err := client.Open(ctx, client.Config{Endpoints: c.Endpoints(), TLS: files})
	if err != nil {
		return false
	}
	defer func() { _ = sdk.Close() }()
	found, err := sdk.Status(ctx)
	answer := 0
	for _, n := range found.GetNodes() {
		if n.GetReachable() {
			answer++
		}
	}
	for _, m := range found.GetMembers() {
		if m.GetVoter() && !m.GetSilent() {
			answer++
		}
	}
	return err == nil && answer == len(c.Members())
}

// loadPause paces each worker of a load, which would otherwise take all CPU time for as long as the test waits.
const loadPause = 150 * time.Millisecond

// load writes and reads until the function returned is called, which fails the test if any
// operation has failed.
func load(t *testing.T, ctx context.Context, cfg client.Config) (end func()) {
	t.Helper()
	sdk, err := client.Open(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	running, stop := context.WithCancel(ctx)
	workers, running := errgroup.WithContext(running)
	var done atomic.Int64
	content := strings.Repeat("on the move ", 20_000)
	for w := range 3 {
		workers.Go(func() error {
			pace := time.Tick(loadPause)
			for i := 0; running.Err() == nil; i++ {
				<-pace
				name := fmt.Sprintf("%s/%d/%d", t.Name(), w, i)
				if _, err := sdk.Put(ctx, "moved", name, strings.NewReader(name+content)); err != nil {
					return fmt.Errorf("put %s: %w", name, err)
				}
				r, err := sdk.Get(ctx, "moved", name)
				if err != nil {
					return fmt.Errorf("get %s: %w", name, err)
				}
				got, err := io.ReadAll(r)
				if err = errors.Join(err, r.Close()); err != nil || string(got) != name+content {
					return fmt.Errorf("get %s: %d bytes, %w", name, len(got), err)
				}
				done.Add(1)
			}
			return nil
		})
	}
	return func() {
		t.Helper()
		stop()
		if err := errors.Join(workers.Wait(), sdk.Close()); err != nil {
			t.Error(err)
		}
		t.Logf("%d objects written and read", done.Load())
	}
}
