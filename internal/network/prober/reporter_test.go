package prober

import (
	"context"
	"errors"
	"io"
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
				reporter.BadLinks(nil, 0)
				_ = paths.DestinationOf("node:1").Watch(send, func() error { return errors.New("no response") })
				time.Sleep(time.Minute)
				got := append(reporter.BadLinks(nil, 0), nil)[0]
				if got.GetState() != c.state || got.GetReason() != c.reason {
					t.Errorf("the link is %v", got)
				}
				isMended.Store(true)
				time.Sleep(time.Minute)
				before := probes.Load()
				time.Sleep(time.Hour)
				if left := reporter.BadLinks(nil, 0); len(left) > 0 || probes.Load() != before {
					t.Errorf("after the fault: %v, and %d more probes", left, probes.Load()-before)
				}
			})
		})
	}
}

// TestLargePacketsToAMetaserver: new connections work throughout, so routine probes notice nothing.
func TestLargePacketsToAMetaserver(t *testing.T) {
	const reportEvery, never = 2 * time.Second, 24 * time.Hour
	for name, c := range map[string]struct {
		blocksPerReport uint64
		takes, within   time.Duration
		want            pb.Link_State
	}{
		"a busy server notices their loss soon": {10, never, 35 * time.Second, pb.Link_BROKEN},
		"a trickle pays for no probes":          {1, never, thoroughEvery - 2*time.Minute, pb.Link_WORKS},
		"an idle server notices it in the end":  {0, never, thoroughEvery, pb.Link_BROKEN},
		"a full line is only slow":              {10, 5 * time.Second, time.Minute, pb.Link_SLOW},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var takes atomic.Int64
				reporter := NewReporter(t.Context(), relay.NewPaths(nil, nil), nil)
				reporter.dial = func(context.Context, string) (net.Conn, error) {
					near, far := net.Pipe()
					respond := time.AfterFunc(time.Duration(takes.Load()), func() { _, _ = io.WriteString(far, "HTTP/1.1 204 No Content\r\n\r\n") })
					go func() {
						_, _ = io.Copy(io.Discard, far)
						respond.Stop()
					}()
					return near, nil
				}
				var blocks uint64
				reportFor := func(d time.Duration) (state pb.Link_State) {
					for range d / reportEvery {
						time.Sleep(reportEvery)
						blocks += c.blocksPerReport
						state = append(reporter.BadLinks([]string{"meta:1"}, blocks), nil)[0].GetState()
					}
					return state
				}
				if got := reportFor(time.Minute); got != pb.Link_WORKS {
					t.Fatalf("before the fault, the link is %v", got)
				}
				takes.Store(int64(c.takes))
				if got := reportFor(c.within); got != c.want {
					t.Errorf("the link is %v", got)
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
		if reporter.BadLinks(nil, 0) != nil || probes.Load() > 0 {
			t.Error("a link is followed although nobody has asked for it")
		}
		for i := range 2 * MaxLinks {
			fail(string(rune('A' + i)))
		}
		time.Sleep(time.Minute)
		if got := len(reporter.BadLinks(nil, 0)); got != MaxLinks {
			t.Errorf("%d links are followed", got)
		}
		time.Sleep(suspectFor)
		if got := reporter.BadLinks(nil, 0); got != nil {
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
