package main

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func always() bool { return true }

func TestJobsRunSideBySideWhileTheCPUHasTime(t *testing.T) {
	for loadOfOne, want := range map[float64][2]int{0: {2 * jobsPerCore, 2 * jobsPerCore}, 0.25: {4, 5}, 1: {1, 3}} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			running, most, ended := 0, 0, 0
			count := func(change int) int {
				mu.Lock()
				defer mu.Unlock()
				running += change
				most = max(most, running)
				if change < 0 {
					ended++
				}
				return running
			}
			jobs := make([]job, 30)
			jobs[15].pkg, jobs[15].test, _ = strings.Cut(measuresTime[0], " ")
			s := scheduler{cores: 2, mayBegin: always, sampleLoad: func() float64 { return min(1, loadOfOne*float64(count(0))) }}
			s.run(jobs, func(j job) {
				othersAtStart := count(1) - 1
				time.Sleep(time.Minute + time.Millisecond)
				if others := othersAtStart + count(-1); j.runsAlone() && others > 0 {
					t.Error("a test that measures time has not run alone")
				}
			})
			if ended != len(jobs) || most < want[0] || most > want[1] {
				t.Errorf("with a load of %v for each, %d jobs have ended, and %d ran at once, want %v", loadOfOne, ended, most, want)
			}
		})
	}
}

func TestLargeJobsTakeTurnsAndDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		large, begun := job{pkg: hasManyClusters[0]}, time.Now()
		s := scheduler{cores: 2, mayBegin: always, sampleLoad: func() float64 { return 0 }}
		s.run([]job{large, large, {}}, func(j job) {
			if !j.isLarge() && time.Since(begun) > time.Minute {
				t.Error("a small job has waited for a large one")
			}
			time.Sleep(time.Hour)
		})
		if time.Since(begun) < 2*time.Hour {
			t.Error("two large jobs have run side by side")
		}
	})
}

func TestLargeJobsOfTwoPackagesShareAMachineThatHasNoOthers(t *testing.T) {
	one, two := job{pkg: hasManyClusters[0]}, job{pkg: hasManyClusters[1]}
	for rounds, jobs := range map[time.Duration][]job{3: {one, one, one, two, two, two}, 4: {one, one, one, one}} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			s := scheduler{cores: 2, mayBegin: always, sampleLoad: func() float64 { return 0 }}
			s.run(jobs, func(job) { time.Sleep(time.Hour) })
			if took := time.Since(begun).Truncate(time.Hour); took != rounds*time.Hour {
				t.Errorf("%d rounds of an hour have taken %v", rounds, took)
			}
		})
	}
}

func TestFewJobsWithBurstsRunAtOnce(t *testing.T) {
	for most, j := range map[int]job{mostWithBursts: {pkg: hasBursts[0]}, mostParts: {pkg: hasManyClusters[0], test: "TestOne/part"}} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			s := scheduler{cores: 2, mayBegin: always, sampleLoad: func() float64 { return 0 }}
			s.run(slices.Repeat([]job{j}, 2*most), func(job) { time.Sleep(time.Hour) })
			if took := time.Since(begun).Truncate(time.Hour); took != 2*time.Hour {
				t.Errorf("two rounds of an hour have taken %v", took)
			}
		})
	}
}

func TestTheRaceDetectorWaitsForOtherJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plain, raced := job{pkg: "plain"}, job{pkg: "raced", words: []string{withRace}}
		if raced.rank() <= plain.rank() {
			t.Error("other jobs would start beside it")
		}
		begun := time.Now()
		s := scheduler{cores: 2, mayBegin: always, sampleLoad: func() float64 { return 0 }}
		s.run([]job{plain, raced, raced}, func(job) { time.Sleep(time.Hour) })
		if took := time.Since(begun).Truncate(time.Hour); took != 2*time.Hour {
			t.Errorf("two rounds of an hour have taken %v", took)
		}
	})
}

func TestJobsWithoutTimeoutsRunOnABusyMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		s := scheduler{cores: 2, mayBegin: always, sampleLoad: func() float64 { return 1 }}
		lint := job{pkg: makeTarget, test: "lint"}
		s.run([]job{{}, lint, lint, lint, lint}, func(job) { time.Sleep(time.Hour) })
		if took := time.Since(begun).Truncate(time.Hour); took != 2*time.Hour {
			t.Errorf("two rounds of an hour have taken %v", took)
		}
	})
}

func TestNoJobBeginsAfterTheEnd(t *testing.T) {
	for kind, j := range map[string]job{"alone": {pkg: makeTarget}, "patient": {pkg: "metaserver/state"}, "large": {pkg: hasManyClusters[0]}} {
		synctest.Test(t, func(t *testing.T) {
			var ended atomic.Int32
			end := time.Now().Add(90 * time.Minute)
			s := scheduler{cores: 1, mayBegin: func() bool { return time.Now().Before(end) }, sampleLoad: func() float64 { return 0 }}
			s.run(slices.Repeat([]job{j}, 5), func(job) {
				time.Sleep(time.Hour)
				ended.Add(1)
			})
			if ended.Load() != 2 {
				t.Errorf("%d jobs of the kind %s have run, want 2", ended.Load(), kind)
			}
		})
	}
}
