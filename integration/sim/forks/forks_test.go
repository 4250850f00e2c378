//go:build scenarios || mutants

package forks

import (
	"flag"
	"testing"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/state"
)

var (
	seeds = flag.Uint64("forks.seeds", 0, "how many seeds TestACopyNeverHarmsItsOriginal runs; 0 means those of the tier")
	first = flag.Uint64("forks.first", 1, "the first seed")
)

// rule is one of those under "Forks" in reclamation.md. A mutant withholds the fact that the rule needs.
type rule string

const (
	confirm        rule = "Confirm"
	confirmVersion rule = "Confirm compares versions"
	stay           rule = "Stay"
	oneProcess     rule = "OneProcess"
	stranger       rule = "Stranger"
	lastStart      rule = "LastStart"
)

func TestACopyNeverHarmsItsOriginal(t *testing.T) {
	whole := func(seed uint64, open seeded.Open) seeded.Result { return run(seed, open, "") }
	events := []string{"committed", "deleted", "orders refused", "start refused", "copy stood in", "lost", "rollback noticed"}
	for _, event := range seeded.RunSeeds(t, whole, *first, *seeds, events) {
		t.Errorf("never happened: %s", event)
	}
}

func TestMutants(t *testing.T) {
	const mostSeeds = 500
	for _, without := range []rule{confirm, confirmVersion, stay, oneProcess, stranger, lastStart} {
		t.Run(string(without), func(t *testing.T) {
			for seed := uint64(1); seed <= mostSeeds; seed++ {
				if r := run(seed, state.Open, without); r.Failure != "" {
					if whole := run(seed, state.Open, ""); whole.Failure != "" {
						t.Fatalf("seed %d fails with the rule as well: %s", seed, whole.Failure)
					}
					t.Logf("seed %d: %s", seed, r.Failure)
					return
				}
			}
			t.Errorf("no checker has noticed in %d seeds", mostSeeds)
		})
	}
}
