package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// These stand in a line in place of a package or a test.
const (
	// makeTarget makes the second word a target of the Makefile.
	makeTarget = "make"
	// otherPackages stands for each package that has no line with the same words in its list. They share its budget.
	otherPackages = "others"
	allTests      = "."
	// eachTest stands for one job for each scenario of the package.
	eachTest = "*"
)

// The options of a job. Its other words are flags and variables.
const (
	withRace     = "race"
	racedServers = "raced-servers"
	withMutants  = "mutants"
	// ignoresProduct keeps a result when only the product has changed.
	ignoresProduct = "ignores-product"
)

var (
	// otherTiers are the options that choose another tier than the full one.
	otherTiers = []string{"quick", "ci", "release"}
	options    = append([]string{withRace, racedServers, withMutants, ignoresProduct}, otherTiers...)
)

// job is one process of a test binary, or of make.
type job struct {
	pkg string
	// test is allTests, or a pattern for -run without its anchors.
	test  string
	words []string
	// from is the line that the job comes from.
	from *line
}

// line is a line of a list: `[SECONDS] PACKAGE TEST [WORD...]`.
type line struct {
	job
	// budget is CPU time in seconds, or 0 if the line has none.
	budget float64
}

func (j job) String() string { return strings.Join(append([]string{j.pkg, j.test}, j.words...), " ") }

func (j job) has(option string) bool { return slices.Contains(j.words, option) }

func (j job) tier() string {
	if i := slices.IndexFunc(otherTiers, j.has); i >= 0 {
		return otherTiers[i]
	}
	return "full"
}

// runPattern anchors each level of the test's name.
func (j job) runPattern() string { return "^(" + strings.ReplaceAll(j.test, "/", ")$/^(") + ")$" }

func isFlag(word string) bool { return strings.HasPrefix(word, "-") }

func isVariable(word string) bool { return !isFlag(word) && strings.Contains(word, "=") }

func readList(file string) (lines []*line, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for written := range strings.Lines(string(text)) {
		l, err := parseLine(written)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		if l != nil {
			lines = append(lines, l)
		}
	}
	return lines, nil
}

// parseLine returns nil for a comment or an empty line.
func parseLine(written string) (*line, error) {
	written, _, _ = strings.Cut(written, "#")
	words, l := strings.Fields(written), new(line)
	if len(words) == 0 {
		return nil, nil
	}
	if seconds, err := strconv.ParseFloat(words[0], 64); err == nil {
		l.budget, words = seconds, words[1:]
	}
	if len(words) < 2 {
		return nil, fmt.Errorf("the line %q must have a package and a test", strings.TrimSpace(written))
	}
	l.job = job{pkg: strings.TrimPrefix(words[0], "./"), test: words[1], words: words[2:], from: l}
	for _, word := range l.words {
		if !isFlag(word) && !isVariable(word) && !slices.Contains(options, word) {
			return nil, fmt.Errorf("%q in the line %q must be a flag, a variable, or one of %v", word, l.job, options)
		}
	}
	return l, nil
}

// listJobs returns the jobs of the lists in the order in which they start. A job that is listed twice runs once.
func listJobs(t *tree, files ...string) (jobs []job, err error) {
	isListed := map[string]bool{}
	for _, file := range files {
		lines, err := readList(file)
		if err != nil {
			return nil, err
		}
		for _, l := range lines {
			some, err := expandLine(t, l, lines)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
			for _, j := range some {
				if !isListed[j.String()] {
					isListed[j.String()] = true
					jobs = append(jobs, j)
				}
			}
		}
	}
	slices.SortStableFunc(jobs, func(a, b job) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(b.ownBudget(), a.ownBudget()))
	})
	return jobs, nil
}

// ownBudget is 0 for a job that shares its budget.
func (j job) ownBudget() float64 {
	if j.from.pkg == otherPackages {
		return 0
	}
	return j.from.budget
}

func expandLine(t *tree, l *line, list []*line) (jobs []job, err error) {
	tested := t.listTested()
	switch {
	case l.pkg == makeTarget:
		return []job{l.job}, nil
	case l.pkg == otherPackages:
		tested = slices.DeleteFunc(tested, func(pkg string) bool {
			return slices.ContainsFunc(list, func(other *line) bool { return other.pkg == pkg && slices.Equal(other.words, l.words) })
		})
	case slices.Contains(tested, l.pkg):
		tested = []string{l.pkg}
	default:
		return nil, fmt.Errorf("the line %q must name a package that has tests", l.job)
	}
	for _, pkg := range tested {
		j, tests := l.job, []string{l.test}
		j.pkg = pkg
		if l.test == eachTest {
			if tests, err = listScenarios(t, j); err != nil {
				return nil, err
			}
		}
		for _, j.test = range tests {
			jobs = append(jobs, j)
		}
	}
	return jobs, nil
}

// listScenarios keeps unit tests together, and the scenarios that share what they set up.
func listScenarios(t *tree, j job) ([]string, error) {
	if !isWithin(j.pkg, "integration") || j.isIn(sharesSetUp) {
		return []string{allTests}, nil
	}
	return t.listTests(j.pkg)
}

func isWithin(path, folder string) bool { return path == folder || strings.HasPrefix(path, folder+"/") }
