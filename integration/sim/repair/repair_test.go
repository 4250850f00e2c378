//go:build scenarios || mutants

package repair

import (
	"flag"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

var (
	seeds = flag.Uint64("repair.seeds", 0, "how many seeds TestRepairMakesNothingWorse runs; 0 means those of the tier")
	first = flag.Uint64("repair.first", 1, "the first seed")
)

// mutant is a deliberate mistake.
type mutant string

const (
	ordersCannotWait mutant = "every order may use the reserve"
	ordersAlwaysWait mutant = "no order may use the reserve"
	fixedDeadline    mutant = "a fetch has a fixed deadline"
	endsWithItsBatch mutant = "a transfer ends with its batch"
)

func TestRepairMakesNothingWorse(t *testing.T) {
	count := *seeds
	if count == 0 {
		count = tier.Pick[uint64](3, 24, 600)
	}
	events := map[string]int{}
	for seed := *first; seed < *first+count; seed++ {
		r := run(t, seed, "")
		if r.Failure != "" {
			t.Fatalf("seed %d: %s", seed, r.Failure)
		}
		for event, n := range r.Counts {
			events[event] += n
		}
	}
	t.Logf("%d seeds from %d: %v", count, *first, events)
	for _, event := range []string{"copied", "outlasted its batch", "waits for space", "used the reserve"} {
		if count >= 24 && events[event] == 0 {
			t.Errorf("never happened: %s", event)
		}
	}
}

func TestMutants(t *testing.T) {
	tier.Need(t, tier.Full)
	const mostSeeds = 40
	for m, checker := range map[mutant]string{
		ordersCannotWait: "space", ordersAlwaysWait: "progress", fixedDeadline: "waste", endsWithItsBatch: "waste",
	} {
		t.Run(string(m), func(t *testing.T) {
			for seed := uint64(1); seed <= mostSeeds; seed++ {
				if r := run(t, seed, m); strings.HasPrefix(r.Failure, checker) {
					if whole := run(t, seed, ""); whole.Failure != "" {
						t.Fatalf("seed %d fails without the mutant as well: %s", seed, whole.Failure)
					}
					t.Logf("seed %d: %s", seed, r.Failure)
					return
				}
			}
			t.Errorf("the checker %s has not noticed in %d seeds", checker, mostSeeds)
		})
	}
}
