//go:build mutants

package past_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/sim/past"
	"github.com/ashlar/ashlar/integration/sim/seeded"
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
			seeded.CatchMutant(t, past.Run, func(table state.Table) (*state.Machine, error) { return state.OpenWithout(table, rule) }, mutantSeeds)
		})
	}
}

func TestMutantsOfSeconds(t *testing.T) {
	open := func(table state.Table) (*state.Machine, error) { return state.OpenWithout(table, state.LossLeavesGap) }
	seeded.CatchMutant(t, past.RunSeconds, open, mutantSeeds)
}

func TestMutantsOfUndo(t *testing.T) {
	for _, rule := range []state.Rule{state.UndoNeedsLink, state.UndoSkipsUndone, state.UndoNoticesChange} {
		t.Run(rule.String(), func(t *testing.T) {
			seeded.CatchMutant(t, past.RunUndo, func(table state.Table) (*state.Machine, error) { return state.OpenWithout(table, rule) }, mutantSeeds)
		})
	}
}
