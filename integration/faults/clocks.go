package faults

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
)

// offsets are the errors of the wall clocks: an hour and a day, ahead and behind.
var offsets = []time.Duration{time.Hour, -time.Hour, 24 * time.Hour, -24 * time.Hour}

// clockFaults returns the faults of section F of docs/internals/testing.md: metaservers
// with a wrong wall clock, from one restart to the next. Blockservers have no flag for it.
func clockFaults(c *cluster.Cluster, r *rand.Rand) []Fault {
	return []Fault{
		shiftClocks(c, r, "shift-clock-of-leader", chooseLeader(c)),
		shiftClocks(c, r, "shift-clock-of-follower", chooseFollower(c, r)),
		shiftClocks(c, r, "shift-clocks-of-all-metaservers", chooseMetaservers(c)),
	}
}

// shiftClocks restarts the victims with wrong clocks, each with its own offset. Healing
// restarts them with right clocks.
func shiftClocks(c *cluster.Cluster, r *rand.Rand, name string, choose victim) Fault {
	return &fault{name: name, cluster: c, inject: func(ctx context.Context, f *fault) error {
		victims, err := choose(ctx)
		if err != nil {
			return err
		}
		first := r.IntN(len(offsets))
		for i, m := range victims {
			f.addUndo(func(context.Context) error { return m.Restart() })
			m.Kill()
			if err := m.Start("--clock-offset", offsets[(first+i)%len(offsets)].String()); err != nil {
				return err
			}
		}
		return c.WaitReady(ctx)
	}}
}
