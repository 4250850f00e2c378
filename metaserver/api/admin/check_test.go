package admin_test

import (
	"context"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// hugeReplica has more rows than a check can read during a test. It is its own view.
type hugeReplica struct {
	admin.Replica
	views  atomic.Int32
	closed atomic.Bool
}

func (r *hugeReplica) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	if r.closed.Load() {
		return nil, protocol.Errorf(protocol.Unavailable, "closed")
	}
	r.views.Add(1)
	return r, nil
}

func (r *hugeReplica) Close() error                     { r.views.Add(-1); return nil }
func (r *hugeReplica) Get([]byte) ([]byte, bool, error) { return nil, false, nil }

func (r *hugeReplica) Scan(_, _ []byte, fn func(key, value []byte) bool) error {
	for end := time.Now().Add(2 * wait.Limit); time.Now().Before(end); {
		if !fn([]byte("Gtag"), nil) {
			break
		}
	}
	return nil
}

// TestCheckEndsWithItsClientOrReplica: no timeout of the port ends a check, but these do, and then it releases its view.
func TestCheckEndsWithItsClientOrReplica(t *testing.T) {
	tier.Need(t, tier.CI)
	replica := &hugeReplica{}
	port := httptest.NewUnstartedServer(admin.New(admin.Config{
		Replica: replica, Cluster: func() protocol.ID { return protocol.ID{} }, Gatherer: prometheus.NewRegistry(), Timeout: time.Nanosecond,
	}))
	port.Config.WriteTimeout = time.Millisecond
	port.Start()
	defer port.Close()
	c := admin.NewClient(protocol.ID{})
	defer c.Close()
	checkUntil := func(ctx context.Context, end func()) error {
		hasRead := false
		_, err := c.Check(ctx, port.Listener.Addr().String(), func(p admin.CheckProgress) {
			if hasRead = p.Rows > 0; hasRead {
				end()
			}
		})
		if !hasRead {
			t.Errorf("it has ended without progress: %v", err)
		}
		wait.Until(t, "the view is closed", func() bool { return replica.views.Load() == 0 })
		return err
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if checkUntil(ctx, cancel) == nil {
		t.Error("an interrupted check has passed")
	}
	if err := checkUntil(t.Context(), func() { replica.closed.Store(true) }); protocol.KindOf(err) != protocol.Unavailable {
		t.Errorf("after the replica has closed: %v", err)
	}
}

// damagedReplica has a row that cannot be decoded in each table.
type damagedReplica struct{ hugeReplica }

func (r *damagedReplica) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return r, nil
}

func (r *damagedReplica) Scan(lower, _ []byte, fn func(key, value []byte) bool) error {
	fn([]byte(string(lower)+"\xffkey"), []byte{0xff})
	return nil
}

func TestCheckReportsARowThatCannotBeDecoded(t *testing.T) {
	port := httptest.NewServer(admin.New(admin.Config{
		Replica: &damagedReplica{}, Cluster: func() protocol.ID { return protocol.ID{} }, Gatherer: prometheus.NewRegistry(),
	}))
	defer port.Close()
	c := admin.NewClient(protocol.ID{})
	defer c.Close()
	r, err := c.Check(t.Context(), port.Listener.Addr().String(), func(admin.CheckProgress) {})
	if err != nil || r.Broken == "" || r.Drift || len(r.LeftOut) != len(state.CheckSteps())-1 {
		t.Errorf("broken %q, drift %v, left out %q: %v", r.Broken, r.Drift, r.LeftOut, err)
	}
}
