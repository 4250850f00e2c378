package sim_test

import (
	"cmp"
	"flag"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/sim"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	seeds = flag.Int("sim.seeds", 0, "how many seeds TestSim, TestStripes and TestBornStripes run; 0 means a short campaign")
	first = flag.Uint64("sim.first", 1, "the first seed")
	steps = flag.Int("sim.steps", 0, "events of a run before the faults stop; 0 means the default")
	only  = flag.Uint64("sim.seed", 0, "run this seed alone and print what happened")
)

// The lengths of the short campaigns, in seeds. Only coveredCampaign, of the full tier, is
// long enough that every event must happen.
const (
	shortCampaign   = 6
	coveredCampaign = 300
)

// runSeeds runs seeds on all processors and calls fn with each result, one at a time, until
// fn returns false.
func runSeeds(from uint64, count int, options func(seed uint64) sim.Options, fn func(seed uint64, r *sim.Result) bool) {
	var mu sync.Mutex
	var group sync.WaitGroup
	next, enough := from, false
	for range runtime.GOMAXPROCS(0) {
		group.Go(func() {
			for {
				mu.Lock()
				seed := next
				next++
				over := enough || seed >= from+uint64(count)
				mu.Unlock()
				if over {
					return
				}
				r := sim.Run(options(seed))
				mu.Lock()
				enough = !fn(seed, r) || enough
				mu.Unlock()
			}
		})
	}
	group.Wait()
}

// reportFailure prints a failure with the trace of the shortest run that still fails.
func reportFailure(t *testing.T, o sim.Options, r *sim.Result) {
	t.Helper()
	t.Errorf("seed %d: %v", o.Seed, r.Failure)
	small, again := sim.Shrink(o, r.Failure)
	if again.Failure == nil {
		t.Errorf("seed %d does not fail again: the simulation is not deterministic", o.Seed)
		return
	}
	trace := again.Failure.Trace
	const most = 150
	if len(trace) > most {
		trace = trace[len(trace)-most:]
	}
	t.Logf("seed %d without %v: %v\n%s", o.Seed, small.Off, again.Failure, strings.Join(trace, "\n"))
}

func TestSim(t *testing.T) {
	cover, ran := runCampaign(t, sim.Options{}, tier.Pick(shortCampaign, coveredCampaign, coveredCampaign),
		func(c *sim.Cover) []string { return c.Missing() })
	if missing := cover.Missing(); ran >= coveredCampaign && len(missing) > 0 {
		t.Errorf("never happened: %s", strings.Join(missing, "; "))
	}
}

func TestInventoriesOfNames(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Run("copies", func(t *testing.T) { runCampaign(t, sim.Options{Names: true}, tier.Pick(2, 30, coveredCampaign), nil) })
	t.Run("stripes", func(t *testing.T) { runCampaign(t, sim.Options{Names: true, Stripes: true}, tier.Pick(1, 5, 100), nil) })
	t.Run("born", func(t *testing.T) { runCampaign(t, sim.Options{Names: true, Born: true}, tier.Pick(1, 5, 100), nil) })
}

// runCampaign runs count seeds of one kind of world, or those that the flags name. It ends the test if one fails.
// The full tier stops after half of them, or later when no event is missing. listMissing may be nil.
func runCampaign(t *testing.T, kind sim.Options, count int, listMissing func(*sim.Cover) []string) (cover sim.Cover, ran int) {
	t.Helper()
	options := func(seed uint64) sim.Options {
		o := kind
		o.Seed, o.Steps, o.Trace = seed, *steps, *only != 0
		return o
	}
	if *only != 0 {
		r := sim.Run(options(*only))
		if r.Failure != nil {
			t.Fatalf("seed %d: %v\n%s", *only, r.Failure, strings.Join(r.Failure.Trace, "\n"))
		}
		return r.Cover, 1
	}
	total, begun := 0, time.Now()
	failed := []uint64{}
	mayStop := listMissing != nil && *seeds == 0 && tier.Pick(false, true, false)
	runSeeds(*first, cmp.Or(*seeds, count), options, func(seed uint64, r *sim.Result) bool {
		total += r.Steps
		ran++
		cover.Add(r.Cover)
		if r.Failure != nil {
			failed = append(failed, seed)
			t.Logf("seed %d: %v", seed, r.Failure)
		}
		isCovered := mayStop && ran >= count/2 && len(listMissing(&cover)) == 0
		return len(failed) < 5 && !isCovered
	})
	took := time.Since(begun)
	t.Logf("%d seeds from %d, %d steps in %s: %.0f steps/s\n%s", ran, *first, total, took.Round(time.Millisecond), float64(total)/took.Seconds(), cover.String())
	if len(failed) > 0 {
		o := options(failed[0])
		reportFailure(t, o, sim.Run(o))
		t.FailNow()
	}
	return cover, ran
}

// TestSeedReplaysARun: two runs with the same seed are the same, so nothing else has an
// influence.
func TestSeedReplaysARun(t *testing.T) {
	tier.Need(t, tier.CI)
	for seed := range tier.Pick[uint64](1, 6, 6) {
		once, again := sim.Run(sim.Options{Seed: seed}), sim.Run(sim.Options{Seed: seed, Trace: true})
		if once.Fingerprint != again.Fingerprint || once.Steps != again.Steps {
			t.Errorf("seed %d: %d steps to %s, then %d to %s", seed, once.Steps, once.Fingerprint, again.Steps, again.Fingerprint)
		}
	}
}
