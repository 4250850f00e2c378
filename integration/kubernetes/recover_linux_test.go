//go:build scenarios

package kubernetes_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func TestLoseOneOfTwoVolumes(t *testing.T) {
	s := install(t, tier.Release, "disks: {count: 2}")
	old := s.findVolumes()
	s.loseVolume(1)
	s.awaitNewVolume(1, old[1])
	s.awaitOutput("kubectl exec "+s.pod(1)+" -- ashlar doctor || true", "disk forget /disk0")
	s.follow("disk forget", "store-ashlar-2", s.pod(1))
	s.awaitWell()
	s.expectNodes(6)
	s.expectNoCrash()
	// Reads without another pod need the vote of the repaired one.
	s.keepDown(0, s.client.verify)
}

func (s *store) awaitNewVolume(ordinal int, old string) {
	s.t.Helper()
	s.awaitOutput("kubectl get pvc/disk0-"+s.pod(ordinal)+" --output jsonpath={.spec.volumeName} | grep -vx "+old, "^volume")
}

// keepDown stops a pod, and calls meanwhile before Kubernetes can start it again.
func (s *store) keepDown(ordinal int, meanwhile func()) {
	s.t.Helper()
	pod := "pod/" + s.pod(ordinal)
	s.run("kubectl patch " + pod + ` --patch '{"metadata": {"finalizers": ["example.com/test"]}}'; kubectl delete --wait=false ` + pod)
	s.awaitOutput("kubectl get "+pod+" --output jsonpath={.status.phase}", "Succeeded|Failed")
	if code := s.get(pod, ".status.containerStatuses[0].state.terminated.exitCode"); code != "0" {
		s.t.Errorf("%s has ended with the exit code %s", pod, code)
	}
	meanwhile()
	s.run("kubectl patch " + pod + ` --patch '{"metadata": {"finalizers": null}}'`)
}

func TestLoseTheQuorum(t *testing.T) {
	s := install(t, tier.Release, "")
	// A write waits only for two pods, so the last ones may be lost with them.
	s.client.stop()
	s.awaitWell()
	old := s.findVolumes()
	s.run("kubectl cordon node1")
	s.loseVolume(1)
	// This pod still works, and would wait for the other one.
	s.follow("delete pvc", "delete pod", "delete pod --grace-period 1")
	s.run("kubectl uncordon node1")
	s.awaitNewVolume(1, old[1])
	s.awaitNewVolume(2, old[2])
	s.awaitOutput(s.ashlar("doctor || true"), "node remove --machine")

	var lost []string
	for line := range strings.Lines(s.follow("node list --stale")) {
		if columns := strings.Fields(line); strings.HasPrefix(columns[1], s.pod(1)) || strings.HasPrefix(columns[1], s.pod(2)) {
			lost = append(lost, columns[2])
		}
	}
	s.follow("--accept-loss", "NAME1,NAME2", strings.Join(lost, ","))
	s.client.start()
	s.client.verify()
	s.follow("gc resume")
	s.awaitWell()
	s.expectNodes(3)
	s.expectNoCrash()
	s.keepDown(0, s.client.verify)
}

func TestRestoreABackup(t *testing.T) {
	s := install(t, tier.Release, "")
	s.follow("> recovery.key")
	s.client.awaitWrite()
	s.client.stop()
	s.follow("cluster backup -")
	s.run("echo text | kubectl exec -i store-ashlar-0 -- ashlar put - ledger/later")
	for _, volume := range s.findVolumes()[:2] {
		_, err := output(s.node.onNode(s.ctx, "mv /mnt/"+volume+"/meta /mnt/"+volume+"/lost+found"))
		check(t, err)
	}
	s.run("kubectl delete pod --grace-period 10 store-ashlar-0 store-ashlar-1")

	var printed string
	s.await("the blockservers", func() (err error) {
		printed, err = s.try(strings.ReplaceAll(findBlock(t, "ashlar rebuild"), "NAMESPACE", s.namespace))
		return err
	})
	generation := regexp.MustCompile(`--restore-generation (\d+)`).FindStringSubmatch(printed)
	if generation == nil {
		t.Fatal("rebuild prints no generation: ", printed)
	}
	s.follow("rescueImage=busybox", "busybox:musl", "localhost/pause")
	s.follow("< ashlar-monday")

	t.Log("a start that fails can be repeated")
	s.run("kubectl exec store-ashlar-0 -- start-server --restore-from /disk0/backup")
	s.awaitOutput("kubectl logs --previous store-ashlar-0", "needs --restore-generation")
	s.awaitOutput("kubectl exec store-ashlar-0 -- test ! -e /rescue/flags", "")

	s.follow("--restore-from", "NUMBER", generation[1])
	s.client.verify()
	s.refuse(s.ashlar("stat ledger/later"), "not-found")
	s.follow("gc resume")
	s.awaitWell()
	s.client.start()
	s.follow("rm -rf")
	s.awaitWell()
	s.expectNodes(3)
	s.expectNoCrash()
	s.keepDown(0, s.client.verify)
}

func TestVolumesUnderAnotherName(t *testing.T) {
	s := install(t, tier.Release, "")
	s.client.stop()
	volumes := s.findVolumes()
	s.run("helm uninstall store; kubectl delete pvc --all")
	s.name = "moved-ashlar"
	for ordinal, volume := range volumes {
		s.run(fmt.Sprintf(`kubectl patch pv/%s --patch '{"spec": {"claimRef": {"name": "disk0-%s", "uid": null}}}'`, volume, s.pod(ordinal)))
	}
	s.follow("helm install moved")
	s.awaitWell()
	s.client.s3 = s.connect("store-ashlar")
	s.client.verify()
	s.expectNodes(3)
	s.expectNoCrash()
}
