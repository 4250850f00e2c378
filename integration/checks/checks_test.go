package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
)

const top = "../.."

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A pattern that matches no test passes, so a renamed test would lose its seeds in silence.
func TestListsNameTestsThatExist(t *testing.T) {
	seeds, err := readSeeds(filepath.Join(top, seedsFile))
	must(t, err)
	names := slices.Concat(measuresTime, hasManyClusters, takesLong, hasBursts, sharesSetUp)
	for _, j := range seeds {
		names = append(names, j.name())
	}
	search, err := readLines(filepath.Join(top, ".ci/search"))
	must(t, err)
	for _, line := range search {
		if _, rest, isJob := strings.Cut(line, "seeds integration"); isJob {
			words := strings.Fields("integration" + rest)
			names = append(names, strings.TrimSuffix(words[0]+" "+words[1], " ."))
		}
	}
	for _, name := range names {
		pkg, test, _ := strings.Cut(name, " ")
		files, err := filepath.Glob(filepath.Join(top, pkg, "*_test.go"))
		must(t, err)
		if !slices.ContainsFunc(files, func(file string) bool {
			source, err := os.ReadFile(file)
			must(t, err)
			return test == "" || strings.Contains(string(source), "\nfunc "+test+"(")
		}) {
			t.Errorf("%s does not exist", name)
		}
	}
}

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
			s := scheduler{cores: 2, sampleLoad: func() float64 { return min(1, loadOfOne*float64(count(0))) }}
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
		s := scheduler{cores: 2, sampleLoad: func() float64 { return 0 }}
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
			s := scheduler{cores: 2, sampleLoad: func() float64 { return 0 }}
			s.run(jobs, func(job) { time.Sleep(time.Hour) })
			if took := time.Since(begun).Truncate(time.Hour); took != rounds*time.Hour {
				t.Errorf("%d rounds of an hour have taken %v", rounds, took)
			}
		})
	}
}

func TestFewJobsWithBurstsRunAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		s := scheduler{cores: 2, sampleLoad: func() float64 { return 0 }}
		s.run(slices.Repeat([]job{{pkg: hasBursts[0]}}, 2*mostWithBursts), func(job) { time.Sleep(time.Hour) })
		if took := time.Since(begun).Truncate(time.Hour); took != 2*time.Hour {
			t.Errorf("two rounds of an hour have taken %v", took)
		}
	})
}

func TestOnlyUnexpectedSkipsAreListed(t *testing.T) {
	const log = `=== RUN   TestLong
    a_test.go:1: takes long; ASHLAR_TIER=release runs it
--- SKIP: TestLong (0.00s)
=== RUN   TestPrograms
=== RUN   TestPrograms/mc
=== PAUSE TestPrograms/mc
=== RUN   TestPrograms/aws
=== CONT  TestPrograms/mc
    a_test.go:2: mc is not installed
=== NAME  TestPrograms/aws
    a_test.go:3: done
--- PASS: TestPrograms (0.00s)
    --- SKIP: TestPrograms/mc (0.00s)
    --- PASS: TestPrograms/aws (0.00s)
`
	if got := findSkips(log); !slices.Equal(got, []string{"TestPrograms/mc: a_test.go:2: mc is not installed"}) {
		t.Errorf("the skips are %q", got)
	}
}

func TestOnlyTheHarmlessRacePasses(t *testing.T) {
	report := func(reader, writer string) string {
		return "WARNING: DATA RACE\nRead at 0x01 by goroutine 1:\n  read()\n      " + reader + " +0xc9\n\n" +
			"Previous write at 0x01 by goroutine 2:\n  write()\n      " + writer + " +0x4c4\n"
	}
	harmless, other := report(harmlessRace[1], harmlessRace[0]), report("machine.go:1", harmlessRace[0])
	for text, passes := range map[string]bool{harmless: true, harmless + other: false, "WARNING: DATA RACE\nRead at": false} {
		dir := t.TempDir()
		must(t, os.Mkdir(filepath.Join(dir, "logs"), 0o750))
		must(t, os.WriteFile(filepath.Join(dir, "logs", "data-race.1"), []byte(text), 0o600))
		if err := checkRaces(dir); (err == nil) != passes {
			t.Errorf("%q gives %v", text, err)
		}
	}
}

func TestBudgetsJudgeSharesOfARun(t *testing.T) {
	record := func(seconds ...float64) string {
		dir := t.TempDir()
		for i, all := range seconds {
			for _, test := range []string{"TestOne", "TestTwo"} {
				must(t, appendCost(dir, cost{step: "tests", pkg: fmt.Sprint("p", i), test: test, user: all / 4, system: all / 4}))
			}
		}
		return dir
	}
	var budgets strings.Builder
	must(t, printBudgets(&budgets, record(1000, 50, 40, 30, 20)))
	file := filepath.Join(t.TempDir(), "budgets")
	must(t, os.WriteFile(file, []byte(budgets.String()), 0o600))
	withRace := record(1000, 50, 40, 30, 20)
	must(t, appendCost(withRace, cost{step: "race", pkg: "p0", user: 5000}))
	must(t, printReport(io.Discard, withRace, file))
	for name, c := range map[string]struct {
		seconds           []float64
		isReported, fails bool
	}{
		"a slow machine":                {seconds: []float64{5000, 250, 200, 150, 100, 40}},
		"too few packages":              {seconds: []float64{5000, 50, 40}},
		"the largest has grown":         {seconds: []float64{1600, 50, 40, 30, 20}, isReported: true},
		"far above, on a quick machine": {seconds: []float64{250, 50, 10, 7.5, 5}, isReported: true, fails: true},
		"a new package":                 {seconds: []float64{1000, 50, 40, 30, 20, 100}, isReported: true, fails: true},
	} {
		var report strings.Builder
		err := printReport(&report, record(c.seconds...), file)
		if strings.Contains(report.String(), "OVER BUDGET") != c.isReported || (err != nil) != c.fails {
			t.Errorf("%s: %v\n%s", name, err, &report)
		}
	}
}

func TestEveryTestAndSeedRunsAndAFailureIsNamed(t *testing.T) {
	tier.Need(t, tier.CI)
	const source = `package same

import ("os"; "testing")

func TestPasses(t *testing.T) {}

func TestSeed(t *testing.T) {
	if os.Getenv("SEED") == "7" && testing.Short() {
		t.Fail()
	}
}`
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod":                     "module example.com/m\n",
		"same/a_test.go":             strings.ReplaceAll(source, "TestPasses", "TestOther"),
		"integration/same/a_test.go": source,
		seedsFile:                    "integration/same TestSeed SEED=7 -test.short\n",
	} {
		must(t, os.MkdirAll(filepath.Dir(name), 0o750))
		must(t, os.WriteFile(name, []byte(text), 0o600))
	}
	var printed strings.Builder
	err := runTests(&printed, ".", []string{"./same", "./integration/same"})
	if !strings.Contains(fmt.Sprint(err), "1 of 4 jobs have failed:\nintegration/same TestSeed SEED=7") {
		t.Errorf("%v\n%s", err, &printed)
	}
	for log, test := range map[string]string{"same": "TestOther", "integration-same-TestPasses": "TestPasses"} {
		if text, err := os.ReadFile("logs/" + log + ".log"); !strings.Contains(string(text), "--- PASS: "+test) {
			t.Errorf("%s has not run: %v\n%s", test, err, text)
		}
	}
}
