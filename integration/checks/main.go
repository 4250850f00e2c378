// Command checks does the work of the scripts in .ci that is too much for a shell. Run it in the top folder.
//
//	checks releases DIR           builds the released commands that tests run, if DIR lacks them
//	checks test DIR PACKAGE...    runs the tests of the packages, and writes their logs and times to DIR
//	checks races DIR              fails if the race detector has written a report to DIR's logs
//	checks report DIR BUDGETS     prints the costliest packages in DIR's times, and compares all with their budgets
//	checks budgets DIR            prints DIR's times as new budgets
//
// A scenario waits for its servers most of the time, and needs a core or two in between. So no fixed -parallel of
// `go test` fits: a low one leaves the CPU idle, and a high one makes timeouts expire. `checks test` gives each scenario
// a process, and starts the next one when the CPU has idle time. That also measures what each scenario costs.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/integration/cluster"
)

var errUsage = errors.New("wrong arguments; see `go doc ./integration/checks`")

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "checks:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errUsage
	}
	dir, err := filepath.Abs(args[1])
	if err != nil {
		return err
	}
	switch verb, rest := args[0], args[2:]; {
	case verb == "releases":
		return buildReleases(dir)
	case verb == "test" && len(rest) > 0:
		return runTests(os.Stdout, dir, rest)
	case verb == "report" && len(rest) == 1:
		return printReport(os.Stdout, dir, rest[0])
	case verb == "races":
		return checkRaces(dir)
	case verb == "budgets":
		return printBudgets(os.Stdout, dir)
	}
	return errUsage
}

func buildReleases(dir string) error {
	for _, release := range cluster.RunReleases {
		if _, err := os.Stat(filepath.Join(dir, release)); err == nil {
			continue
		}
		fmt.Printf("building the release %s into %s\n", release, dir)
		if _, err := cluster.CompileReleased(context.Background(), release, dir); err != nil {
			return err
		}
	}
	return nil
}

// readLines leaves out comments and empty lines.
func readLines(file string) (lines []string, err error) {
	text, err := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return lines, err
}
