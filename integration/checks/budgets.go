package main

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
)

const (
	// gateBudget is the most that the budgets of the gate's lists may add up to, in seconds of CPU time.
	gateBudget = 3600
	// costliestShown is how many lines a report lists.
	costliestShown = 10
	// leastBudget is the smallest budget that says something about the speed of a machine or a job.
	leastBudget = 5
	// leastCompared is how many lines with such a budget must have run to tell a slow machine from a slow job.
	leastCompared = 5
	// A line is reported at reportedFactor times its budget, and fails the run at failingFactor.
	reportedFactor, failingFactor = 1.5, 3
	// leastFailingExcess, in seconds, spares a small job whose cost depends on how long it has waited.
	leastFailingExcess = 60
)

// cost is the CPU time of the jobs of one line, in seconds.
type cost struct {
	*line
	cpu float64
	// compiles is true if a job runs the go command, whose cost depends on what Go's cache has.
	compiles bool
}

// sumCosts returns the costs of the lines whose jobs all have a result, the costliest first.
func sumCosts(outcomes []outcome) (costs []cost) {
	sums, isIncomplete := map[*line]cost{}, map[*line]bool{}
	for _, o := range outcomes {
		if o.result == nil {
			isIncomplete[o.from] = true
			continue
		}
		compiles := o.pkg == makeTarget || o.Inputs[codeInput] != ""
		sum := sums[o.from]
		sums[o.from] = cost{o.from, sum.cpu + o.CPU, sum.compiles || (compiles && o.from.pkg != otherPackages)}
	}
	for l, sum := range sums {
		if !isIncomplete[l] {
			costs = append(costs, sum)
		}
	}
	slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(b.cpu, a.cpu) })
	return costs
}

func judgeBudgets(w io.Writer, outcomes []outcome) error {
	costs, total := sumCosts(outcomes), 0.0
	for i, c := range costs {
		total += c.cpu
		if i < costliestShown {
			fmt.Fprintf(w, "%6.0f s CPU  %s\n", c.cpu, c.job)
		}
	}
	fmt.Fprintf(w, "%6.0f s CPU  all results, without the builds\n", total)
	slowness, isKnown := estimateSlowness(costs)
	if !isKnown {
		return nil
	}
	fmt.Fprintf(w, "the median line has taken %.2f times its budget, so all budgets are scaled by that\n", slowness)
	var failed []string
	for _, c := range costs {
		spent := c.cpu / slowness
		if c.budget == 0 || spent < reportedFactor*max(c.budget, leastBudget) {
			continue
		}
		fmt.Fprintf(w, "over budget, %.0f s in place of %.0f: %s\n", spent, c.budget, c.job)
		if !c.compiles && spent >= failingFactor*c.budget && spent-c.budget >= leastFailingExcess {
			failed = append(failed, c.job.String())
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("far over budget: %s; make the tests cheaper, or give them the budget of a job that leaves for the search",
			strings.Join(failed, ", "))
	}
	return nil
}

// estimateSlowness compares this machine with the one of the budgets. It takes the median, so that a job that has grown
// does not raise its own budget.
func estimateSlowness(costs []cost) (slowness float64, isKnown bool) {
	var ratios []float64
	for _, c := range costs {
		if c.budget >= leastBudget {
			ratios = append(ratios, c.cpu/c.budget)
		}
	}
	if len(ratios) < leastCompared {
		return 0, false
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2], true
}

// printBudgets keeps the comments of the list, and the budgets of the lines that have no result.
func (r *runner) printBudgets(list string) error {
	t, jobs, err := r.readJobs(list)
	if err != nil {
		return err
	}
	outcomes, err := r.findOutcomes(r.newFingerprinter(t), jobs)
	if err != nil {
		return err
	}
	costs := sumCosts(outcomes)
	slowness, isKnown := estimateSlowness(costs)
	if !isKnown {
		return fmt.Errorf("too few jobs of %s have a result for the present tree; run them first", list)
	}
	text, err := os.ReadFile(list)
	if err != nil {
		return err
	}
	for written := range strings.Lines(string(text)) {
		if l, _ := parseLine(written); l != nil {
			if i := slices.IndexFunc(costs, func(c cost) bool { return c.job.String() == l.job.String() }); i >= 0 {
				written = fmt.Sprintf("%3.0f %s", math.Ceil(costs[i].cpu/slowness), strings.TrimLeft(written, " 0123456789"))
			}
		}
		fmt.Fprint(r.out, written)
	}
	return nil
}
