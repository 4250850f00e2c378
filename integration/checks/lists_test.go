package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

const top = "../.."

func readLists(t *testing.T, pattern string) (lines []*line) {
	files, err := filepath.Glob(filepath.Join(top, ".ci/jobs", pattern))
	must(t, err)
	for _, file := range files {
		some, err := readList(file)
		must(t, err)
		lines = append(lines, some...)
	}
	if len(lines) == 0 {
		t.Fatalf("no list matches %s", pattern)
	}
	return lines
}

func TestTheGateStaysWithinItsBudget(t *testing.T) {
	sum := 0.0
	for _, l := range slices.Concat(readLists(t, "change"), readLists(t, "gate")) {
		if l.budget <= 0 {
			t.Errorf("%s has no budget", l.job)
		}
		sum += l.budget
	}
	if sum > gateBudget {
		t.Errorf("the budgets add up to %.0f seconds, and may be %d; leave a job to the search", sum, gateBudget)
	}
}

// A job of the search may not run for days, so its name is checked with each change.
func TestListsNameTestsThatExist(t *testing.T) {
	names := slices.Concat(measuresTime, hasManyClusters, takesLong, hasBursts, sharesSetUp, hasNoTimeouts, isShortTarget)
	for _, l := range readLists(t, "*") {
		if test, _, _ := strings.Cut(l.test, "/"); test == allTests || test == eachTest {
			names = append(names, l.pkg)
		} else {
			names = append(names, l.pkg+" "+test)
		}
	}
	for _, name := range names {
		pkg, tests, _ := strings.Cut(name, " ")
		for test := range strings.SplitSeq(tests, "|") {
			pattern, declaration := filepath.Join(top, pkg, "*_test.go"), `\nfunc `+test
			switch {
			case pkg == otherPackages:
				continue
			case pkg == makeTarget:
				pattern, declaration = filepath.Join(top, "Makefile"), `\n`+test+":"
			case test != "":
				declaration += `\(`
			}
			files, err := filepath.Glob(pattern)
			must(t, err)
			if !slices.ContainsFunc(files, func(file string) bool {
				source, err := os.ReadFile(file)
				must(t, err)
				return regexp.MustCompile(declaration).Match(source)
			}) {
				t.Errorf("%s %s does not exist", pkg, test)
			}
		}
	}
}

func TestTheSearchHasEveryTestOfTheFullTier(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Chdir(top)
	repository, err := readTree()
	must(t, err)
	jobs, err := listJobs(repository, ".ci/jobs/search")
	must(t, err)
	runs := map[string]bool{}
	for _, j := range jobs {
		if !slices.ContainsFunc(j.words, func(word string) bool { return !isFlag(word) }) {
			runs[j.pkg+" "+j.test] = true
		}
	}
	for _, pkg := range repository.listTested() {
		tests, err := repository.listTests(pkg)
		must(t, err)
		for _, test := range tests {
			if !runs[pkg+" "+test] && !runs[pkg+" "+allTests] {
				t.Errorf("the search lacks %s %s", pkg, test)
			}
		}
	}
}
