//go:build scenarios

package realsize

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/protocol"
)

const (
	fourTwo protocol.Code = 4<<8 | 2
	// A scenario runs for warmUp before it is measured, for some of the intervals.
	warmUp   = 6 * time.Second
	interval = 2 * time.Second
)

// pass lets simulated time pass.
func pass(d time.Duration) { time.Sleep(d) }

// lead starts the dispatcher, and returns when its pings have found the dead nodes.
func (c *cluster) lead() *dispatch.Dispatcher {
	d := dispatch.New(dispatch.Config{Log: c.log, Nodes: &c.nodes, Ping: c.nodes.ping, Registry: prometheus.NewRegistry()})
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { d.Run(ctx, term) })
	c.t.Cleanup(func() {
		stop()
		running.Wait()
	})
	pass(4 * dispatch.DefaultPingEvery)
	return d
}

type measurement struct {
	// atWork is the share of the receivers that get a block in an interval. busy is the share of their time in which they read or write.
	atWork, busy    float64
	blocksPerSecond float64
	rowsPerOrder    float64
}

func (m measurement) String() string {
	return fmt.Sprintf("%.0f %% at work, %.0f %% busy, %.0f blocks/s, %.0f rows per order", 100*m.atWork, 100*m.busy, m.blocksPerSecond, m.rowsPerOrder)
}

func (c *cluster) allDisks() (disks []*disk) {
	for _, n := range c.nodes.byAddress {
		for d := range n.disks {
			disks = append(disks, &n.disks[d])
		}
	}
	return disks
}

func (c *cluster) measure(receivers []*disk) (m measurement) {
	const intervals = 3
	pass(warmUp)
	rows, orders := c.log.rowsRead.Load(), c.nodes.orders.Load()
	samples := float64(intervals * len(receivers))
	for range intervals {
		received, busy := map[*disk]int64{}, map[*disk]time.Duration{}
		for _, d := range receivers {
			received[d], busy[d] = d.received.Load(), d.busyTime()
		}
		pass(interval)
		for _, d := range receivers {
			got := d.received.Load() - received[d]
			m.atWork += float64(min(got, 1)) / samples
			m.busy += float64(d.busyTime()-busy[d]) / float64(interval) / samples
			m.blocksPerSecond += float64(got) / intervals / interval.Seconds()
		}
	}
	m.rowsPerOrder = float64(c.log.rowsRead.Load()-rows) / float64(max(c.nodes.orders.Load()-orders, 1))
	return m
}

// extrapolate returns the hours that the backlog takes at the measured speed, and those until the disk with
// the largest share has also written what it gets above the average.
func extrapolate(backlog map[*disk]float64, m measurement) (even, last float64) {
	var sum, most float64
	for _, files := range backlog {
		sum, most = sum+files, max(most, files)
	}
	even = sum / m.blocksPerSecond / time.Hour.Seconds()
	return even, even + (most-sum/float64(len(backlog)))*writeTime.Hours()
}

// event happens to a disk or a machine.
type event struct {
	name string
	// loses says that the nodes are dead, and adds that they are new.
	loses, adds bool
}

var events = []event{
	{name: "down", loses: true},
	{name: "removed", loses: true},
	{name: "drained"},
	{name: "added", adds: true},
}

// inFullTier are the scenarios that do not need the release tier.
var inFullTier = []string{
	"4-copies-disk-removed", "4-copies-machine-down", "4-copies-machine-added", "4-stripes-disk-down", "4-stripes-machine-drained",
}

func TestAllDisksWork(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, s := range []shape{{4, 1, 0}, {4, 1, fourTwo}, {16, 1, 0}, {16, 1, fourTwo}} {
		for _, part := range []string{"disk", "machine"} {
			for _, e := range events {
				if e.adds && part == "disk" {
					continue
				}
				name := fmt.Sprintf("%d-%s-%s-%s", s.machines, map[protocol.Code]string{0: "copies", fourTwo: "stripes"}[s.code], part, e.name)
				t.Run(name, func(t *testing.T) {
					if !slices.Contains(inFullTier, name) {
						tier.Need(t, tier.Release)
					}
					synctest.Test(t, func(t *testing.T) { newCluster(t, s).runEvent(e, part == "machine") })
				})
			}
		}
	}
}

func TestNodesWithTwelveDisks(t *testing.T) {
	tier.Need(t, tier.Full)
	synctest.Test(t, func(t *testing.T) { newCluster(t, shape{4, disksPerMachine, 0}).runEvent(events[0], true) })
}

// mostHours returns the aim for a repair, or a limit above the present time where docs/internals/large.md says that it can be missed.
func (c *cluster) mostHours(e event, toMachine bool) float64 {
	isSlow := c.machines == 4 && c.code != 0
	switch {
	case toMachine && (isSlow || c.disksPerNode > 1):
		return 130
	case toMachine:
		return 4 * 24
	case isSlow && e.name == "removed":
		return 22
	}
	return 12
}

func (c *cluster) runEvent(e event, toMachine bool) {
	ids := c.nodesOf(0)
	if !toMachine {
		ids = ids[:1]
	}
	if e.adds {
		c.registerMachine(c.machines)
		ids = c.nodesOf(c.machines)
	}
	if e.loses {
		c.kill(ids)
	}
	c.lead()
	map[string]func([]uint32){"down": c.sendAway, "removed": c.remove, "drained": c.drain, "added": c.add}[e.name](ids)
	backlog := c.backlog()
	m := c.measure(slices.Collect(maps.Keys(backlog)))
	even, last := extrapolate(backlog, m)
	c.t.Logf("%d receivers, %v, %.1f to %.1f hours", len(backlog), m, even, last)
	if c.code != 0 && !e.loses && !toMachine {
		// Each piece is read from the one disk that has it.
		if m.blocksPerSecond*readTime.Seconds() < 0.8 {
			c.t.Error("the draining disk waits for orders")
		}
	} else if m.atWork < 0.8 {
		c.t.Error("fewer than 80 % of the receivers are at work")
	}
	if mostHours := c.mostHours(e, toMachine); e.loses && last > mostHours {
		c.t.Errorf("the repair takes more than %.0f hours", mostHours)
	}
}

func TestCodingUsesAllDisks(t *testing.T) {
	tier.Need(t, tier.Full)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, shape{4, 1, fourTwo})
		c.lead()
		c.put(16_000, 0)
		m := c.measure(c.allDisks())
		if c.t.Log(m); m.atWork < 0.8 || m.busy < 0.4 {
			c.t.Error("the disks wait for orders")
		}
	})
}

// TestOrdersCostTheSameWithALongBacklog: a machine has missed the puts, and its disks are the only ones that can catch up.
func TestOrdersCostTheSameWithALongBacklog(t *testing.T) {
	tier.Need(t, tier.Full)
	var rows []float64
	for _, backlog := range []int{6_000, 40_000} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, shape{3, disksPerMachine, 0})
			c.put(backlog, 3)
			c.lead()
			rows = append(rows, float64(c.log.rowsRead.Load())/float64(max(c.nodes.orders.Load(), 1)))
		})
	}
	if t.Logf("rows per order: %.0f", rows); len(rows) == 2 && rows[1] > 2*rows[0] {
		t.Error("the cost of an order grows with the backlog")
	}
}
