package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// Old releases that write the data of tests. None of their servers runs beside today's.
const (
	// FirstRelease, 0.1, has no TLS, and its backups have format 1.
	FirstRelease = "0c14d28"
	// SecondRelease, 0.2, has no erasure coding, and keeps the S3 settings of buckets outside the log.
	SecondRelease = "11bdf3a3"
	// FourthRelease, 0.4, is the last that stores a role which trusts everybody.
	FourthRelease = "cf7ade5e"
	// FifthRelease, 0.5, has no checksums in its log, and only flat exports.
	FifthRelease = "a44fbc3a"
	// SeventhRelease, 0.7, serves no client until a move from MinIO has ended, and drops the leading slash of a name.
	SeventhRelease = "e68c39f1"
	// EighthRelease, 0.8, gives one name to all machines of a zone, and frees MinIO's files without marking them.
	EighthRelease = "9065105c"
	// NinthRelease, 0.9, is the last whose store needs a migration.
	NinthRelease = "2ccb1170c"
)

// Releases is the one list of released commits, the oldest first. Package integration/released says how to add one.
var Releases = []string{
	FirstRelease, SecondRelease, "206c23f9", FourthRelease, FifthRelease, "514f19ef", SeventhRelease, EighthRelease, NinthRelease,
	"a01e5b34e",
}

// LastRelease is the newest of Releases.
var LastRelease = Releases[len(Releases)-1]

// RunReleases are the releases whose command some test runs. Of the others, tests open only the stored data.
var RunReleases = []string{
	FirstRelease, SecondRelease, FourthRelease, FifthRelease, SeventhRelease, EighthRelease, NinthRelease, LastRelease,
}

// folderDigits is how many digits of its commit name the folder of a release.
const folderDigits = 7

// FolderOfRelease returns the name of a release's folder in integration/testdata/released.
func FolderOfRelease(released string) string { return released[:folderDigits] }

// builtReleases is the environment variable that names a folder of prebuilt binaries, each named after its commit.
const builtReleases = "ASHLAR_TEST_RELEASES"

// BuildReleased builds the command of one of RunReleases, from the history of this repository. It skips the test if
// the history lacks the commit.
func BuildReleased(t *testing.T, ctx context.Context, released string) string {
	t.Helper()
	if dir := os.Getenv(builtReleases); dir != "" {
		if path, err := exec.LookPath(filepath.Join(dir, released)); err == nil {
			return path
		}
	}
	if out, err := exec.CommandContext(ctx, "git", "rev-parse", "--verify", released+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("the released commit %s is not in the history of this folder: %v: %s", released, err, out)
	}
	path, err := CompileReleased(ctx, released, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// downloadReleasedModules gets the libraries of the released commits. It must run before the tests enter their own
// network, which reaches no other. If it fails, BuildReleased says what is missing.
func downloadReleasedModules() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	const script = `dir=$(mktemp -d); trap 'rm -r "$dir"' EXIT
for file in go.mod go.sum; do git show "$0:$file" >"$dir/$file"; done
go -C "$dir" mod download`
	for _, released := range RunReleases {
		_ = exec.CommandContext(ctx, "bash", "-ec", script, released).Run()
	}
}

// CompileReleased builds the command of a released commit into dir, and returns its path. The file gets its name last,
// so that an interrupted build leaves none.
func CompileReleased(ctx context.Context, released, dir string) (string, error) {
	const script = `mkdir -p "$1"
source=$(mktemp -d "$1/source.XXXXXX")
trap 'rm -rf "$source"' EXIT
git -C "$(git rev-parse --show-toplevel)" archive "$0" | tar -x -C "$source"
CGO_ENABLED=0 go -C "$source" build -buildvcs=false -gcflags=./...=-dwarf=false -ldflags=-w -o released ./cmd/ashlar
mv "$source/released" "$1/$0"`
	if out, err := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-ec", script, released, dir).CombinedOutput(); err != nil {
		return "", fmt.Errorf("cannot build the release %s from the git history: %w: %s", released, err, out)
	}
	return filepath.Join(dir, released), nil
}

// Install kills one server after the other, and starts it with binary. Later commands and new servers use that too.
func (c *Cluster) Install(ctx context.Context, binary string) error {
	c.binary = binary
	for _, m := range append(c.Members(), c.Gateways...) {
		m.Kill()
		if err := m.Upgrade(binary); err != nil {
			return err
		}
		if err := c.WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// FinalizeUpgrade raises the feature level, as soon as the leader has seen the release of every server.
func (c *Cluster) FinalizeUpgrade(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	_, err := c.retry(ctx, "cluster", "upgrade", "finalize")
	return err
}
