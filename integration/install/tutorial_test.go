//go:build scenarios

package install_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestTutorial installs the command and runs the commands of
// docs/start/first-store.md.
func TestTutorial(t *testing.T) {
	tier.Need(t, tier.Full)
	base := cluster.ReserveBasePort(t)
	h := newHome(t, base)
	user := openTerminal(t, h, h.clone)
	user.run(`trap 'kill $(jobs -p) 2>/dev/null' EXIT`)
	install(t, user)
	runStep(t, user, step{command: "cd '" + t.TempDir() + "'"})
	page := readPage(t, "docs/start/first-store.md", base)
	for _, heading := range regexp.MustCompile(`(?m)^## (\d.+)$`).FindAllStringSubmatch(page, -1) {
		for _, s := range pageSteps(t, page, heading[1]) {
			pollUntilPrinted(t, user, s)
		}
	}
}

// passing matches lines that may appear between those of the page: the shell reports a
// killed server, or a command reports that it waits for a leader.
var passing = regexp.MustCompile(`^bash: line \d+: +\d+ (Killed|Terminated) |^ashlar: waiting for the metaservers`)

// pollUntilPrinted runs a step's command and expects the output that the page shows. It
// repeats a command that only looks at the server until the output is right.
func pollUntilPrinted(t *testing.T, x *terminal, s step) {
	t.Helper()
	health := strings.HasPrefix(s.command, "ashlar status") || strings.HasPrefix(s.command, "grep ")
	fails := slices.ContainsFunc(s.output, func(line string) bool { return strings.HasPrefix(line, "ashlar: ") })
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		printed, status := x.run(s.command)
		printed = slices.DeleteFunc(printed, passing.MatchString)
		line := firstDifference(s.output, printed)
		if line == "" && fails == (status != 0) {
			return
		}
		if !health || time.Now().After(deadline) {
			t.Fatalf("the tutorial is out of date. After %q it has the line:\n%s\nand this is what came, with exit code %d:\n%s",
				s.command, line, status, strings.Join(printed, "\n"))
		}
	}
}
