package main

import (
	"slices"
	"strings"
)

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
	// hasNoTimeouts has what reads source, or is one goroutine. It runs at the lowest priority, while other tests wait.
	hasNoTimeouts = []string{
		"make lint", "make api", "integration/rules", "metaserver/state", "metaserver/state/placement", "metaserver/schedule",
		"integration/sim", "integration/sim/forks", "integration/sim/locks", "integration/sim/past", "integration/sim/repair",
	}
	// isShortTarget has the targets of make that may run beside other jobs. The rest run tests of their own.
	isShortTarget = []string{"make demo", "make fuzz"}
)

func (j job) matches(entry string) bool {
	test, _, _ := strings.Cut(j.test, "/")
	return entry == j.pkg || entry == j.pkg+" "+test
}

func (j job) isIn(list []string) bool { return slices.ContainsFunc(list, j.matches) }

// runsScenarios is false in the low tiers, which skip what the lists above describe.
func (j job) runsScenarios() bool { return j.tier() == "full" || j.tier() == "release" }

func (j job) runsAlone() bool {
	if j.pkg == makeTarget {
		return !j.isIn(hasNoTimeouts) && !j.isIn(isShortTarget)
	}
	return j.isIn(measuresTime)
}

func (j job) isLarge() bool {
	return j.runsScenarios() && j.isIn(hasManyClusters) && !j.isPartOfLarge()
}

// isPartOfLarge is true for a job that names one scenario of a test with many clusters.
func (j job) isPartOfLarge() bool { return j.isIn(hasManyClusters) && strings.Contains(j.test, "/") }

// hasBursts also counts what the race detector slows down.
func (j job) hasBursts() bool {
	return j.has(withRace) || j.has(racedServers) || (j.runsScenarios() && j.isIn(hasBursts))
}

func (j job) rank() int {
	order := slices.Concat(measuresTime, hasManyClusters, takesLong, []string{j.pkg})
	if j.has(withRace) {
		return len(order)
	}
	return slices.IndexFunc(order, j.matches)
}
