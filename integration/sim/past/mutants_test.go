//go:build mutants

package past_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/sim/past"
	"github.com/ashlar/ashlar/metaserver/state"
)

// mutantSeeds is the most seeds that a mutant gets.
const mutantSeeds = 200

// TestMutants leaves out one rule of the past at a time, and the checkers must notice each.
func TestMutants(t *testing.T) {
	rules := []state.Rule{state.PrefixUpto}
	for rule := state.SnapshotPins; rule <= state.CopyNeedsItsPast; rule++ {
		rules = append(rules, rule)
	}
	for _, rule := range rules {
		t.Run(rule.String(), func(t *testing.T) {
			for seed := uint64(1); seed <= mutantSeeds; seed++ {
				r := past.Run(seed, func(table state.Table) (*state.Machine, error) { return state.OpenWithout(table, rule) })
				if r.Failure == "" {
					continue
				}
				if whole := past.Run(seed, state.Open); whole.Failure != "" {
					t.Fatalf("seed %d fails with the rule as well: %s", seed, whole.Failure)
				}
				t.Logf("seed %d, command %d: %.120s", seed, len(r.Trace), r.Failure)
				return
			}
			t.Errorf("no checker has noticed in %d seeds", mutantSeeds)
		})
	}
}
