//go:build scenarios

package exports_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// modelRun is what a listed run must restore.
type modelRun struct {
	number, day int
	buckets     map[string]bucketState
	hasProblems bool
	// skipsRestore means that the run was restored already, or is not in the sample.
	skipsRestore bool
}

// listedRun is a run in the output of `ashlar export runs`.
type listedRun struct {
	Number, Problems int
	Buckets, Earlier []string
	Unfinished       bool
	Expired, Keys    bool
}

// namedProblem is a line of `ashlar import` or `ashlar export verify`.
type namedProblem struct {
	Bucket, Name, Problem string
	VersionID             string `json:"version_id"`
	Warning               bool
}

func (p namedProblem) names(v version) bool { return p.Name == v.name && p.VersionID == v.id }

func (y *year) lastRun() *modelRun {
	if len(y.runs) == 0 {
		return &modelRun{}
	}
	return y.runs[len(y.runs)-1]
}

// countExpired returns the number of runs whose successor is at least keep days old.
func (y *year) countExpired(keep int) (n int) {
	for n+1 < len(y.runs) && y.day-y.runs[n+1].day >= keep {
		n++
	}
	return n
}

// export makes a run that must be complete.
func (y *year) export(flags string, meanwhile ...func(*os.Process)) {
	y.Helper()
	out := y.tryExport(flags, meanwhile...)
	y.requireCode(out, 0, exitPartial)
}

// tryExport makes a run that may fail.
func (y *year) tryExport(flags string, meanwhile ...func(*os.Process)) outcome {
	out := y.ashlar(y.source, "export "+y.target+" "+flags, meanwhile...)
	y.judgeExport(out, flags)
	return out
}

// judgeExport checks the outcome of a run, and updates the model.
func (y *year) judgeExport(out outcome, flags string) {
	y.hasFailed = out.code != 0 && out.code != exitPartial
	added := y.compareRuns(keepDays)
	if y.hasFailed {
		y.counts[fmt.Sprintf("runs with exit code %d", out.code)]++
		return
	}
	_, chosen, _ := strings.Cut(flags, "--bucket ")
	y.requireComplete(added, chosen)
	y.requireExplained(out)
	y.requireExpiry(keepDays)
	if strings.Contains(out.stdout, `"incremental":true`) {
		y.counts["incremental runs"]++
	}
	if chosen == "" && !strings.Contains(flags, "--verify 0") {
		y.verifyingRuns++
	}
	if y.verifyingRuns >= runsToVerifyAll || strings.Contains(flags, "--verify 100") {
		clear(y.damagedFiles)
		for bucket, state := range y.live {
			for _, v := range state.versions {
				delete(y.damagedVersions, v.key(bucket))
			}
		}
	}
}

func (y *year) requireComplete(run listedRun, chosen string) {
	want := []string{chosen}
	if chosen == "" {
		want = slices.Sorted(maps.Keys(y.live))
	}
	copied := slices.DeleteFunc(slices.Clone(run.Buckets), func(b string) bool { return slices.Contains(run.Earlier, b) })
	if run.Unfinished || run.Problems > 0 || !slices.Equal(copied, want) || chosen == "" && len(run.Earlier) > 0 {
		y.Fatalf("the export must add a complete run of %v, and has added %+v", want, run)
	}
}

// requireExplained accepts only the problems that the test has caused.
func (y *year) requireExplained(out outcome) {
	type notice struct {
		Problem bool
		Text    string
	}
	for _, n := range decodeAll[notice](y, out) {
		isLoss := len(y.damagedVersions) > 0 && strings.Contains(n.Text, "the cluster cannot replace")
		if n.Problem && !isLoss && !strings.Contains(n.Text, "--keep 1d is shorter") {
			y.Fatalf("nothing explains the problem: %s", n.Text)
		}
	}
}

func (y *year) requireExpiry(keep int) {
	if y.countExpired(keep+y.uncountedDays) > 0 {
		y.Fatalf("run %d is still listed on day %d, although the next run is of day %d", y.runs[0].number, y.day, y.runs[1].day)
	}
}

// compareRuns requires that only expired runs have gone, and returns the new run, if any.
func (y *year) compareRuns(keep int) (added listedRun) {
	out := y.ashlar(y.source, "export runs "+y.target)
	y.requireCode(out, 0)
	listed := decodeAll[struct{ Runs []listedRun }](y, out)[0].Runs
	// The last keys outlast their run while the oldest run has problems.
	listed = slices.DeleteFunc(listed, func(run listedRun) bool { return run.Expired && run.Keys && len(run.Buckets) == 0 })
	if n := len(listed); n > 0 && listed[n-1].Number > y.lastRun().number {
		added = listed[n-1]
		y.addRun(added)
	}
	gone := min(max(0, len(y.runs)-len(listed)), y.countExpired(keep))
	y.runs = y.runs[gone:]
	y.counts["expired runs"] += gone
	if !slices.EqualFunc(y.runs, listed, func(want *modelRun, got listedRun) bool { return want.number == got.Number }) {
		y.Fatalf("a retention of %d days must keep the runs %d to %d, but the export lists %+v", keep, y.runs[0].number, y.lastRun().number, listed)
	}
	return added
}

