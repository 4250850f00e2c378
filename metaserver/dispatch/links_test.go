package dispatch_test

import (
	"context"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func runPings(t *testing.T, cfg dispatch.Config) (describe func(protocol.NodeID) *pb.BlockNode) {
	b := newBed(t, 3)
	cfg.Log, cfg.Nodes, cfg.Registry = b, b, prometheus.NewRegistry()
	d := dispatch.New(cfg)
	b.runDispatcher(d, 1)
	return func(id protocol.NodeID) *pb.BlockNode {
		n, seen := &pb.BlockNode{}, d.Observed(id)
		seen.Describe(n)
		return n
	}
}

func TestASlowNodeIsToldFromABrokenLink(t *testing.T) {
	for want, takes := range map[pb.Link_Reason]struct{ ping, probe time.Duration }{
		pb.Link_NONE:    {0, time.Second},
		pb.Link_LATE:    {3 * time.Second, 6 * time.Second},
		pb.Link_STALLED: {0, time.Hour},
		pb.Link_TIMEOUT: {time.Hour, time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			respond := func(ctx context.Context, addr string, after time.Duration) error {
				if addr == nodeAddress(1) && !sleep.For(ctx, after) {
					return os.ErrDeadlineExceeded
				}
				return nil
			}
			describe := runPings(t, dispatch.Config{
				Ping: func(ctx context.Context, addr string) (*pb.BlockserverStatus, error) {
					return &pb.BlockserverStatus{}, respond(ctx, addr, takes.ping)
				},
				Probe: func(ctx context.Context, addr, _ string) error { return respond(ctx, addr, takes.probe) },
			})
			time.Sleep(30 * time.Second)
			for range 30 {
				if n := describe(1); n.Silence != want || n.Reachable != (want == pb.Link_NONE) {
					t.Fatalf("want %v, got %v", want, n)
				}
				time.Sleep(time.Second)
			}
		})
	}
}

func TestIdleNodesAreProbedRarely(t *testing.T) {
	tier.Need(t, tier.CI)
	synctest.Test(t, func(t *testing.T) {
		var acks, probes atomic.Uint64
		runPings(t, dispatch.Config{
			Ping: func(context.Context, string) (*pb.BlockserverStatus, error) {
				return &pb.BlockserverStatus{Disks: []*pb.DiskStatus{{Acks: acks.Load()}}}, nil
			},
			Probe: func(_ context.Context, addr, _ string) error {
				if addr == nodeAddress(1) {
					probes.Add(1)
				}
				return nil
			},
		})
		time.Sleep(10 * time.Minute)
		if got := probes.Swap(0); got != 5 {
			t.Errorf("%d probes in ten idle minutes", got)
		}
		for range 20 {
			acks.Add(1)
			time.Sleep(30 * time.Second)
		}
		if got := probes.Swap(0); got != 5 {
			t.Errorf("%d probes in ten minutes with a trickle of writes", got)
		}
		acks.Add(100)
		time.Sleep(time.Minute)
		if got := probes.Load(); got != 6 {
			t.Errorf("%d probes in the minute after many writes", got)
		}
	})
}

func TestOnlyLinksToNodesThatRespondAreBad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isStopped atomic.Bool
		describe := runPings(t, dispatch.Config{Ping: func(_ context.Context, addr string) (*pb.BlockserverStatus, error) {
			if addr == nodeAddress(2) && isStopped.Load() {
				return nil, syscall.ECONNREFUSED
			}
			return &pb.BlockserverStatus{BadLinks: []*pb.Link{
				{Address: nodeAddress(2), State: pb.Link_BROKEN, Reason: pb.Link_REFUSED}, {Address: "metaserver:7400", State: pb.Link_BROKEN},
			}}, nil
		}})
		for i, step := range []struct {
			isStopped bool
			after     time.Duration
			links     int
		}{{false, time.Minute, 1}, {true, 5 * time.Second, 0}, {false, 20 * time.Second, 0}, {false, 20 * time.Second, 1}} {
			isStopped.Store(step.isStopped)
			time.Sleep(step.after)
			got := describe(1).BadLinks
			if len(got) != step.links || step.links > 0 && got[0].Node != 2 {
				t.Errorf("step %d: %v", i, got)
			}
		}
	})
}
