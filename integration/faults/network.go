package faults

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
)

const (
	// A bad link drops lossPercent of the packets, or carries only slowBits per second.
	lossPercent = 30
	slowBits    = 1_000_000
	// A link that flaps fails or returns after a random time between minFlap and maxFlap.
	minFlap, maxFlap = 100 * time.Millisecond, 2 * time.Second
)

// networkFaults returns the faults of section B of docs/internals/testing.md that drop
// packets. They need servers with their own networks.
func networkFaults(c *cluster.Cluster, r *rand.Rand) []Fault {
	if c.Network == nil {
		return nil
	}
	n := c.Network
	return []Fault{
		disturbLinks(c, "isolate-leader", chooseLeader(c), func(m *machines.Machine) error { return n.Isolate(m) }),
		disturbLinks(c, "isolate-follower", chooseFollower(c, r), func(m *machines.Machine) error { return n.Isolate(m) }),
		disturbLinks(c, "isolate-blockserver", chooseBlockserver(c, r), func(m *machines.Machine) error { return n.Isolate(m) }),
		disturbLinks(c, "deafen-leader", chooseLeader(c), func(m *machines.Machine) error { return n.Deafen(m) }),
		disturbLinks(c, "mute-leader", chooseLeader(c), func(m *machines.Machine) error { return n.Mute(m) }),
		disturbLinks(c, "part-leader-from-follower", chooseLeader(c), func(m *machines.Machine) error {
			for _, i := range r.Perm(len(c.Meta)) {
				if other := c.Meta[i].Machine; other != m {
					return n.CutBoth(m, other)
				}
			}
			return nil
		}),
		disturbLinks(c, "lose-packets", chooseAll(c), func(m *machines.Machine) error { return n.LosePackets(m, lossPercent) }),
		disturbLinks(c, "slow-leader", chooseLeader(c), func(m *machines.Machine) error { return n.LimitRate(m, slowBits) }),
		flapLink(c, r, "flap-leader", chooseLeader(c)),
		flapLink(c, r, "flap-blockserver", chooseBlockserver(c, r)),
	}
}

func chooseAll(c *cluster.Cluster) victim {
	return func(context.Context) ([]*cluster.Member, error) { return c.Members(), nil }
}

// disturbLinks calls how for the machines of the victims. Healing removes all disturbances
// of the network.
func disturbLinks(c *cluster.Cluster, name string, choose victim, how func(*machines.Machine) error) Fault {
	return &fault{name: name, cluster: c, inject: func(ctx context.Context, f *fault) error {
		victims, err := choose(ctx)
		if err != nil {
			return err
		}
		f.addUndo(func(context.Context) error { return c.Network.Heal() })
		for _, m := range victims {
			if err := how(m.Machine); err != nil {
				return err
			}
		}
		return nil
	}}
}

// flapLink cuts the victim off and connects it again, repeatedly, until the fault is
// healed.
func flapLink(c *cluster.Cluster, r *rand.Rand, name string, choose victim) Fault {
	return &fault{name: name, cluster: c, inject: func(ctx context.Context, f *fault) error {
		victims, err := choose(ctx)
		if err != nil {
			return err
		}
		// The goroutine has its own random numbers, because r belongs to the caller.
		random := rand.New(rand.NewPCG(r.Uint64(), 0))
		stop := make(chan struct{})
		var group sync.WaitGroup
		group.Go(func() { runFlapping(c.Network, victims[0].Machine, random, stop) })
		end := sync.OnceFunc(func() {
			close(stop)
			group.Wait()
		})
		f.addUndo(func(context.Context) error {
			end()
			return c.Network.Heal()
		})
		return nil
	}}
}

func runFlapping(n *machines.Network, m *machines.Machine, r *rand.Rand, stop <-chan struct{}) {
	for cut := true; ; cut = !cut {
		// If a change fails, the link stays as it was, and Heal reports the error.
		if cut {
			_ = n.Isolate(m)
		} else {
			_ = n.Heal()
		}
		timer := time.NewTimer(minFlap + time.Duration(r.Int64N(int64(maxFlap-minFlap))))
		select {
		case <-timer.C:
		case <-stop:
			timer.Stop()
			return
		}
	}
}
