//go:build mutants

package sim

import "github.com/ashlar/ashlar/metaserver/state"

// openMachine opens a state machine without the rule that the mutant leaves out.
func openMachine(t state.Table, m Mutant) (*state.Machine, error) {
	if m.Rule == 0 {
		return state.Open(t)
	}
	return state.OpenWithout(t, m.Rule)
}

func ruleMutants() (out []Mutant) {
	for _, r := range state.Rules() {
		// Other packages test some rules: locks simulates object lock, past simulates snapshots and undo, and api simulates
		// access control, with its authorization decisions. The rules of imports, of restores and of their quotas,
		// CountIndexesTags and CopyOwnsInline need no faults, and have scenarios in package state.
		isOfLocks := r >= state.LockHolds && r <= state.NodesRememberLocks
		isOfOtherWorlds := r >= state.SnapshotPins && r <= state.CursorMovesOnce
		isOfOtherTests := r >= state.CopyOwnsInline
		if !isOfLocks && !isOfOtherWorlds && !isOfOtherTests {
			out = append(out, Mutant{Rule: r})
		}
	}
	return out
}

func ruleName(r state.Rule) string { return r.String() }
