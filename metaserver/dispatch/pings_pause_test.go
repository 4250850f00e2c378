package dispatch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAPauseOfTheLeaderFailsNoPing(t *testing.T) {
	for name, c := range map[string]struct {
		// pause is how long the process stands still during each ping.
		pause     time.Duration
		nodeHangs bool
		took      time.Duration
	}{
		"a pause":                      {pause: 5 * time.Second, took: 10 * time.Second},
		"a node that hangs":            {nodeHangs: true, took: DefaultPingTimeout},
		"a node that hangs, in pauses": {pause: 5 * time.Second, nodeHangs: true, took: maxPausedPings * (5*time.Second + pausedPingTimeout)},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &leading{Dispatcher: &Dispatcher{}}
			l.cfg.Ping = func(ctx context.Context, _ string) (*pb.BlockserverStatus, error) {
				time.Sleep(c.pause)
				if c.nodeHangs {
					<-ctx.Done()
				}
				return nil, ctx.Err()
			}
			began := time.Now()
			_, err := l.sendPing(t.Context(), "node")
			if (err != nil) != c.nodeHangs || time.Since(began) != c.took {
				t.Errorf("%s: the ping ends with %v after %v", name, err, time.Since(began))
			}
		})
	}
}
