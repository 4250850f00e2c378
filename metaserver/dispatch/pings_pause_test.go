package dispatch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAPauseOfTheLeaderFailsNoPing(t *testing.T) {
	const pause = 5 * time.Second
	for name, c := range map[string]struct {
		address string
		// pauses is the number of pings during which the process stands still.
		pauses    int
		nodeHangs bool
		took      time.Duration
	}{
		"a pause":                             {address: "there:1", pauses: 1, took: pause},
		"pauses of the node's machine":        {address: "here:1", pauses: 5, took: 5 * pause},
		"a node that hangs":                   {address: "here:1", nodeHangs: true, took: DefaultPingTimeout},
		"a node that hangs, after a pause":    {address: "here:1", pauses: 1, nodeHangs: true, took: pause + DefaultPingTimeout},
		"a local node that hangs, in pauses":  {address: "here:1", pauses: 100, nodeHangs: true, took: maxLocalPings * pause},
		"a remote node that hangs, in pauses": {address: "there:1", pauses: 100, nodeHangs: true, took: 2 * pause},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, pings := &leading{Dispatcher: &Dispatcher{}}, 0
			l.cfg.Host = "here"
			l.cfg.Ping = func(ctx context.Context, _ string) (*pb.BlockserverStatus, error) {
				pings++
				if pings <= c.pauses {
					time.Sleep(pause)
				}
				if c.nodeHangs {
					<-ctx.Done()
				}
				return nil, ctx.Err()
			}
			began := time.Now()
			_, err := l.sendPing(t.Context(), c.address)
			if (err != nil) != c.nodeHangs || time.Since(began) != c.took {
				t.Errorf("%s: the ping ends with %v after %v", name, err, time.Since(began))
			}
		})
	}
}
