//go:build scenarios

package faults_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
)

// TestKilledAtFirstStart: a metaserver that is killed at any moment of its first start can
// start again on the same folder. If it had already created a cluster, it does not create
// a second one.
func TestKilledAtFirstStart(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	const rounds, latest = 30, 300 * time.Millisecond
	seed := chance.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	ctx, cancel := context.WithTimeout(t.Context(), cluster.ScenarioTimeout)
	defer cancel()
	for range rounds {
		f := newFirst(t, ctx)
		after := time.Duration(random.Int64N(int64(latest)))
		end := f.start()
		began := time.Now()
		wait.Until(t, "the moment", func() bool { return time.Since(began) >= after })
		end()
		was, hadOne := os.ReadFile(f.identityPath())

		end = f.start()
		first := f.awaitCluster()
		is, err := os.ReadFile(f.identityPath())
		if hadOne == nil && (err != nil || !bytes.Equal(clusterOf(was), clusterOf(is))) {
			t.Errorf("killed after %v: the identity was %s and is %s (%v)", after, was, is, err)
		}
		end()
		end = f.start()
		if again := f.awaitCluster(); again != first {
			t.Errorf("killed after %v: the cluster was %s and is %s", after, first, again)
		}
		end()
	}
}

// clusterOf returns the part of an identity file that names the cluster.
func clusterOf(identity []byte) []byte {
	_, rest, _ := bytes.Cut(identity, []byte(`"cluster"`))
	return rest[:min(len(rest), 40)]
}

// first is one metaserver that creates a cluster.
type first struct {
	t        *testing.T
	ctx      context.Context
	dir, log string
	// ports are the client, Raft and admin addresses of the metaserver.
	ports []string
}

func newFirst(t *testing.T, ctx context.Context) *first {
	t.Helper()
	f := &first{t: t, ctx: ctx, dir: filepath.Join(t.TempDir(), "meta"), log: filepath.Join(t.TempDir(), "log")}
	for range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = l.Close() }()
		f.ports = append(f.ports, l.Addr().String())
	}
	return f
}

func (f *first) identityPath() string { return filepath.Join(f.dir, "ashlar-meta.json") }

// start starts the metaserver; end kills it.
func (f *first) start() (end func()) {
	f.t.Helper()
	log, err := os.OpenFile(f.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		f.t.Fatal(err)
	}
	cmd := exec.CommandContext(f.ctx, binary, "metaserver", "--bootstrap", "--listen-first", "0s", "--dir", f.dir, "--client-listen", f.ports[0], "--raft-listen", f.ports[1], "--admin-listen", f.ports[2])
	cmd.Env = cluster.Environment(f.log + ".config")
	cmd.Stdout, cmd.Stderr = log, log
	cluster.EndWithTest(cmd)
	if err := cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
	return func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = log.Close()
	}
}

// awaitCluster waits until the metaserver is the leader, and returns the id of its
// cluster.
func (f *first) awaitCluster() (id protocol.ID) {
	f.t.Helper()
	a := admin.NewClient(protocol.ID{})
	defer a.Close()
	wait.Until(f.t, "the metaserver to lead", func() bool {
		h, err := a.Hello(f.ctx, f.ports[2])
		id = h.Cluster
		return err == nil && h.Leader != ""
	})
	return id
}
