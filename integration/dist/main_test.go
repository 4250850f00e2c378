//go:build scenarios

package dist_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

const (
	repository = "../.."
	// distVariable passes the output folder of `make dist` to the process that runs the tests.
	distVariable = "ASHLAR_TEST_DIST"
	// version and commit are those that the tests release.
	version = "1.2.3"
	commit  = "0123456789abcdef0123456789abcdef01234567"
	image   = "ashlar:" + version
	// imagePrefix is where the released chart expects the image.
	imagePrefix = "localhost:5000/storage"
	stepTimeout = 5 * time.Minute
)

func TestMain(m *testing.M) { os.Exit(releaseAndRun(m)) }

// releaseAndRun runs `make dist` outside of the namespaces, where it can download nfpm.
func releaseAndRun(m *testing.M) int {
	if !tier.Includes(tier.Full) || tier.Raced || runtime.GOOS != "linux" {
		return m.Run()
	}
	if os.Getenv(distVariable) == "" {
		dir, err := os.MkdirTemp("", "ashlar-dist")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer func() { _ = os.RemoveAll(dir) }()
		out, err := exec.Command("make", "-C", repository, "dist", "TARGETS=linux/"+runtime.GOARCH, "DIST="+dir,
			"VERSION=v"+version, "COMMIT="+commit, "IMAGE_PREFIX="+imagePrefix).CombinedOutput()
		if err == nil {
			err = os.Setenv(distVariable, dir)
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "make dist: %v\n%s", err, out)
			return 1
		}
	}
	return machines.Main(m.Run)
}

// begin skips a test that cannot run.
func begin(t *testing.T) context.Context {
	t.Helper()
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	if err := machines.Missing(); err != nil {
		t.Skip(err)
	}
	t.Parallel()
	return t.Context()
}

// limitStep bounds one command or wait. A limit for a whole test would end one that is only slow, because a busy machine
// stretches each of its many steps.
func limitStep(ctx context.Context, t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	t.Cleanup(cancel)
	return ctx
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// released returns the only file of `make dist` that matches.
func released(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(os.Getenv(distVariable), pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s matches %v (%v)", pattern, found, err)
	}
	return found[0]
}

// findCondaTool returns a program that .ci/tools installs only where micromamba is.
func findCondaTool(t *testing.T, name string) string {
	t.Helper()
	for _, dir := range append(filepath.SplitList(os.Getenv("ASHLAR_S3_CLIENTS")), "") {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path
		}
	}
	t.Skipf("%s is not installed; `.ci/tools full` takes it from conda-forge", name)
	return ""
}

// output runs a command and returns its standard output. An error has all of its output.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%v: %w\n%s%s", cmd.Args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func mustOutput(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := output(cmd)
	check(t, err)
	return out
}
