package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

const (
	// costliestShown is how many packages a report lists.
	costliestShown = 15
	// leastBudget is the budget of a package that has no line, in seconds of CPU time.
	leastBudget = 10
	// leastCompared is how many packages with a budget must have run to tell a slow machine from a slow package.
	leastCompared = 5
	// A package is reported at reportedFactor times its budget, and fails the run at failingFactor.
	reportedFactor, failingFactor = 1.5, 3
	// leastFailingExcess, in seconds, spares a small package whose tests compile a program that is not in the cache yet.
	leastFailingExcess = 60
)

func printReport(w io.Writer, dir, budgetsFile string) error {
	costs, err := readCosts(dir)
	if err != nil {
		return err
	}
	budgets, err := readBudgets(budgetsFile)
	if err != nil {
		return err
	}
	for _, c := range costs[:min(len(costs), costliestShown)] {
		fmt.Fprintln(w, c)
	}
	slowness, isKnown := estimateSlowness(costs, budgets)
	if !isKnown {
		fmt.Fprintln(w, "too few packages have run to compare them with their budgets")
		return nil
	}
	fmt.Fprintf(w, "the median package has taken %.2f times its budget, so all budgets are scaled by that\n", slowness)
	var failed []string
	for _, c := range costs {
		if !hasBudgets(budgets, c.step) {
			continue
		}
		spent, budget := c.cpu()/slowness, cmp.Or(budgets[c.key()], leastBudget)
		factor := spent / budget
		if factor >= reportedFactor {
			fmt.Fprintf(w, "OVER BUDGET, %.1f times: %s\n", factor, c)
		}
		if factor >= failingFactor && spent-budget >= leastFailingExcess {
			failed = append(failed, c.key())
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("far over budget: %s; make the tests cheaper, or raise the budget in %s", strings.Join(failed, ", "), budgetsFile)
	}
	return nil
}

// hasBudgets is false for a step such as the race detector's in .ci/run, which has other packages for each change.
func hasBudgets(budgets map[string]float64, step string) bool {
	for key := range budgets {
		if strings.HasPrefix(key, step+" ") {
			return true
		}
	}
	return false
}

// estimateSlowness compares this machine with the one of the budgets. It takes the median, so that a package that has
// grown does not raise its own budget.
func estimateSlowness(costs []cost, budgets map[string]float64) (slowness float64, isKnown bool) {
	var ratios []float64
	for _, c := range costs {
		if budget := budgets[c.key()]; budget > 0 {
			ratios = append(ratios, c.cpu()/budget)
		}
	}
	if len(ratios) < leastCompared {
		return 0, false
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2], true
}

func readBudgets(file string) (map[string]float64, error) {
	lines, err := readLines(file)
	if err != nil {
		return nil, err
	}
	budgets := map[string]float64{}
	for _, line := range lines {
		var c cost
		if _, err := fmt.Sscan(line, &c.step, &c.pkg, &c.user); err != nil {
			return nil, fmt.Errorf("%s: the line %q must have a step, a package and seconds: %w", file, line, err)
		}
		budgets[c.key()] = c.cpu()
	}
	return budgets, nil
}

func printBudgets(w io.Writer, dir string) error {
	costs, err := readCosts(dir)
	if err != nil {
		return err
	}
	slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(a.key(), b.key()) })
	fmt.Fprintf(w, "# Step, package, and seconds of CPU time. A package without a line has %d.\n", leastBudget)
	for _, c := range costs {
		if c.cpu() > leastBudget {
			fmt.Fprintf(w, "%-10s %-45s %4.0f\n", c.step, c.pkg, c.cpu())
		}
	}
	return nil
}