func (y *year) addRun(listed listedRun) {
	run := &modelRun{number: listed.Number, day: y.day, buckets: map[string]bucketState{}, hasProblems: listed.Problems > 0}
	previous := y.lastRun().buckets
	for _, bucket := range listed.Buckets {
		run.buckets[bucket] = y.live[bucket]
	}
	for _, bucket := range listed.Earlier {
		run.buckets[bucket] = previous[bucket]
	}
	for bucket := range previous {
		if _, exists := y.live[bucket]; exists && !slices.Contains(listed.Buckets, bucket) {
			y.Fatalf("run %d has dropped bucket %s", run.number, bucket)
		}
	}
	y.runs = append(y.runs, run)
	y.counts["runs"]++
}

// restoreExpiring restores each run at the last moment, when all later runs have had their chance to harm it.
func (y *year) restoreExpiring(keep int) {
	for _, run := range y.runs[:y.countExpired(keep)] {
		if !run.skipsRestore {
			y.rehearse(run, false)
			run.skipsRestore = true
		}
	}
}

// rehearse restores a run into the drill cluster. Unless isWhole, it leaves out most of the archive's delete markers.
func (y *year) rehearse(run *modelRun, isWhole bool) {
	part, places := *run, ""
	if !isWhole {
		part.buckets, part.hasProblems = maps.Clone(run.buckets), false
		delete(part.buckets, archive)
		places = strings.Join(slices.Sorted(maps.Keys(part.buckets)), " ")
		state := bucketState{policy: run.buckets[archive].policy}
		for _, v := range run.buckets[archive].versions {
			if slices.Contains(objectNames, v.name) || strings.HasPrefix(v.name, "moved/") {
				state.versions = append(state.versions, v)
				part.buckets[archive] = state
				places += " '" + archive + "/" + v.name + "'"
			}
		}
	}
	for bucket, state := range y.restore(y.drill, &part, places) {
		y.deleteBucket(y.drill, bucket, state)
	}
}

// restore imports a run into an empty cluster, checks the result, and returns it.
func (y *year) restore(into *site, run *modelRun, places string) map[string]bucketState {
	out := y.ashlar(into, fmt.Sprintf("import %s --at %d --ignore-failed %s", y.target, run.number, places))
	missing := map[string][]namedProblem{}
	for _, p := range decodeAll[namedProblem](y, out) {
		if p.Problem == "" || p.Warning {
			continue
		}
		if !y.isDamaged(run, p) {
			y.Fatalf("run %d has lost more than the damage explains: %+v", run.number, p)
		}
		missing[p.Bucket] = append(missing[p.Bucket], p)
		y.counts["named losses"]++
	}
	if len(missing) > 0 || run.hasProblems {
		y.requireCode(out, exitPartial)
	} else {
		y.requireCode(out, 0)
	}
	restored := map[string]bucketState{}
	for bucket, state := range run.buckets {
		restored[bucket] = y.readBucket(into, bucket)
		want, got := describeRest(state, missing[bucket]), describeRest(restored[bucket], missing[bucket])
		if want != got {
			y.Fatalf("run %d restores bucket %s as\n%s\nbut it was\n%s", run.number, bucket, got, want)
		}
	}
	y.counts["restores"]++
	return restored
}

func (y *year) isDamaged(run *modelRun, p namedProblem) bool {
	return slices.ContainsFunc(run.buckets[p.Bucket].versions, func(v version) bool { return p.names(v) && y.damagedVersions[v.key(p.Bucket)] })
}

// describeRest leaves out the missing versions. A delete marker, old or new, may become current in their place.
func describeRest(state bucketState, missing []namedProblem) string {
	lines := []string{state.policy}
	for _, v := range state.versions {
		switch {
		case slices.ContainsFunc(missing, func(p namedProblem) bool { return p.names(v) }):
		case !v.isMarker() || !slices.ContainsFunc(missing, func(p namedProblem) bool { return p.Name == v.name }):
			lines = append(lines, v.line)
		case !strings.HasPrefix(v.id, protocol.HidingIDPrefix):
			lines = append(lines, strings.Replace(v.line, "latest=true", "latest=false", 1))
		}
	}
	return strings.Join(lines, "\n")
}

// verify reads the files of all runs. Only what the test has damaged, and no run could repair, may be reported.
func (y *year) verify() {
	out := y.ashlar(y.drill, "export verify "+y.target)
	code := 0
	if y.lastRun().hasProblems {
		code = exitPartial
	}
	for _, p := range decodeAll[namedProblem](y, out) {
		if p.Problem == "" {
			continue
		}
		code = exitDamaged
		isOneCopy := len(y.damagedFiles) > 0 && strings.Contains(p.Problem, "its other copy is intact")
		if !isOneCopy && !slices.ContainsFunc(y.runs, func(run *modelRun) bool { return y.isDamaged(run, p) }) {
			y.Fatalf("the export has lost more than the damage explains: %+v", p)
		}
	}
	y.requireCode(out, code)
}
