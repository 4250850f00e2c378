package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/integration/coverage"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

const (
	// jobTimeout is long, because a job at the lowest priority may have to wait for all others.
	jobTimeout = 2 * time.Hour
	// mostPrinted is how many bytes from the end of a failed job's log are kept and printed.
	mostPrinted = 4 << 10
	// longestLogName leaves room for a hash and an extension.
	longestLogName = 120
	// testsFailedCode is the exit code of a test binary that has run to its end. Only then is Go's log complete.
	testsFailedCode = 1
)

// The scripts in .ci set these variables.
const (
	clientsVariable  = "ASHLAR_S3_CLIENTS"
	releasesVariable = "ASHLAR_TEST_RELEASES"
	toolGCVariable   = "TOOL_GOGC"
)

var (
	errKilled = errors.New("it was killed")
	// killedCodes are -1 for a signal, and what a shell or package machines makes of SIGHUP, SIGINT, SIGKILL and SIGTERM.
	killedCodes   = []int{-1, 128 + 1, 128 + 2, 128 + 9, 128 + 15}
	notInFileName = regexp.MustCompile(`[^\w.=]+`)
)

// isOurVariable is true for the variables that a job gets only from its line or from the runner.
func isOurVariable(name string) bool {
	return strings.HasPrefix(name, "ASHLAR_") && name != clientsVariable && name != releasesVariable
}

// execution is one run of a job.
type execution struct {
	job
	// binary has the tests, and command is the path of ashlar if they run it.
	binary, command string
	// log is the file for what the job prints, and scratch a folder for what else it writes.
	log, scratch string
	// seed replaces the word SEED in flags, and changes what the tests draw. It is empty outside the search.
	seed string
	// hits is the file that records coverage, or empty.
	hits string
}

func (j job) logName() string {
	name := notInFileName.ReplaceAllString(j.String(), "-")
	return name[:min(len(name), longestLogName)] + "-" + hashOf(j.String())[:4] + ".log"
}

func (e execution) testLog() string { return filepath.Join(e.scratch, "test-log") }

func (e execution) listArguments() []string {
	var args []string
	if e.isIn(hasNoTimeouts) {
		args = []string{"nice", "-n", "19"}
	}
	if e.pkg == makeTarget {
		args = append(args, "make", e.test)
	} else {
		args = append(args, e.binary, "-test.v", "-test.paniconexit0", "-test.timeout="+jobTimeout.String(), "-test.testlogfile="+e.testLog())
	}
	if e.pkg != makeTarget && e.test != allTests {
		args = append(args, "-test.run="+e.runPattern())
	}
	for _, word := range e.words {
		if isFlag(word) || (e.pkg == makeTarget && isVariable(word)) {
			args = append(args, os.ExpandEnv(strings.ReplaceAll(word, "=SEED", "="+e.seed)))
		}
	}
	return args
}

func (e execution) listVariables(inherited []string) []string {
	env := slices.DeleteFunc(inherited, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return isOurVariable(name)
	})
	// A file from rapid would change the job's inputs, and its seed repeats the failure too.
	env = append(env, tier.Variable+"="+e.tier(), "ASHLAR_SEED=fixed"+e.seed, "RAPID_NOFAILFILE=true")
	if e.hits != "" {
		env = append(env, coverage.Variable+"="+e.hits)
	}
	if e.pkg == makeTarget {
		if e.isIn(hasNoTimeouts) {
			env = append(env, "GOGC="+os.Getenv(toolGCVariable))
		}
		return env
	}
	env = append(env, "ASHLAR_TEST_BINARY="+e.command)
	if e.has(racedServers) {
		// Tests kill their servers, so no exit code tells of a race.
		env = append(env, fmt.Sprintf("GORACE=%s log_path='%s'", os.Getenv("GORACE"), filepath.Join(e.scratch, raceReports)))
	}
	for _, word := range e.words {
		if isVariable(word) {
			env = append(env, word)
		}
	}
	return env
}

// run returns the result without its inputs' values, and their keys. A job that was killed has no result.
func (e execution) run(ctx context.Context, t *tree) (*result, []string, error) {
	out, err := os.Create(e.log)
	if err != nil {
		return nil, nil, err
	}
	args := e.listArguments()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	if e.pkg != makeTarget {
		cmd.Dir = e.pkg
	}
	cmd.Stdout, cmd.Stderr, cmd.Env = out, out, e.listVariables(cmd.Environ())
	endWithRunner(cmd)
	begun := time.Now()
	failure := cmd.Run()
	if err := out.Close(); err != nil {
		return nil, nil, err
	}
	state := cmd.ProcessState
	if ctx.Err() != nil || (state != nil && slices.Contains(killedCodes, state.ExitCode())) {
		return nil, nil, errKilled
	} else if state == nil {
		return nil, nil, failure
	}
	printed, err := os.ReadFile(e.log)
	if err != nil {
		return nil, nil, err
	}
	// The cause lies in the machine, where no input would show its mend.
	if _, cause, lacks := strings.Cut(string(printed), machines.MissingNotice); lacks && e.runsScenarios() {
		cause, _, _ = strings.Cut(cause, "\n")
		return nil, nil, fmt.Errorf("scenarios cannot run:%s", cause)
	}
	r := &result{
		Job: e.job.String(), Ended: time.Now(), Skips: findSkips(string(printed)),
		CPU: (state.UserTime() + state.SystemTime()).Seconds(), Elapsed: time.Since(begun).Seconds(),
	}
	// A job that has not begun its tests has written no log.
	testLog, _ := os.ReadFile(e.testLog())
	keys := t.listInputs(e.job, string(testLog))
	if failure != nil && (state.ExitCode() != testsFailedCode || len(testLog) == 0) {
		keys = append(keys, folderInput+" .", allProgramsInput)
	}
	if failure = errors.Join(failure, e.checkOutput(string(printed))); failure != nil {
		r.Failure, r.Output = failure.Error(), string(printed[max(0, len(printed)-mostPrinted):])
	}
	return r, keys, nil
}

// checkOutput finds the failures that leave the exit code at 0.
func (e execution) checkOutput(printed string) error {
	if e.pkg != makeTarget && e.test != allTests {
		begunAtItsLevel := regexp.MustCompile(`(?m)^=== RUN   ` + strings.Repeat(`\S+/`, strings.Count(e.test, "/")))
		if !begunAtItsLevel.MatchString(printed) {
			return errors.New("no test of that name has begun")
		}
	}
	if !e.has(racedServers) {
		return nil
	}
	if !strings.Contains(printed, "\n--- PASS: "+e.test+" ") {
		return errors.New("the test has not passed")
	}
	return checkRaces(e.scratch)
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
