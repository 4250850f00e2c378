//go:build scenarios

package partial

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

var (
	// A cluster that lacks CPU time loses its leader, and then needs even more of it.
	atOnce = flag.Int("partial.at-once", 4, "how many clusters run at a time")
	limit  = flag.Duration("partial.limit", wait.Limit, "how long to wait for service, and for each other state")
	logDir = flag.String("partial.logs", "", "folder for the whole logs of failed scenarios (default: print their ends)")
)

// ashlar is the path of the binary.
var ashlar string

func TestMain(m *testing.M) {
	os.Exit(cluster.LongMain(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

func needSites(t *testing.T) {
	t.Helper()
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	if err := machines.MissingDrives(); err != nil {
		t.Skip(err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func closeSite(t *testing.T, s *Site, showLogs bool) {
	t.Helper()
	const printed = 6 << 10
	if err := s.Checker.Violations(); err != nil {
		t.Error(err)
		showLogs = true
	}
	for _, h := range s.Hosts {
		switch log := h.Logs(); {
		case !showLogs:
		case *logDir == "":
			t.Logf("%s:\n%s", h.Name, log[max(0, len(log)-printed):])
		default:
			_ = os.MkdirAll(*logDir, 0o750)
			if err := os.WriteFile(filepath.Join(*logDir, strings.ReplaceAll(t.Name(), "/", "_")+"_"+h.Name+".log"), []byte(log), 0o600); err != nil {
				t.Error(err)
			}
		}
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// judge returns the note at the end of a scenario's line in a report.
func judge(t *testing.T, isAboveAim bool) string {
	switch {
	case t.Failed():
		return "FAILED"
	case t.Skipped():
		return "skipped"
	case isAboveAim:
		return "above the aim"
	}
	return ""
}
