package s3

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol/rpc"
)

func TestHealthChecksFarFromTheLeaderUseThePreviousStatus(t *testing.T) {
	const near, far, never = time.Millisecond, 800 * time.Millisecond, time.Hour
	const period = 10 * time.Second
	steps := []struct {
		name        string
		after, took time.Duration
		passes      bool
	}{
		{"the first check", 0, far, false},
		{"the second check", period, far, true},
		{"the third check", period, far, true},
		{"a check after a long pause", time.Minute, far, false},
		{"the first check of an outage", period, never, true},
		{"the second check of an outage", probeTimeout, never, false},
		{"a check near the leader", period, near, true},
		{"the first check of an outage near the leader", time.Second, never, false},
	}
	synctest.Test(t, func(t *testing.T) {
		var p statusProber
		var check selfCheck
		for _, step := range steps {
			time.Sleep(step.after)
			ask := func(ctx context.Context, _ string, _, _ rpc.Message) error {
				select {
				case <-time.After(step.took):
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), healthTimeout)
			_, err := p.awaitStatus(ctx, ask, &check)
			cancel()
			if passes := err == nil; passes != step.passes {
				t.Errorf("%s: passes is %t, want %t: %v", step.name, passes, step.passes, err)
			}
		}
		time.Sleep(probeTimeout)
	})
}
