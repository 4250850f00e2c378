package partial

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// requestTimeout is when a client gives a request up.
	requestTimeout = 10 * time.Second
	// doctorEvery is the time between two runs of doctor, at one machine after the other.
	doctorEvery = 3 * time.Second
	// doctorTimeout ends a doctor that hangs. Such a run says neither that all is well, nor that there is an outage.
	doctorTimeout = time.Minute
)

// RequestKind is a kind of S3 request. A client counts as unserved if all its requests of one kind fail.
type RequestKind struct {
	Method    string
	HasBlocks bool
}

// Classify returns the kind of a request for an object of this size.
func Classify(method string, size int) RequestKind {
	return RequestKind{method, size > protocol.MaxInlineSize}
}

// Doctor is a machine at which a Checker runs `ashlar doctor`.
type Doctor struct {
	Machine string
	// Gateway is the endpoint of the client with which it is compared.
	Gateway string
	// IsRemote means that the client is on another machine, so that this one need not know when it is unserved.
	IsRemote bool
	// Command returns an `ashlar` command, or nil if none can run now. Only Checker.Poll calls it.
	Command func(args ...string) *exec.Cmd
}

// Checker compares what `ashlar doctor` says with what clients experience. It is safe for concurrent use.
type Checker struct {
	running sync.WaitGroup

	mu       sync.Mutex
	doctors  []*doctorState
	requests map[string]timeline
	// lacksCopies is true while a disk or a machine is away. lacked is when that was last so.
	lacksCopies bool
	lacked      time.Time
}

type doctorState struct {
	Doctor
	// process is nil between two runs.
	process *exec.Cmd
	next    time.Time
	runs    []doctorRun
}

// NewChecker returns a checker without doctors. The caller must call Close.
func NewChecker() *Checker { return &Checker{requests: map[string]timeline{}} }

// Add makes Poll run one more doctor.
func (c *Checker) Add(d Doctor) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doctors = append(c.doctors, &doctorState{Doctor: d})
}

// Record notes a request to a gateway that has just ended.
func (c *Checker) Record(gateway string, kind RequestKind, began time.Time, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests[gateway] = c.requests[gateway].insert(request{kind, outcome{began, time.Now(), err}})
}

// SuspectCopies says that blocks may lack copies from now on, so that an outage may be reported. TrustCopies ends that.
func (c *Checker) SuspectCopies() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lacksCopies = true
}

// TrustCopies says that every block has its copies.
func (c *Checker) TrustCopies() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lacksCopies {
		c.lacksCopies, c.lacked = false, time.Now()
	}
}

// Poll starts the doctors that are due, and does not wait for them. Call it about once a second.
func (c *Checker) Poll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.doctors {
		hasClient := len(c.requests[d.Gateway]) > 0
		if !hasClient || d.process != nil || time.Now().Before(d.next) {
			continue
		}
		if cmd := d.Command("doctor", "-o", "json"); cmd != nil {
			c.startDoctor(d, cmd)
		}
	}
}

// KeepPolling calls Poll until ctx ends.
func (c *Checker) KeepPolling(ctx context.Context) {
	for sleep.For(ctx, time.Second) {
		c.Poll()
	}
}

func (c *Checker) startDoctor(d *doctorState, cmd *exec.Cmd) {
	var out bytes.Buffer
	// A child of doctor that has touched a hung disk keeps the pipe open.
	cmd.Stdout, cmd.WaitDelay = &out, time.Second
	run := doctorRun{began: time.Now()}
	if cmd.Start() != nil {
		return // CheckCoverage notices a doctor that never starts.
	}
	d.process = cmd
	c.running.Go(func() {
		defer time.AfterFunc(doctorTimeout, func() { _ = cmd.Process.Kill() }).Stop()
		_ = cmd.Wait()
		run.ended, run.exitCode = time.Now(), cmd.ProcessState.ExitCode()
		run.problems = parseProblems(out.Bytes())

		c.mu.Lock()
		defer c.mu.Unlock()
		run.hasCopies = !c.lacksCopies && run.began.Sub(c.lacked) > servedTime
		d.runs = append(d.runs, run)
		d.process, d.next = nil, run.began.Add(doctorEvery*time.Duration(len(c.doctors)))
	})
}

func parseProblems(output []byte) []problem {
	var report struct{ Findings []problem }
	_ = json.Unmarshal(output, &report) // Without a cluster, doctor prints only an error.
	return slices.DeleteFunc(report.Findings, func(p problem) bool { return !p.Wrong })
}

// CheckCoverage returns an error while a client is unserved, and the doctor beside it has not yet been tested on that.
func (c *Checker) CheckCoverage() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.doctors {
		outages := c.requests[d.Gateway].findOutages()
		oldest := slices.IndexFunc(outages, outage.isOngoing)
		if d.IsRemote || oldest < 0 {
			continue
		}
		if o := outages[oldest]; !slices.ContainsFunc(d.runs, o.decides) {
			return fmt.Errorf("doctor at %s has not run after %v without service: %w", d.Machine, unservedTime, o.err)
		}
	}
	return nil
}

// CheckWell returns an error until each doctor has exited with 0 since start. One that never does would prove nothing.
func (c *Checker) CheckWell(start time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	isWell := func(run doctorRun) bool { return run.began.After(start) && run.exitCode == 0 }
	for _, d := range c.doctors {
		if !slices.ContainsFunc(d.runs, isWell) {
			return fmt.Errorf("doctor at %s has last run %v", d.Machine, d.runs[max(0, len(d.runs)-1):])
		}
	}
	return nil
}

// Violations returns the first run of each doctor that has contradicted its client. It returns no run twice.
func (c *Checker) Violations() (all error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.doctors {
		requests := c.requests[d.Gateway]
		var outages []outage
		if !d.IsRemote {
			outages = requests.findOutages()
		}
		var found []error
		d.runs = slices.DeleteFunc(d.runs, func(run doctorRun) bool {
			err := errors.Join(run.checkGoodNews(outages), run.checkBadNews(requests))
			if err != nil {
				found = append(found, err)
			}
			return err != nil
		})
		if len(found) > 0 {
			all = errors.Join(all, fmt.Errorf("doctor at %s was wrong %d times, first: %w", d.Machine, len(found), found[0]))
		}
	}
	return all
}

// CheckQuiet returns an error unless doctor has run since start, and has always exited with 0.
func (c *Checker) CheckQuiet(start time.Time) (all error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	runs := 0
	for _, d := range c.doctors {
		for _, run := range d.runs {
			if run.began.Before(start) {
				continue
			}
			runs++
			if run.exitCode != 0 {
				all = errors.Join(all, fmt.Errorf("doctor at %s, %v", d.Machine, run))
			}
		}
	}
	if runs == 0 {
		return errors.New("doctor has not run")
	}
	return all
}

// ListProblems returns the sorted codes of all that doctor has found wrong since start.
func (c *Checker) ListProblems(start time.Time) (codes []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.doctors {
		for _, run := range d.runs {
			for _, p := range run.problems {
				if run.began.After(start) {
					codes = append(codes, p.Code)
				}
			}
		}
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// Close ends the doctors that still run. Poll must not be called any more.
func (c *Checker) Close() {
	c.mu.Lock()
	for _, d := range c.doctors {
		if d.process != nil {
			_ = d.process.Process.Kill()
		}
	}
	c.mu.Unlock()
	c.running.Wait()
}
