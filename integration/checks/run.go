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

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

const (
	// jobTimeout is long, because a job at the lowest priority may have to wait for all others.
	jobTimeout = 2 * time.Hour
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
		skips    []string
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
		if _, cause, lacks := strings.Cut(string(output), machines.MissingNotice); lacks {
			cause, _, _ = strings.Cut(cause, "\n")
			err = errors.Join(err, fmt.Errorf("scenarios cannot run:%s", cause))
		}
		verdict := "ok"
		if err != nil {
			verdict = "FAIL"
			failures = append(failures, fmt.Errorf("%s: %w; see %s", name, err, log))
			fmt.Fprintf(w, "%s\n", output[max(0, len(output)-mostPrinted):])
		}
		for _, skip := range findSkips(string(output)) {
			skips = append(skips, j.pkg+" "+skip)
		}
		fmt.Fprintf(w, "%-4s %3d/%d %s\n", verdict, ended, len(jobs), spent)
	})
	for _, skip := range skips {
		fmt.Fprintln(w, "skipped:", skip)
	}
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

// findSkips returns the skipped tests of a log with their reasons, except for those of a higher tier.
func findSkips(log string) (skips []string) {
	current, lastWords := "", map[string]string{}
	for line := range strings.Lines(log) {
		words := strings.Fields(line)
		switch {
		case len(words) == 3 && words[0] == "===":
			current = words[2]
		case len(words) == 4 && words[0] == "---":
			if reason := lastWords[words[2]]; words[1] == "SKIP:" && !strings.Contains(reason, tier.Variable) {
				skips = append(skips, words[2]+": "+reason)
			}
		default:
			lastWords[current] = strings.TrimSpace(line)
		}
	}
	return skips
}
