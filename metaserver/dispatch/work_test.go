package dispatch_test

import (
	"context"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// halfBrokenNodes respond to every ping. While isBroken is set, the other functions decide what fails.
type halfBrokenNodes struct {
	dispatch.Nodes
	isBroken atomic.Bool
	// orders returns the error of each batch.
	orders func(addr string) error
	// link returns the error of a probe between two nodes, or between the leader and a node if peer is empty.
	link func(addr, peer string) error
}

func (n *halfBrokenNodes) SendOrders(ctx context.Context, addr string, q *pb.OrdersRequest) (*pb.OrdersAnswer, error) {
	if n.isBroken.Load() && n.orders != nil && n.orders(addr) != nil {
		return nil, n.orders(addr)
	}
	ans, err := n.Nodes.SendOrders(ctx, addr, q)
	if err == nil && n.isBroken.Load() { // a copy has failed at every node, for whatever reason
		ans.Answers = append(ans.Answers, &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(protocol.UnknownOutcome)})
	}
	return ans, err
}

func (n *halfBrokenNodes) probe(_ context.Context, addr, peer string) error {
	if n.isBroken.Load() && n.link != nil {
		return n.link(addr, peer)
	}
	return nil
}

func TestOnlyANodeThatTakesNoCopiesIsUnreachable(t *testing.T) {
	tier.Need(t, tier.CI)
	victim := nodeAddress(1)
	failIf := func(fails bool, kind protocol.Kind) error {
		if fails {
			return protocol.Errorf(kind, "no response came: %w", os.ErrDeadlineExceeded)
		}
		return nil
	}
	for name, tc := range map[string]struct {
		nodes *halfBrokenNodes
		why   string
	}{
		"it loses large packets": {
			&halfBrokenNodes{link: func(addr, _ string) error { return failIf(addr == victim, protocol.UnknownOutcome) }}, advice.SilenceStalled,
		},
		"it cannot confirm orders": {
			&halfBrokenNodes{orders: func(addr string) error { return failIf(addr == victim, protocol.Unavailable) }}, advice.SilenceNoCopies,
		},
		"it reaches no other node": {
			&halfBrokenNodes{link: func(addr, peer string) error { return failIf(addr == victim && peer != "", protocol.Unavailable) }},
			advice.SilenceNoCopies,
		},
		"it is busy": {
			&halfBrokenNodes{
				orders: func(addr string) error { return failIf(addr == victim, protocol.Busy) },
				link:   func(addr, _ string) error { return failIf(addr == victim, protocol.Busy) },
			}, "",
		},
		"others cannot fetch from it": {
			&halfBrokenNodes{link: func(_, peer string) error { return failIf(peer == victim, protocol.Unavailable) }}, "",
		},
		"no node reaches another": {
			&halfBrokenNodes{link: func(_, peer string) error { return failIf(peer != "", protocol.Unavailable) }}, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, nodes := newBed(t, 3), tc.nodes
				nodes.Nodes = b
				nodes.isBroken.Store(true)
				d := dispatch.New(dispatch.Config{
					Log: b, Nodes: nodes, Probe: nodes.probe, Registry: prometheus.NewRegistry(),
					Ping: func(_ context.Context, addr string) (*pb.BlockserverStatus, error) {
						if addr == victim {
							time.Sleep(time.Millisecond) // its peers respond first, because only one batch fails
						}
						return &pb.BlockserverStatus{}, nil
					},
				})
				b.runDispatcher(d, 1)
				time.Sleep(30 * time.Second)
				for range 30 {
					seen := d.Observed(1)
					if seen.Reachable != (tc.why == "") || !strings.HasPrefix(seen.Why, tc.why) {
						t.Fatalf("reachable: %v, because of %q; want %q", seen.Reachable, seen.Why, tc.why)
					}
					if !d.Observed(2).Reachable || !d.Observed(3).Reachable {
						t.Fatal("a healthy node is unreachable")
					}
					time.Sleep(time.Second)
				}
				nodes.isBroken.Store(false)
				time.Sleep(2 * dispatch.DefaultPingEvery)
				if seen := d.Observed(1); !seen.Reachable {
					t.Errorf("after the fault: %s", seen.Why)
				}
			})
		})
	}
}
