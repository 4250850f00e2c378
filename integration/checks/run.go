package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/integration/coverage"
)

// jobsPerBatch is about how many jobs of the search are built together.
const jobsPerBatch = 60

var (
	errUnfinished = errors.New("the same command continues with them")
	errChanged    = errors.New("an input has changed while it ran")
)

// runner runs the jobs that have no result, and stores what they give.
type runner struct {
	out io.Writer
	// cache has the stores, and logs a file for each job that has run.
	cache, logs string
	// only chooses jobs, unless it is nil.
	only *regexp.Regexp
	// end is the time after which no job begins, unless it is zero.
	end        time.Time
	sampleLoad func() float64

	// round is nil outside the search.
	round *round
	// overlay is nil unless coverage is measured.
	overlay *coverage.Overlay
	// failures has those of this run by their jobs. They count even if the tree has changed since, as a fuzz target changes it.
	failures map[string]*result
}

// outcome is a job with its result for the present tree, which is nil if it has none.
type outcome struct {
	job
	*result
}

func (r *runner) store() store {
	switch {
	case r.round != nil:
		return searchStore(r.cache)
	case r.overlay != nil:
		return store(filepath.Join(r.cache, "coverage"))
	}
	return store(filepath.Join(r.cache, "results"))
}

func (r *runner) newFingerprinter(t *tree) *fingerprinter {
	f := &fingerprinter{tree: t}
	if r.round != nil {
		f.round = r.round.Seed
	}
	return f
}

func (r *runner) runGate(ctx context.Context, lists []string) error {
	outcomes, err := r.runLists(ctx, lists...)
	if err != nil {
		return err
	}
	if err := judgeBudgets(r.out, outcomes); err != nil {
		fmt.Fprintln(r.out, r.judge(outcomes))
		return err
	}
	return r.judge(outcomes)
}

// runLists returns the outcomes for the tree as it is at the end. It goes on after a failure, so that one run shows all that
// is wrong.
func (r *runner) runLists(ctx context.Context, lists ...string) ([]outcome, error) {
	t, jobs, err := r.readJobs(lists...)
	if err != nil {
		return nil, err
	}
	f := r.newFingerprinter(t)
	waiting, err := r.listWaiting(f, jobs)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(r.out, "%d of %d jobs have a result already\n", len(jobs)-len(waiting), len(jobs))
	r.failures = map[string]*result{}
	if len(waiting) == 0 {
		return r.findOutcomes(f, jobs)
	}
	for _, batch := range r.divide(waiting) {
		if !r.mayBegin(ctx) {
			break
		}
		if err := r.runJobs(ctx, f, batch); err != nil && ctx.Err() == nil {
			return nil, err
		}
	}
	if t, jobs, err = r.readJobs(lists...); err != nil {
		return nil, err
	}
	return r.findOutcomes(r.newFingerprinter(t), jobs)
}

// divide returns the jobs whose programs are built together. To build all of the search would take longer than a short run.
func (r *runner) divide(jobs []job) (batches [][]job) {
	if r.round == nil {
		return [][]job{jobs}
	}
	batches = make([][]job, 1+len(jobs)/jobsPerBatch)
	// Each batch gets some jobs of each kind, so that the large ones have others beside them.
	for i, j := range jobs {
		batches[i%len(batches)] = append(batches[i%len(batches)], j)
	}
	return batches
}

func (r *runner) mayBegin(ctx context.Context) bool {
	return ctx.Err() == nil && (r.end.IsZero() || time.Now().Before(r.end))
}

func (r *runner) readJobs(lists ...string) (*tree, []job, error) {
	t, err := readTree()
	if err != nil {
		return nil, nil, err
	}
	jobs, err := listJobs(t, lists...)
	if err != nil || r.only == nil {
		return t, jobs, err
	}
	jobs = slices.DeleteFunc(jobs, func(j job) bool { return !r.only.MatchString(j.String()) })
	if len(jobs) == 0 {
		return nil, nil, fmt.Errorf("no job matches %s", r.only)
	}
	return t, jobs, nil
}

func (r *runner) findOutcomes(f *fingerprinter, jobs []job) (outcomes []outcome, err error) {
	for _, j := range jobs {
		present, _, err := r.store().find(j, f)
		if err != nil {
			return nil, err
		}
		outcomes = append(outcomes, outcome{j, cmp.Or(r.failures[j.String()], present)})
	}
	return outcomes, nil
}

// listWaiting returns the jobs without a result, and first those that failed when they last ran.
func (r *runner) listWaiting(f *fingerprinter, jobs []job) ([]job, error) {
	var failedBefore, others []job
	for _, j := range jobs {
		present, newest, err := r.store().find(j, f)
		switch {
		case err != nil:
			return nil, err
		case present != nil:
		case newest != nil && newest.hasFailed():
			failedBefore = append(failedBefore, j)
		default:
			others = append(others, j)
		}
	}
	return append(failedBefore, others...), nil
}

