//go:build scenarios

package realsize

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestLastCopiesGoFirst: three disks die while a whole machine is being repaired.
func TestLastCopiesGoFirst(t *testing.T) {
	tier.Need(t, tier.Full)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, shape{4, 1, 0})
		first, second := c.nodesOf(0), c.nodesOf(1)[:3]
		c.kill(slices.Concat(first, second))
		c.lead()
		c.sendAway(first)
		pass(interval)
		c.sendAway(second)
		pass(2 * warmUp)
		c.nodes.copied.Clear()
		pass(interval)
		var all, last int
		for key := range c.nodes.copied.Range {
			h := key.(protocol.Hash)
			alive := slices.DeleteFunc(slices.Clone(c.content.wanted[state.PartitionOf(h[:])]), func(id uint32) bool { return c.node(id).dead })
			if all++; len(alive) == 1 {
				last++
			}
		}
		// One in seven of the blocks that wait has a single copy.
		if c.t.Logf("%d of %d repaired blocks had one copy", last, all); last <= all*6/10 {
			c.t.Error("the blocks that are nearest to loss do not go first")
		}
	})
}

// TestOnlyLastCopiesDoNotYield: one disk dies, or two of the same partition.
func TestOnlyLastCopiesDoNotYield(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, disks := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, shape{4, 1, 0})
			c.log.countsRisk = true
			dead := c.content.wanted[0][:disks]
			c.kill(dead)
			d := c.lead()
			c.sendAway(dead)
			pass(warmUp)
			var s pb.ClusterStatus
			if c.must(d.DescribeCluster(t.Context(), pb.Level_LEVEL_LINEARIZABLE, &s)); s.AtRiskAtMost {
				t.Fatal("the blocks at risk are not counted, so no order can yield")
			}
			if all, yielding := c.nodes.orders.Load(), c.nodes.yielding.Load(); all == 0 || (yielding > 0) != (disks == 1) {
				t.Errorf("with %d dead disks, %d of %d orders would have given way to users", disks, yielding, all)
			}
		})
	}
}

func TestStatusSaysWhenProtectionIsBack(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, code := range []protocol.Code{0, fourTwo} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, shape{4, 1, code})
			c.kill([]uint32{1})
			d := c.lead()
			hours := func() float64 {
				var s pb.ClusterStatus
				c.must(d.DescribeCluster(c.t.Context(), pb.Level_LEVEL_LINEARIZABLE, &s))
				return float64(s.RepairEtaSeconds) / time.Hour.Seconds()
			}
			if h := hours(); h != 0 {
				c.t.Errorf("no repair has begun, and the status says %.1f hours", h)
			}
			c.sendAway([]uint32{1})
			backlog := c.backlog()
			want, _ := extrapolate(backlog, c.measure(slices.Collect(maps.Keys(backlog))))
			if h := hours(); h < 0.7*want || h > 1.3*want {
				c.t.Errorf("the status says %.1f hours, and the repair takes %.1f", h, want)
			}
		})
	}
}
