//go:build scenarios

package kubernetes_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestUpgradeAndRollBack(t *testing.T) {
	s := prepare(t, tier.Release, "disks: {count: 2}")
	if _, err := output(exec.Command("git", "rev-parse", "--verify", cluster.LastRelease+"^{commit}")); err != nil {
		t.Skip("the last release is not in the history of this folder: ", err)
	}
	source := t.TempDir()
	_, err := output(exec.Command("bash", "-o", "pipefail", "-c", `git -C "$0" archive "$1" | tar -x -C "$2"`, repository, cluster.LastRelease, source))
	check(t, err)
	s.node.load(s.ctx, t, buildImage(s.ctx, t, "released", source))
	expect := func(tag string) {
		t.Helper()
		s.awaitWell()
		s.awaitOutput("kubectl get pods --output 'jsonpath={.items[*].status.containerStatuses[0].image}'", "^(localhost/ashlar:"+tag+" ?){3}$")
		s.expectNoCrash()
		s.client.awaitWrite()
		s.client.verify()
	}
	s.start(filepath.Join(source, chart) + " --set image.tag=released")

	t.Log("the new chart with the old image")
	s.follow("image.tag=TAG", "TAG", "released")
	expect("released")
	s.run("helm rollback store")
	expect("released")

	s.follow("image.tag=TAG", "TAG", "latest")
	expect("latest")
	s.follow("helm rollback")
	expect("released")
	s.expectNodes(6)
}
