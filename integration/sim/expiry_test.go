package sim_test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/sim"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestExpiry: whatever the clocks say, nothing expires early, and in the end everything does.
func TestExpiry(t *testing.T) {
	from, count, total := *first, cmp.Or(*seeds, tier.Pick(20, 200, 5000)), map[pb.ExpiryAction]int{}
	if *only != 0 {
		from, count = *only, 1
	}
	for seed := from; seed < from+uint64(count); seed++ {
		r, expired := sim.RunExpiry(sim.Options{Seed: seed, Trace: *only != 0})
		if r.Failure != nil {
			t.Fatalf("seed %d: %v\n%s", seed, r.Failure, strings.Join(r.Failure.Trace, "\n"))
		}
		for action, n := range expired {
			total[action] += n
		}
	}
	t.Logf("%d seeds from %d: %v", count, from, total)
	if count >= 20 && len(total) != len(pb.ExpiryAction_name) {
		t.Error("an action has never happened")
	}
}
