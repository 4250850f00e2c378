package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"
)

const (
	jobTimeout = time.Hour
	// mostPrinted is how many bytes from the end of a failed job's log are printed.
	mostPrinted = 4 << 10
)

// runTests goes on after a failure, so that one run shows all that is wrong.
func runTests(w io.Writer, dir string, packages []string) error {
	if err := os.MkdirAll(filepath.Join(dir, "logs"), 0o755); err != nil {
		return err
	}
	binaries, err := os.MkdirTemp("", "ashlar-tests")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(binaries) }()
	fmt.Fprintf(w, "linking the tests of %d packages\n", len(packages))
	jobs, err := planJobs(binaries, packages)
	if err != nil {
		return err
	}
	var (
		mu       sync.Mutex
		ended    int
		failures []error
	)
	s := scheduler{cores: runtime.NumCPU(), sampleLoad: new(cpuMeter).sampleLoad}
	s.run(jobs, func(j job) {
		name := strings.Join(append([]string{j.name()}, j.seed...), " ")
		log := filepath.Join(dir, "logs", strings.NewReplacer("/", "-", " ", "-").Replace(name)+".log")
		spent, err := runJob(j, log)
		mu.Lock()
		defer mu.Unlock()
		ended++
		err = errors.Join(err, appendCost(dir, spent))
		output, _ := os.ReadFile(log)
		verdict := "ok"
		switch {
		case err != nil:
			verdict = "FAIL"
			failures = append(failures, fmt.Errorf("%s: %w; see %s", name, err, log))
			fmt.Fprintf(w, "%s\n", output[max(0, len(output)-mostPrinted):])
		case strings.Contains(string(output), "\n--- SKIP: "+j.test+" ("):
			verdict = "skip"
		}
		fmt.Fprintf(w, "%-4s %3d/%d %s\n", verdict, ended, len(jobs), spent)
	})
	if len(failures) > 0 {
		return fmt.Errorf("%d of %d jobs have failed:\n%w", len(failures), len(jobs), errors.Join(failures...))
	}
	return nil
}

func runJob(j job, log string) (cost, error) {
	spent := cost{step: cmp.Or(os.Getenv("CHECKS_STEP"), "tests"), pkg: j.pkg, test: j.test}
	out, err := os.Create(log)
	if err != nil {
		return spent, err
	}
	cmd := exec.Command(j.binary, "-test.v", "-test.paniconexit0", "-test.timeout="+jobTimeout.String())
	if j.test != "" {
		cmd.Args = append(cmd.Args, "-test.run=^"+j.test+"$")
	}
	cmd.Dir, cmd.Stdout, cmd.Stderr = j.pkg, out, out
	for _, word := range j.seed {
		if strings.HasPrefix(word, "-") {
			cmd.Args = append(cmd.Args, word)
		} else {
			cmd.Env = append(cmd.Environ(), word)
		}
	}
	begun := time.Now()
	err = cmd.Run()
	spent.elapsed = time.Since(begun).Seconds()
	if state := cmd.ProcessState; state != nil {
		spent.user, spent.system = state.UserTime().Seconds(), state.SystemTime().Seconds()
	}
	return spent, errors.Join(err, out.Close())
}
