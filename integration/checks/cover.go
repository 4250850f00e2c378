package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/integration/coverage"
)

// mostProposed is how many jobs are proposed for the gate.
const mostProposed = 200

func (r *runner) hitsOf(j job) string { return filepath.Join(r.store().folderOf(j.String()), "hits") }

// cover measures the jobs of both lists that run the product as it is, and compares what they cover.
func (r *runner) cover(ctx context.Context, gateList, fullList string) error {
	t, gate, err := r.readJobs(gateList)
	if err != nil {
		return err
	}
	// The same path lets a run that continues use Go's cache.
	dir := filepath.Join(r.cache, "overlay")
	defer func() { _ = os.RemoveAll(dir) }()
	if r.overlay, err = coverage.WriteOverlay(dir, t.listImported(commandPackage)); err != nil {
		return err
	}
	outcomes, err := r.runLists(ctx, gateList, fullList)
	if err != nil {
		return err
	}
	var inGate, others []coverage.Run
	for _, o := range outcomes {
		if o.result == nil {
			return r.judge(outcomes)
		}
		run, err := coverage.ReadRun(r.hitsOf(o.job), o.job.String(), o.CPU)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(gate, func(j job) bool { return j.String() == run.Name }) {
			inGate = append(inGate, run)
		} else {
			others = append(others, run)
		}
	}
	covered, all := r.overlay.Count(inGate), r.overlay.Count(slices.Concat(inGate, others))
	fmt.Fprintf(r.out, "the gate covers %d statements, %.1f %% of the %d that all jobs cover\n", covered, 100*float64(covered)/float64(all), all)
	for _, gain := range r.overlay.Propose(inGate, others, mostProposed) {
		covered += gain.Statements
		fmt.Fprintf(r.out, "%.2f %% with %4d more for %3.0f s CPU  %s\n", 100*float64(covered)/float64(all), gain.Statements, gain.CPU, gain.Name)
	}
	return r.judge(outcomes)
}
