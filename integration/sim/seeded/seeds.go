package seeded

import (
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
)

// coveredSeeds is the number of seeds that covers every event, and shownSteps is how much of the trace a failure shows.
const coveredSeeds, shownSteps = 60, 20

// Run runs one seed of a simulation.
type Run func(seed uint64, open Open) Result

// RunSeeds runs count seeds, starting at first; a count of 0 means the test tier's default. If there are enough seeds
// to cover every event, it returns the events that have never happened.
func RunSeeds(t *testing.T, run Run, first, count uint64, events []string) (missing []string) {
	t.Helper()
	if count == 0 {
		count = tier.Pick[uint64](3, coveredSeeds, 2000)
	}
	counts := map[string]int{}
	for seed := first; seed < first+count; seed++ {
		r := run(seed, state.Open)
		if r.Failure != "" {
			for _, step := range r.Trace[max(len(r.Trace)-shownSteps, 0):] {
				t.Log(step)
			}
			t.Fatalf("seed %d: %s", seed, r.Failure)
		}
		for event, n := range r.Counts {
			counts[event] += n
		}
	}
	t.Logf("%d seeds from %d: %v", count, first, counts)
	for _, event := range events {
		if count >= coveredSeeds && counts[event] == 0 {
			missing = append(missing, event)
		}
	}
	return missing
}

// CatchMutant fails unless a checker notices within so many seeds that the state machine of open lacks a rule.
func CatchMutant(t *testing.T, run Run, open Open, seeds uint64) {
	t.Helper()
	for seed := uint64(1); seed <= seeds; seed++ {
		r := run(seed, open)
		if r.Failure == "" {
			continue
		}
		if whole := run(seed, state.Open); whole.Failure != "" {
			t.Fatalf("seed %d fails with the rule as well: %s", seed, whole.Failure)
		}
		t.Logf("seed %d, command %d: %.120s", seed, len(r.Trace), r.Failure)
		return
	}
	t.Errorf("no checker has noticed in %d seeds", seeds)
}
