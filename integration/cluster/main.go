package cluster

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

// built is the environment variable with the path of a prebuilt binary. Main passes it to the process that runs the
// tests.
const built = "ASHLAR_TEST_BINARY"

// ScenarioTimeout bounds one scenario.
const ScenarioTimeout = 15 * time.Minute

// PlainMain builds the command, runs the tests with the binary's path and returns the exit code. Use it in TestMain:
//
//	func TestMain(m *testing.M) { os.Exit(cluster.PlainMain(func(b string) int { binary = b; return m.Run() })) }
func PlainMain(run func(binary string) int) int {
	letChildrenGetSignals()
	dir, err := os.MkdirTemp("", "ashlar-integration")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := replaceConfigFolder(filepath.Join(dir, "config")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	binary, err := Build(dir, false)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return run(binary)
}

// letChildrenGetSignals keeps child processes from ignoring the signals that nohup or a shell's & made this process
// ignore. A child inherits an ignored signal, but not a signal handler.
func letChildrenGetSignals() {
	for _, s := range []os.Signal{syscall.SIGHUP, os.Interrupt} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
}

// Main is PlainMain in an environment where networks can be created.
func Main(run func(binary string) int) int {
	if tier.Includes(tier.Full) && os.Getenv(builtReleases) == "" {
		downloadReleasedModules()
	}
	return PlainMain(func(binary string) int {
		if err := os.Setenv(built, binary); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return machines.Main(func() int { return run(binary) })
	})
}

// LongMain is Main for a package whose tests all need the full tier. It builds nothing in the quick one.
func LongMain(run func(binary string) int) int {
	if !tier.Includes(tier.Full) {
		return run("")
	}
	return Main(run)
}

// StartTest starts a cluster in a new folder for one test, with a context that ends before the test takes too long.
func StartTest(t *testing.T, cfg Config) (*Cluster, context.Context) {
	t.Helper()
	SkipRaced(t)
	ctx, cancel := context.WithTimeout(t.Context(), ScenarioTimeout)
	t.Cleanup(cancel)
	cfg.Dir = t.TempDir()
	c, err := Start(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	c.StopAfter(t)
	return c, ctx
}

// StopAfter stops the cluster when the test ends. If the test has failed, it first prints the ends of all logs, because
// their folder goes with the test.
func (c *Cluster) StopAfter(t testing.TB) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.logTails())
		}
		c.Stop()
	})
}

// SkipRaced skips a scenario with real processes under the race detector. The servers are built without the detector,
// so the scenario would take twice the time and find nothing new. .ci/full runs some scenarios on
// servers that are built with it.
func SkipRaced(t *testing.T) {
	t.Helper()
	if tier.Raced {
		t.Skip("the race detector does not see processes of their own")
	}
}
