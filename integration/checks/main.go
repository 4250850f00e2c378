// Command checks runs the jobs of the scripts in .ci, and keeps their results. Run it in the top folder, with
// ASHLAR_CHECKS_CACHE naming the folder for what it keeps. docs/internals/checks.md describes the lists of jobs.
//
//	checks run [FLAG...] LIST...      runs the jobs that have no result for the present tree
//	checks search [FLAG...] LIST...   runs the jobs that have not passed in this round, with fresh seeds
//	checks round                      fails unless the search allows a release
//	checks budgets LIST               prints the list with the costs of its results as budgets
//	checks cover GATE ALL             prints the gate's share of what ALL covers, and the jobs that would add most
//	checks releases DIR [COUNT]       builds the last COUNT released commands that tests run, if DIR lacks them
//
// A result is stored under a hash of its job's inputs. The sources of a test are known from its imports. The pages,
// variables and programs that it uses are known from the log that Go writes for its own cache of tests. A failure is
// stored as a pass is, so no job runs twice with the same inputs.
//
// A scenario waits for its servers most of the time, and needs a core or two in between. So no fixed -parallel of
// `go test` fits: a low one leaves the CPU idle, and a high one makes timeouts expire. Each job gets a process, and the
// next one starts when the CPU has idle time. That also measures what each job costs.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
)

const (
	cacheVariable = "ASHLAR_CHECKS_CACHE"
	// unfinishedCode is the exit code of a run that has no failure, and jobs left.
	unfinishedCode = 3
)

var errUsage = errors.New("wrong arguments; see `go doc ./integration/checks`")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := obey(ctx, os.Args[1:])
	stop()
	if err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, "checks:", err)
	if errors.Is(err, errUnfinished) {
		os.Exit(unfinishedCode)
	}
	os.Exit(1)
}

func obey(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return errUsage
	}
	verb, flags := args[0], flag.NewFlagSet(args[0], flag.ContinueOnError)
	r := &runner{out: os.Stdout, cache: os.Getenv(cacheVariable), sampleLoad: new(cpuMeter).sampleLoad}
	flags.StringVar(&r.logs, "logs", "bin/checks/logs", "the `folder` for the logs of the jobs")
	flags.Func("minutes", "begin no job after this `number` of minutes", func(text string) error {
		minutes, err := strconv.ParseUint(text, 10, 16)
		r.end = time.Now().Add(time.Duration(minutes) * time.Minute)
		return err
	})
	flags.Func("only", "run only the jobs whose line matches this regular `expression`", func(text string) (err error) {
		r.only, err = regexp.Compile(text)
		return err
	})
	if err := flags.Parse(args[1:]); err != nil {
		return err
	}
	if r.cache == "" {
		return fmt.Errorf("%s must name a folder; the scripts in .ci set it", cacheVariable)
	}
	switch args = flags.Args(); {
	case verb == "run" && len(args) > 0:
		return r.runGate(ctx, args)
	case verb == "search" && len(args) > 0:
		return r.search(ctx, args)
	case verb == "round" && len(args) == 0:
		return checkRound(r.cache)
	case verb == "budgets" && len(args) == 1:
		return r.printBudgets(args[0])
	case verb == "cover" && len(args) == 2:
		return r.cover(ctx, args[0], args[1])
	case verb == "releases" && len(args) == 1:
		return buildReleases(ctx, args[0], len(cluster.RunReleases))
	case verb == "releases" && len(args) == 2:
		count, err := strconv.Atoi(args[1])
		if err != nil {
			return err
		}
		return buildReleases(ctx, args[0], count)
	}
	return errUsage
}

func buildReleases(ctx context.Context, dir string, count int) error {
	for _, release := range cluster.RunReleases[max(0, len(cluster.RunReleases)-count):] {
		if _, err := os.Stat(filepath.Join(dir, release)); err == nil {
			continue
		}
		fmt.Printf("building the release %s into %s\n", release, dir)
		if _, err := cluster.CompileReleased(ctx, release, dir); err != nil {
			return err
		}
	}
	return nil
}
