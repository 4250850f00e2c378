//go:build mutants

package locks_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/sim/locks"
	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/state"
)

// mutantSeeds is the most seeds that a mutant gets.
const mutantSeeds = 500

// TestMutants leaves out one rule of object lock at a time, and the checkers must notice each.
func TestMutants(t *testing.T) {
	for rule := state.LockHolds; rule <= state.NodesRememberLocks; rule++ {
		t.Run(rule.String(), func(t *testing.T) {
			seeded.CatchMutant(t, locks.Run, func(table state.Table) (*state.Machine, error) { return state.OpenWithout(table, rule) }, mutantSeeds)
		})
	}
}
