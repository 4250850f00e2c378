package prober

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/network/relay"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAFailedCallHasItsLinkFollowed(t *testing.T) {
	for name, c := range map[string]struct {
		takes  time.Duration
		err    error
		relays []string
		state  pb.Link_State
		reason pb.Link_Reason
	}{
		"a slow disk":         {},
		"a firewall":          {time.Hour, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}, nil, pb.Link_BROKEN, pb.Link_TIMEOUT},
		"a closed port":       {0, syscall.ECONNREFUSED, nil, pb.Link_BROKEN, pb.Link_REFUSED},
		"a smaller MTU":       {time.Hour, os.ErrDeadlineExceeded, nil, pb.Link_BROKEN, pb.Link_STALLED},
		"a slow link":         {5 * time.Second, nil, nil, pb.Link_SLOW, pb.Link_LATE},
		"a relay that passes": {0, syscall.ECONNREFUSED, []string{"relay:1"}, pb.Link_WORKS, pb.Link_NONE},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				paths := relay.NewPaths(func(string) []string { return c.relays }, nil)
				defer paths.Close()
				reporter := NewReporter(t.Context(), paths, nil)
				var isMended atomic.Bool
				var probes atomic.Int32
				send := func(_ context.Context, _, via string, timeout time.Duration) error {
					probes.Add(1)
					if via != "" || isMended.Load() {
						return nil
					}
					time.Sleep(min(c.takes, timeout))
					return c.err
				}
				reporter.BadLinks(nil)
				_ = paths.DestinationOf("node:1").Watch(send, func() error { return errors.New("no response") })
				time.Sleep(time.Minute)
				got := append(reporter.BadLinks(nil), nil)[0]
				if got.GetState() != c.state || got.GetReason() != c.reason {
					t.Errorf("the link is %v", got)
				}
				isMended.Store(true)
				time.Sleep(time.Minute)
				before := probes.Load()
				time.Sleep(time.Hour)
				if left := reporter.BadLinks(nil); len(left) > 0 || probes.Load() != before {
					t.Errorf("after the fault: %v, and %d more probes", left, probes.Load()-before)
				}
			})
		})
	}
}

func TestLinksAreFollowedWithinLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		paths := relay.NewPaths(func(string) []string { return nil }, nil)
		reporter := NewReporter(t.Context(), paths, nil)
		var probes atomic.Int32
		fail := func(addr string) {
			_ = paths.DestinationOf(addr).Watch(func(context.Context, string, string, time.Duration) error {
				probes.Add(1)
				return syscall.ECONNREFUSED
			}, func() error { return syscall.ECONNREFUSED })
			synctest.Wait()
		}
		fail("unasked:1")
		if reporter.BadLinks(nil) != nil || probes.Load() > 0 {
			t.Error("a link is followed although nobody has asked for it")
		}
		for i := range 2 * MaxLinks {
			fail(string(rune('A' + i)))
		}
		time.Sleep(time.Minute)
		if got := len(reporter.BadLinks(nil)); got != MaxLinks {
			t.Errorf("%d links are followed", got)
		}
		time.Sleep(suspectFor)
		if got := reporter.BadLinks(nil); got != nil {
			t.Errorf("links that nothing uses are still followed: %v", got)
		}
	})
}

func TestARealProbeWithoutAResponseHasStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := measure(func() error {
			ctx, cancel := context.WithTimeout(t.Context(), mtuprobe.Patience)
			defer cancel()
			near, _ := net.Pipe()
			return mtuprobe.Send(ctx, near)
		})
		if advice.ReasonOf(got) != pb.Link_STALLED {
			t.Error(got)
		}
	})
}
