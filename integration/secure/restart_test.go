//go:build scenarios

package secure_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// longestElection is how long followers may take to miss their leader and elect another: three heartbeat timeouts.
const longestElection = 3 * time.Second

// TestARollingRestartStallsNoWrite restarts all servers of separate roles in turn, each as soon as the last one is ready.
func TestARollingRestartStallsNoWrite(t *testing.T) {
	tier.Need(t, tier.Full)
	tier.NeedProgram(t, "curl")
	c, ctx := cluster.StartTest(t, cluster.Config{Binary: binary})
	w := startWriters(t, ctx, c)
	defer w.end()
	w.awaitWrites(60)
	// A busy machine delays writes without any restart.
	limit := longestElection + 2*w.takeSlowest()

	for i, m := range slices.Concat(inOrder(t, ctx, c), c.Gateways) {
		if slices.Contains(c.Block, m) && !mayStop(ctx, c, m) {
			t.Errorf("the last server is ready, but %s may not stop", m.Name)
		}
		w.restarting.Store(m)
		if err := m.Stop(); err != nil {
			t.Fatalf("%s: %v", m.Name, err)
		}
		away := int64(60)
		if i == 0 {
			away = 500 // Meanwhile, Raft's pause before it tries this follower again grows to its maximum.
		}
		w.awaitWrites(away)
		if err := m.Start(); err != nil {
			t.Fatal(err)
		}
		wait.Within(t, ctx, m.Name+" to be ready", func() bool { return isReady(ctx, m) })
		slowest := w.takeSlowest()
		t.Logf("%s: the slowest write took %v", m.Name, slowest.Round(time.Millisecond))
		if slowest > limit {
			t.Errorf("while %s restarted, a write took %v, more than %v", m.Name, slowest, limit)
		}
	}
}

// writers upload through two gateways, as behind a load balancer.
type writers struct {
	t   *testing.T
	ctx context.Context
	// restarting gets no new requests, if it is a gateway.
	restarting atomic.Pointer[cluster.Member]
	stored     atomic.Int64
	end        func()

	mu      sync.Mutex
	slowest time.Duration
}

var writersKey = s3.OneKey{ID: "writer", Secret: "writer-secret"}

func startWriters(t *testing.T, ctx context.Context, c *cluster.Cluster) *writers {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, fmt.Appendf(nil, "aws_access_key_id=%s\naws_secret_access_key=%s\n", writersKey.ID, writersKey.Secret), 0o600); err != nil {
		t.Fatal(err)
	}
	write(t, ctx, c, map[string]string{"first": "makes the bucket"})
	for range 2 {
		m, err := c.AddGateway(file)
		if err != nil {
			t.Fatal(err)
		}
		wait.Within(t, ctx, m.Name+" to be ready", func() bool { return isReady(ctx, m) })
	}
	var isOver atomic.Bool
	var running sync.WaitGroup
	w, seed := &writers{t: t, ctx: ctx}, chance.Seed(t)
	for i := range uint64(4) {
		running.Go(func() {
			random, pace := rand.New(rand.NewPCG(seed, i)), time.Tick(100*time.Millisecond)
			for n := 0; !isOver.Load(); n++ {
				<-pace
				w.put(c.Gateways[i%2], c.Gateways[(i+1)%2], fmt.Sprintf("/docs/%d-%d", i, n), randomBytes(random, 64<<10))
			}
		})
	}
	w.end = func() {
		isOver.Store(true)
		running.Wait()
	}
	return w
}

// put retries only a request that has met the stop of its gateway.
func (w *writers) put(own, other *cluster.Member, path string, body []byte) {
	send := func(gateway *cluster.Member) (*s3test.Answer, error) {
		client := s3test.Client{Endpoint: "http://" + gateway.Address, Key: writersKey}
		return client.Do(w.ctx, s3test.Request{Method: http.MethodPut, Path: path, Body: body})
	}
	if w.restarting.Load() == own {
		own, other = other, own
	}
	began := time.Now()
	a, err := send(own)
	if err != nil && w.restarting.Load() == own {
		a, err = send(other)
	}
	if err != nil || a.Status != http.StatusOK {
		w.t.Errorf("PUT %s: %v, %s", path, err, describeAnswer(a))
	}
	w.stored.Add(1)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.slowest = max(w.slowest, time.Since(began))
}

func (w *writers) awaitWrites(more int64) {
	w.t.Helper()
	goal := w.stored.Load() + more
	wait.Within(w.t, w.ctx, "more writes", func() bool { return w.stored.Load() >= goal })
}

// takeSlowest returns the longest write since its last call.
func (w *writers) takeSlowest() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	slowest := w.slowest
	w.slowest = 0
	return slowest
}