func (r *runner) runJobs(ctx context.Context, f *fingerprinter, jobs []job) error {
	if err := os.MkdirAll(r.logs, 0o755); err != nil {
		return err
	}
	dir, err := makeOpenFolder("", "ashlar-checks")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	built := &programs{dir: dir}
	if r.overlay != nil {
		built.flags = []string{r.overlay.Flag}
	}
	if err := built.build(ctx, r.out, f.tree, jobs); err != nil {
		return err
	}
	if err := f.checkCodeUntouched(); err != nil {
		return err
	}
	var (
		mu       sync.Mutex
		ended    int
		problems error
	)
	s := scheduler{cores: runtime.NumCPU(), sampleLoad: r.sampleLoad, mayBegin: func() bool { return r.mayBegin(ctx) }}
	s.run(jobs, func(j job) {
		given, err := r.runJob(ctx, f, built, j)
		mu.Lock()
		defer mu.Unlock()
		ended++
		switch {
		case errors.Is(err, errKilled), errors.Is(err, errChanged):
			fmt.Fprintf(r.out, "%-4s %3d/%d %s: %v\n", "none", ended, len(jobs), j, err)
		case err != nil:
			problems = errors.Join(problems, fmt.Errorf("%s: %w", j, err))
		case given.hasFailed():
			r.failures[j.String()] = given
			fmt.Fprintf(r.out, "%-4s %3d/%d %s\n", "FAIL", ended, len(jobs), describeCost(given))
		default:
			fmt.Fprintf(r.out, "%-4s %3d/%d %s\n", "ok", ended, len(jobs), describeCost(given))
		}
	})
	return problems
}

// makeOpenFolder makes a temporary folder that everybody may enter, because some tests run the command as another user.
func makeOpenFolder(parent, pattern string) (string, error) {
	dir, err := os.MkdirTemp(parent, pattern)
	if err != nil {
		return "", err
	}
	return dir, os.Chmod(dir, 0o755)
}

// runJob stores the job's result. f has the tree from which the programs were built.
func (r *runner) runJob(ctx context.Context, f *fingerprinter, built *programs, j job) (*result, error) {
	scratch, err := makeOpenFolder(built.dir, "job")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	e := execution{
		job: j, binary: built.tests[j.testVariant()][j.pkg], command: built.commands[j.commandVariant()],
		log: filepath.Join(r.logs, j.logName()), scratch: scratch,
	}
	if r.round != nil {
		e.seed = r.round.seedOf(j)
	}
	if r.overlay != nil {
		e.hits = r.hitsOf(j)
		if e.command, err = coverage.Prepare(e.hits, e.command, scratch); err != nil {
			return nil, err
		}
	}
	given, keys, err := e.run(ctx, f.tree)
	if err != nil {
		return nil, err
	}
	given.Inputs = f.take(r.adjustInputs(j, given, keys))
	if given.hasFailed() {
		return given, r.store().add(given)
	}
	now, err := f.reread()
	if err != nil {
		return nil, err
	}
	if changed := r.newFingerprinter(now).findChange(given.Inputs); changed != "" {
		return nil, fmt.Errorf("%w: %s", errChanged, changed)
	}
	return given, r.store().add(given)
}

func (r *runner) adjustInputs(j job, given *result, keys []string) []string {
	switch {
	case j.has(ignoresProduct) && !given.hasFailed():
		return withoutProduct(keys)
	case r.overlay != nil:
		// Any change of the product gives its statements other numbers.
		return append(keys, codeInput)
	case r.round == nil:
		return keys
	case given.hasFailed():
		// The nightly machine installs its programs anew, and their dates must not retry a failure.
		keys = slices.DeleteFunc(keys, func(key string) bool { return strings.HasPrefix(key, programInput+" ") })
		return append(keys, roundInput, fileInput+" .ci/tools")
	}
	// A round takes longer than the product stays the same.
	return []string{roundInput}
}

func describeCost(r *result) string {
	return fmt.Sprintf("%5.0f s CPU %5.0f s elapsed  %s", r.CPU, r.Elapsed, r.Job)
}

// judge prints the skipped tests and the failures. It returns nil only if every job has passed.
func (r *runner) judge(outcomes []outcome) error {
	var failures []error
	passed, waiting := 0, 0
	for _, o := range outcomes {
		switch {
		case o.result == nil:
			waiting++
		case o.hasFailed():
			fmt.Fprintf(r.out, "\n=== FAIL %s\n%s\n", o.job, cmp.Or(o.Output, o.Failure))
			failures = append(failures, fmt.Errorf("%s: %s; see %s", o.job, o.Failure, filepath.Join(r.logs, o.logName())))
		default:
			passed++
			for _, skip := range o.Skips {
				if o.runsScenarios() && !o.has(withRace) {
					fmt.Fprintln(r.out, "skipped:", o.pkg, skip)
				}
			}
		}
	}
	fmt.Fprintf(r.out, "jobs: %d passed, %d failed\n", passed, len(failures))
	if len(failures) > 0 {
		return fmt.Errorf("%d of %d jobs have failed, and %d have not run. A failed job runs again when one of its inputs has changed:\n%w",
			len(failures), len(outcomes), waiting, errors.Join(failures...))
	}
	if waiting > 0 {
		return fmt.Errorf("%d of %d jobs have not run; %w", waiting, len(outcomes), errUnfinished)
	}
	return nil
}
