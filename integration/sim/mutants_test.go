//go:build mutants

package sim_test

import (
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/sim"
	"github.com/ashlar/ashlar/metaserver/state"
)

var (
	mutantSeeds  = flag.Int("sim.mutantseeds", 4000, "the most seeds that a mutant gets")
	mutantFilter = flag.String("sim.mutant", "", "only mutants whose name contains this")
)

// killed says with which seed a mutant was found, and after how many seeds.
type killed struct {
	seed    uint64
	tried   int
	failure *sim.Failure
}

// killMutant runs seeds until a checker notices the mutant, or most seeds have run.
func killMutant(m sim.Mutant, most int) (k killed) {
	options := func(seed uint64) sim.Options { return sim.Options{Seed: seed, Mutant: m} }
	runSeeds(1, most, options, func(seed uint64, r *sim.Result) bool {
		k.tried++
		if r.Failure != nil && (k.failure == nil || seed < k.seed) {
			k.seed, k.failure = seed, r.Failure
		}
		return k.failure == nil
	})
	return k
}

// TestMutants leaves out one rule at a time, and the checkers must notice each. With the
// flag for a single seed, it prints the trace of that run instead. If the seed fails
// without the mutant too, the simulation has found another fault.
func TestMutants(t *testing.T) {
	seeds, begun := 0, time.Now()
	t.Logf("%-40s %8s %8s  %-10s %s", "mutant", "seed", "step", "checker", "took")
	for _, m := range sim.Mutants() {
		if !strings.Contains(m.String(), *mutantFilter) {
			continue
		}
		if *only != 0 {
			r := sim.Run(sim.Options{Seed: *only, Steps: *steps, Mutant: m, Trace: true})
			if r.Failure != nil {
				t.Logf("%s, seed %d: %v\n%s", m, *only, r.Failure, strings.Join(r.Failure.Trace, "\n"))
			}
			continue
		}
		from := time.Now()
		k := killMutant(m, *mutantSeeds)
		took := time.Since(from).Round(10 * time.Millisecond)
		seeds += k.tried
		if k.failure == nil {
			t.Errorf("%-40s %8s %8s  %-10s %s", m, "-", "-", "ALIVE", took)
			continue
		}
		if r := sim.Run(sim.Options{Seed: k.seed, Stripes: m.NeedsStripes()}); r.Failure != nil {
			t.Errorf("%-40s %8d %8d  %-10s fails without it as well: %v", m, k.seed, k.failure.Step, k.failure.Checker, r.Failure)
			continue
		}
		t.Logf("%-40s %8d %8d  %-10s %s", m, k.seed, k.failure.Step, k.failure.Checker, took)
	}
	t.Logf("%d runs in %s", seeds, time.Since(begun).Round(time.Second))
}

// TestMutantsOfPrefixCopies: other commands share some rules with the jobs that copy a prefix.
// So TestMutants does not show that the jobs need them.
func TestMutantsOfPrefixCopies(t *testing.T) {
	for _, rule := range []state.Rule{state.CopyAwaitsQuorum, state.PrefixUpto, state.CopyNamesVersion} {
		m := sim.Mutant{Rule: rule}
		if *only != 0 || !strings.Contains(m.String(), *mutantFilter) {
			continue
		}
		noticed := false
		options := func(seed uint64) sim.Options { return sim.Options{Seed: seed, Mutant: m} }
		runSeeds(1, *mutantSeeds, options, func(seed uint64, r *sim.Result) bool {
			if r.Failure != nil && r.Failure.Checker == sim.PrefixCopyChecker {
				t.Logf("%s, seed %d: %v", m, seed, r.Failure)
				noticed = true
			}
			return !noticed
		})
		if !noticed {
			t.Errorf("%s: no job has gone wrong in %d seeds", m, *mutantSeeds)
		}
	}
}
