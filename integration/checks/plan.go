package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const seedsFile = ".ci/failed-seeds"

// These lists name packages, or single tests as "PACKAGE TEST".
var (
	// measuresTime has the tests that judge durations or CPU time, or saturate the machine. Each runs alone.
	measuresTime = []string{
		"integration/partial TestLoadIsNoFault",
		"integration/partial TestLoadOnSlowHardDisks",
		"integration/harddisk TestLoneRequests",
		"integration/harddisk TestScrubLeavesTheDiskToReads",
		"integration/server TestFloodIsFoundAndLimited",
	}
	// hasManyClusters has the tests that run several clusters themselves. They begin first, and one after the other
	// while there are other jobs.
	hasManyClusters = []string{"integration/kubernetes", "integration/partial", "integration/costs", "integration/dist"}
	// takesLong has the tests that begin next, so that none of them is left to run alone at the end.
	takesLong = []string{"integration/faults", "integration/product", "integration/exports", "integration/sites"}
	// hasBursts has the tests that wait at first, and later need much of the CPU. Only mostWithBursts run at once.
	hasBursts = []string{"integration/product", "integration/miniomove"}
	// sharesSetUp has the packages in integration that get one process for all tests, as those outside it do.
	sharesSetUp = []string{"integration/dist", "integration/kubernetes", "integration/rules"}
)

// job is one process of a test binary.
type job struct {
	pkg, binary string
	// test is empty if the process runs all tests of the package.
	test string
	// seed has the flags and variables that repeat a failure.
	seed []string
}

func (j job) name() string { return strings.TrimSpace(j.pkg + " " + j.test) }

func (j job) matches(entry string) bool { return entry == j.pkg || entry == j.name() }

func (j job) runsAlone() bool { return slices.ContainsFunc(measuresTime, j.matches) }

func (j job) isLarge() bool { return slices.ContainsFunc(hasManyClusters, j.matches) }

func (j job) hasBursts() bool { return slices.ContainsFunc(hasBursts, j.matches) }

func (j job) rank() int {
	order := slices.Concat(measuresTime, hasManyClusters, takesLong, []string{j.pkg})
	return slices.IndexFunc(order, j.matches)
}

// planJobs links the tests of the packages into dir, and returns their jobs in the order in which they start.
func planJobs(dir string, packages []string) ([]job, error) {
	wholes, err := linkTests(dir, packages)
	if err != nil {
		return nil, err
	}
	seeds, err := readSeeds(seedsFile)
	if err != nil {
		return nil, err
	}
	var jobs []job
	for _, whole := range wholes {
		for _, j := range seeds {
			if j.pkg == whole.pkg {
				j.binary = whole.binary
				jobs = append(jobs, j)
			}
		}
		top, _, _ := strings.Cut(whole.pkg, "/")
		if top != "integration" || slices.Contains(sharesSetUp, whole.pkg) {
			jobs = append(jobs, whole)
			continue
		}
		singles, err := splitJob(whole)
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, singles...)
	}
	slices.SortStableFunc(jobs, func(a, b job) int { return cmp.Compare(a.rank(), b.rank()) })
	return jobs, nil
}

func readSeeds(file string) (jobs []job, err error) {
	lines, err := readLines(file)
	if err != nil {
		return nil, err
	}
	for _, line := range lines {
		words := strings.Fields(line)
		if len(words) < 3 {
			return nil, fmt.Errorf("%s: the line %q must have a package, a test and a seed", file, line)
		}
		jobs = append(jobs, job{pkg: words[0], test: strings.TrimPrefix(words[1], "."), seed: words[2:]})
	}
	return jobs, nil
}

// linkTests returns a job for each package. `go test -c` names a binary after the last element of its package's path,
// so packages that share that name go to different folders.
func linkTests(dir string, packages []string) (jobs []job, err error) {
	namesakes, byFolder := map[string]int{}, map[string][]string{}
	for _, pkg := range packages {
		name := path.Base(pkg)
		folder := filepath.Join(dir, strconv.Itoa(namesakes[name]))
		namesakes[name]++
		byFolder[folder] = append(byFolder[folder], pkg)
		jobs = append(jobs, job{pkg: path.Clean(pkg), binary: filepath.Join(folder, name+".test")})
	}
	for folder, some := range byFolder {
		link := exec.Command("go", append([]string{"test", "-c", "-ldflags=-s -w", "-o", folder + "/"}, some...)...)
		link.Env = append(link.Environ(), "GOGC="+os.Getenv("TOOL_GOGC"))
		if out, err := link.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("the tests do not compile: %w\n%s", err, out)
		}
	}
	return jobs, nil
}

// splitJob returns a job for each test, example and fuzz target of a package.
func splitJob(whole job) (jobs []job, err error) {
	list := exec.Command(whole.binary, "-test.list=^(Test|Example|Fuzz)")
	list.Dir, list.Stderr = whole.pkg, os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("cannot list the tests of %s: %w", whole.pkg, err)
	}
	for test := range strings.FieldsSeq(string(out)) {
		jobs = append(jobs, job{pkg: whole.pkg, binary: whole.binary, test: test})
	}
	if len(jobs) == 0 {
		return nil, fmt.Errorf("%s has listed no tests", whole.pkg)
	}
	return jobs, nil
}
