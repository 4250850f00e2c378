//go:build scenarios

package install_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// path is the module's path, as users type it.
const path = "github.com/ashlar/ashlar"

// home is an empty home folder with a minimal environment.
type home struct {
	dir string
	// clone has the current commit.
	clone string
	env   []string
}

// newHome creates a home with a clone of the current commit, in which
// `ashlar server` and `ashlar dev` use the ports from base on.
func newHome(t *testing.T, base int) *home {
	t.Helper()
	h := &home{dir: t.TempDir()}
	h.clone = filepath.Join(h.dir, "ashlar")
	checkout, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	if changed := runCommand(t, checkout, "git", "status", "--porcelain"); changed != "" {
		t.Logf("what is not committed is not installed:\n%s", changed)
	}
	runCommand(t, h.dir, "git", "init", "-q", h.clone)
	runCommand(t, h.clone, "git", "fetch", "-q", "--depth", "1", "file://"+checkout, "HEAD")
	runCommand(t, h.clone, "git", "checkout", "-q", "FETCH_HEAD")

	// Use this machine's module cache and its usual source of modules. .ci/run verifies
	// the checksums in go.sum. Sharing the build cache only saves time.
	goEnv := strings.Split(runCommand(t, checkout, "go", "env", "GOMODCACHE", "GOPROXY", "GOCACHE"), "\n")
	h.env = []string{
		"HOME=" + h.dir,
		"PATH=" + strings.TrimPrefix(os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"), ":"),
		"TMPDIR=" + t.TempDir(),
		"AWS_EC2_METADATA_DISABLED=true",
		"GOPROXY=file://" + goEnv[0] + "/cache/download," + goEnv[1],
		"GOSUMDB=off",
		"GOCACHE=" + goEnv[2],
		"GOFLAGS=-modcacherw -trimpath -gcflags=all=-dwarf=false",
		"GOTOOLCHAIN=local",
		"CGO_ENABLED=" + os.Getenv("CGO_ENABLED"),
		"ASHLAR_SERVER_BASE_PORT=" + strconv.Itoa(base),
		"ASHLAR_DEV_BASE_PORT=" + strconv.Itoa(base),
		"ASHLAR_ENDPOINTS=127.0.0.1:" + strconv.Itoa(base),
	}
	return h
}

// runCommand runs a command in dir and returns what it prints.
func runCommand(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
