package api

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOnlyWrongClocksAreSoonComparedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status := &pb.ClusterStatus{Members: []*pb.MetaMember{{Id: "self"}, {Id: "other", ClientAddress: "other:1"}}}
		var ahead time.Duration
		cfg := Config{Self: "self", Now: time.Now}
		cfg.Clock = func(context.Context, Role, string) (time.Time, uint64, error) { return time.Now().Add(ahead), 0, nil }
		var c clocks
		for _, step := range []struct {
			what               string
			after, ahead, want time.Duration
		}{
			{"a clock is behind", 0, -time.Hour, -time.Hour},
			{"it was set", wrongClocksFor, 0, 0},
			{"a good result is cached", wrongClocksFor, time.Hour, 0},
			{"that result has expired", clocksFor, time.Hour, time.Hour},
		} {
			ahead = step.ahead
			time.Sleep(step.after)
			if got := c.compare(t.Context(), cfg, status)[1].Ahead; got != step.want {
				t.Errorf("%s: it is %v ahead, want %v", step.what, got, step.want)
			}
		}
	})
}

func TestTheClockOfADistantServerIsCompared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 990 * time.Millisecond
		status := &pb.ClusterStatus{Members: []*pb.MetaMember{{Id: "self"}, {Id: "other", ClientAddress: "other:1"}}}
		cfg := Config{Self: "self", Now: time.Now}
		cfg.Clock = func(ctx context.Context, _ Role, _ string) (time.Time, uint64, error) {
			sleep.For(ctx, 3*roundTrip) // TCP, TLS and the request
			return time.Now().Add(time.Hour), 0, ctx.Err()
		}
		if got := new(clocks).compare(t.Context(), cfg, status); len(got) != 2 || got[1].Ahead != time.Hour {
			t.Errorf("got %v", got)
		}
	})
}
