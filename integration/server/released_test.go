//go:build scenarios

package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

// releasesWithoutServer is the number of releases before the first with `ashlar server`.
const releasesWithoutServer = 2

// TestReleasedServers opens what `ashlar server` of each release has stored. The folders name their ports, so each
// gets a network of its own.
func TestReleasedServers(t *testing.T) {
	needMachines(t)
	t.Setenv("PATH", os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"))
	tier.NeedProgram(t, "zstd")
	if err := exec.CommandContext(t.Context(), "python3", "-c", "import boto3").Run(); err != nil && os.Getenv("ASHLAR_S3_CLIENTS") == "" {
		t.Skip("needs python3 with boto3, which .ci/tools installs")
	}
	const sets = "../testdata/released"
	for _, release := range cluster.Releases[releasesWithoutServer:] {
		t.Run(release, func(t *testing.T) {
			m := newMachines(t, "host")[0]
			line := slices.Concat(m.enter, []string{"python3", filepath.Join(sets, "server.py"), "check", ashlar, filepath.Join(sets, cluster.FolderOfRelease(release))})
			check := exec.CommandContext(t.Context(), line[0], line[1:]...)
			check.Env = m.Env
			if out, err := check.CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}
