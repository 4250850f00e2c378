package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestBudgetsJudgeSharesOfARun(t *testing.T) {
	budgets := []float64{1000, 50, 40, 30, 20, 1}
	for name, c := range map[string]struct {
		seconds           []float64
		inputs            inputs
		isReported, fails bool
	}{
		"a slow machine":                {seconds: []float64{5000, 250, 200, 150, 100, 30}},
		"too few lines":                 {seconds: []float64{5000, 50, 40}},
		"the largest has grown":         {seconds: []float64{1600, 50, 40, 30, 20}, isReported: true},
		"far above, on a quick machine": {seconds: []float64{250, 50, 10, 7.5, 5}, isReported: true, fails: true},
		"a small one has grown":         {seconds: []float64{1000, 50, 40, 30, 20, 100}, isReported: true, fails: true},
		"it has compiled":               {seconds: []float64{1000, 50, 40, 30, 20, 100}, inputs: inputs{codeInput: "a"}, isReported: true},
	} {
		var outcomes []outcome
		for i, seconds := range c.seconds {
			l, err := parseLine(fmt.Sprintf("%v p%d *", budgets[i], i))
			must(t, err)
			half := outcome{l.job, &result{CPU: seconds / 2, Inputs: c.inputs}}
			outcomes = append(outcomes, half, half)
		}
		var report strings.Builder
		err := judgeBudgets(&report, outcomes)
		if strings.Contains(report.String(), "over budget") != c.isReported || (err != nil) != c.fails {
			t.Errorf("%s: %v\n%s", name, err, &report)
		}
	}
}
