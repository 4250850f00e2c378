//go:build scenarios

package kubernetes_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

// The pods of release 0.6 do not delay their stop, so only readiness protects a new volume during the rollback.
func TestUpgradeAndRollBack(t *testing.T) {
	s := prepare(t, tier.Release, "disks: {count: 2}")
	if _, err := output(exec.Command("git", "rev-parse", "--verify", cluster.SixthRelease+"^{commit}")); err != nil {
		t.Skip("release 0.6 is not in the history of this folder: ", err)
	}
	source := t.TempDir()
	_, err := output(exec.Command("bash", "-o", "pipefail", "-c", `git -C "$0" archive "$1" | tar -x -C "$2"`, repository, cluster.SixthRelease, source))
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

	t.Log("a rollback while a new volume is being filled")
	s.follow("image.tag=TAG", "TAG", "latest")
	expect("latest")
	s.run(s.ashlar("resync pause move redundancy"))
	old := s.findVolumes()
	s.loseVolume(2)
	s.awaitNewVolume(2, old[2])
	s.awaitOutput(s.ashlar("node list"), `(?m)^7 .* up `)
	s.expectFilling(2)
	s.follow("helm rollback")
	s.awaitOutput("kubectl get pod/store-ashlar-2 --output jsonpath={.status.containerStatuses[0].image}", "released")
	s.awaitNoRedundancy(2)
	s.client.verify()
	s.follow("image.tag=TAG", "TAG", "latest")
	s.awaitOutput("kubectl get pod/store-ashlar-2 --output jsonpath={.status.containerStatuses[0].image}", "latest")
	s.awaitOutput("kubectl logs store-ashlar-2", "waits for its copies")
	s.expectFilling(2)
	s.run(s.ashlar("resync resume move redundancy"))
	expect("latest")
	s.expectNodes(6)
}
