package cluster

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
)

// The released commits. The first one has no TLS.
const FirstRelease, LastRelease = "0c14d28", "11bdf3a3"

// BuildReleased builds the command of a released commit, from the history of this repository. It skips the test if
// the history lacks the commit.
func BuildReleased(t *testing.T, ctx context.Context, released string) string {
	t.Helper()
	if out, err := exec.CommandContext(ctx, "git", "rev-parse", "--verify", released+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("the released commit %s is not in the history of this folder: %v: %s", released, err, out)
	}
	const script = `git -C "$(git rev-parse --show-toplevel)" archive "$0" | tar -x -C "$1"
go -C "$1" build -o released ./cmd/ashlar`
	dir := t.TempDir()
	if out, err := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-ec", script, released, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "released")
}
