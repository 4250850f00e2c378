package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// Campaign describes many runs. It ends after Runs runs, or starts no further run after
// Time; 0 means no limit.
type Campaign struct {
	// Config applies to every run. Dir gets a folder for each run, and Seed is the seed
	// of the first one.
	Config
	// Named are the names of the faults to use, one after the other. If it is empty, all
	// faults are used.
	Named []string
	// Beds are the possible setups of clusters. Each fault uses the first one that allows
	// it.
	Beds []Bed
	Runs int
	Time time.Duration
	// From is the number of the first run. The number decides the faults.
	From int
	// AtOnce is how many runs run at a time; 0 means 1.
	AtOnce int
	// Through: continue after a failed run.
	Through bool
}

// Run runs the campaign. For a failed run it keeps the folder, and the error contains the
// seed, the cause and the command to repeat it. No further run starts after a failure,
// unless Through is set. Folders of successful runs are deleted.
func (c Campaign) Run(ctx context.Context) (*Table, error) {
	u := &runningCampaign{Campaign: c, begun: time.Now()}
	var err error
	if u.plan, err = c.listFaults(ctx); err != nil {
		return &u.table, err
	}
	c.Log("%d faults", len(u.plan.singles))
	var working sync.WaitGroup
	for range max(1, c.AtOnce) {
		working.Go(func() {
			for u.doNextRun(ctx) {
			}
		})
	}
	working.Wait()
	return &u.table, errors.Join(u.failed...)
}

// runningCampaign is the state of a campaign that runs.
type runningCampaign struct {
	Campaign
	plan  *plan
	begun time.Time

	mu     sync.Mutex
	drawn  int
	table  Table
	failed []error
}

// nextRun returns the number of the next run, unless the campaign is over.
func (u *runningCampaign) nextRun() (i int, more bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.failed) > 0 && !u.Through || u.Runs > 0 && u.drawn >= u.Runs || u.Time > 0 && time.Since(u.begun) >= u.Time {
		return 0, false
	}
	u.drawn++
	return u.drawn - 1, true
}

// doNextRun does one more run; it returns false if there is none.
func (u *runningCampaign) doNextRun(ctx context.Context) bool {
	i, more := u.nextRun()
	if !more || ctx.Err() != nil {
		return false
	}
	cfg, err := u.config(i)
	if err != nil {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.failed = append(u.failed, err)
		return false
	}
	begun := time.Now()
	result, err := Run(ctx, cfg)
	if result == nil {
		result = &Result{Seed: cfg.Seed, Fault: cfg.Fault}
	}
	result.Seconds = time.Since(begun).Seconds()
	if err != nil {
		result.Failure = err.Error()
		cfg.Log("  failed: %v", err)
	} else {
		cfg.Log("  clean: %d operations, %d ambiguous, %d searches",
			result.Verdict.Operations, result.Verdict.Ambiguous, result.Verdict.Keys+result.Verdict.Prefixes)
	}
	u.saveResult(cfg, result, err)
	return true
}

// config returns the configuration of run i.
func (u *runningCampaign) config(i int) (cfg Config, err error) {
	cfg = u.Config
	cfg.Seed += uint64(i)
	chosen := u.plan.chooseRun(u.From+i, cfg.Seed)
	if n := len(u.Named); n > 0 {
		if chosen, err = u.plan.findBed(u.Named[i%n]); err != nil {
			return cfg, err
		}
	}
	cfg.Bed, cfg.Fault = chosen.bed, chosen.fault
	cfg.Dir = filepath.Join(u.Dir, fmt.Sprintf("run-%d", cfg.Seed))
	cfg.Log = func(format string, args ...any) { u.Log("%d: "+format, append([]any{cfg.Seed}, args...)...) }
	return cfg, nil
}

// saveResult stores the result of a run. It writes the files after each run, because a
// campaign of hours may be interrupted.
func (u *runningCampaign) saveResult(cfg Config, result *Result, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.table.Add(result)
	if err != nil {
		err = fmt.Errorf("seed %d, %s: %w\nkept in %s; again with:\n  %s", cfg.Seed, cfg.Fault, err, cfg.Dir, repeatCommand(cfg))
		err = errors.Join(err, os.WriteFile(filepath.Join(cfg.Dir, "failure.txt"), []byte(err.Error()+"\n"), 0o600))
	} else {
		err = os.RemoveAll(cfg.Dir)
	}
	if err = errors.Join(err, result.appendTo(u.Dir), u.table.Save(u.Dir)); err != nil {
		u.failed = append(u.failed, err)
	}
}

// repeatCommand returns the command that repeats a run.
func repeatCommand(cfg Config) string {
	return fmt.Sprintf("ASHLAR_TIER=full go test -tags scenarios -count=1 -v ./integration/torture -run TestTorture -torture.runs 1 -torture.bed %s -torture.seed %d -torture.fault '%s' -torture.load %v -torture.codes=%t -torture.folders=%s -torture.upgrade=%t",
		cfg.Bed.Name, cfg.Seed, cfg.Fault, cfg.Load, cfg.Codes, cfg.Bed.Folders, cfg.Previous != "")
}
