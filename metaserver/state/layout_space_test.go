package state_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// addSmallZone adds a node of an eighth of the usual size in a new zone, and returns the plan.
func (b *zoneBed) addSmallZone(node uint32) *state.LayoutPlan {
	c := registerCommand(node, 1)
	c.GetRegister().Zone, c.GetRegister().Disks[0].CapacityBytes = "small", 1<<27
	b.mustApply(c)
	add := &pb.NodeChange{Node: node, Kind: pb.NodeChange_ADD}
	plan, err := state.PlanLayout(b.table, []*pb.NodeChange{add})
	if err != nil {
		b.tb.Fatal(err)
	}
	b.changeLayout(add)
	return plan
}

func TestSmallZoneLimitsStripesOnlyBelowLevel5(t *testing.T) {
	tier.Need(t, tier.CI)
	for level, algorithm := range map[uint32]uint32{4: 1, 5: 2} {
		plan := newZoneBed(t, level, "aabbcc", true).addSmallZone(7)
		shrinks := strings.Contains(strings.Join(plan.SpaceRisks, " "), "87 % less fits with the erasure code 4+2")
		if plan.Algorithm != algorithm || shrinks != (level == 4) || level == 5 && len(plan.SpaceRisks) > 0 {
			t.Errorf("level %d: algorithm %d, %q", level, plan.Algorithm, plan.SpaceRisks)
		}
	}
}

func TestPlanNamesWhatProtectionCosts(t *testing.T) {
	for _, zones := range []string{"aaaa", "aabb"} {
		if plan := newZoneBed(t, 5, zones, false).addSmallZone(5); len(plan.SpaceRisks) != 1 || !strings.Contains(plan.SpaceRisks[0], "node 5 is full first") {
			t.Errorf("%s: %q", zones, plan.SpaceRisks)
		}
	}
}

func TestPlanCountsEachPieceOnce(t *testing.T) {
	b := newZoneBed(t, 5, "aabbcc", true)
	plan := b.addSmallZone(7)
	cluster, err := state.ClusterRow(b.table)
	if err != nil {
		t.Fatal(err)
	}
	sum, stored := uint64(0), cluster.Counters.LiveStoredBytes
	for _, s := range plan.Shares {
		sum += s.BytesAfter
	}
	if sum > stored || sum < stored*99/100 || plan.MovedBytes != plan.Shares[6].BytesAfter {
		t.Errorf("of %d bytes in pieces, %d are placed and %d move: %v", stored, sum, plan.MovedBytes, plan.Shares)
	}
}
