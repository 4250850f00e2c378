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
	tier.Need(t, tier.CI)
	testExpiry(t, false, tier.Pick(20, 200, 5000))
}

// TestExpiryOfImports: a moved object expires on the day of its source, a restored one counts from its restore, and the header
// names the day of the scan.
func TestExpiryOfImports(t *testing.T) {
	tier.Need(t, tier.CI)
	testExpiry(t, true, tier.Pick(20, 200, 2000))
}

func testExpiry(t *testing.T, imports bool, defaultCount int) {
	from, count, total := *first, cmp.Or(*seeds, defaultCount), map[pb.ExpiryAction]int{}
	if *only != 0 {
		from, count = *only, 1
	}
	for seed := from; seed < from+uint64(count); seed++ {
		r, expired := sim.RunExpiry(sim.Options{Seed: seed, Trace: *only != 0, Imports: imports})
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
