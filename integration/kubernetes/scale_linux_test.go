//go:build scenarios

package kubernetes_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func TestScale(t *testing.T) {
	s := install(t, tier.Release, "replicas: 1")
	first := s.get("pod/store-ashlar-0", ".metadata.uid")
	expect := func(count int) {
		t.Helper()
		s.awaitWell()
		s.expectNodes(count)
		s.expectNoCrash()
		s.client.awaitWrite()
		s.client.verify()
	}
	scale := func(count int) {
		t.Helper()
		s.follow("replicas=COUNT", "COUNT", fmt.Sprint(count))
		expect(count)
	}
	scale(3)
	scale(4)
	scale(3)
	scale(4)
	scale(1)
	if s.get("pod/store-ashlar-0", ".metadata.uid") != first {
		t.Error("scaling has restarted the first pod")
	}
	scale(4)
	s.follow("kubectl scale")
	expect(3)
	s.keepDown(0, s.client.verify)
}

// TestScaleWithoutHooks changes the number of pods without the chart's Jobs, and undoes that.
func TestScaleWithoutHooks(t *testing.T) {
	s := install(t, tier.Release, "replicas: 1")
	const scale = "kubectl scale statefulset/store-ashlar --replicas "
	s.run(scale + "3")
	s.awaitOutput(s.ashlar("node list"), `(?s)( up .*){3}`)
	for _, pod := range []string{s.pod(1), s.pod(2)} {
		s.awaitOutput("kubectl logs "+pod, "(?s)second cluster.*has its copies and its vote")
	}
	s.expectEvictionToWait(0, s.pod(1))
	s.follow("replicas=COUNT", "COUNT", "3")
	for _, pod := range []string{s.pod(1), s.pod(2)} {
		s.run("kubectl delete pod " + pod)
		s.awaitOutput("kubectl get pod "+pod+" --output 'jsonpath={.status.containerStatuses[0].ready}'", "true")
	}
	s.awaitWell()

	// Argo CD also changes the list of peers, as Helm does without hooks.
	for _, change := range []string{scale, "helm upgrade store " + chart + " --reuse-values --no-hooks --force-conflicts --set replicas="} {
		// One of the two pods may keep the quorum until the first pod stops too.
		s.run(change + "1")
		s.awaitOutput("kubectl get pods --selector apps.kubernetes.io/pod-index --output name | wc -l", "^[12]$")
		// With its whole grace period, the first pod would wait as long as in TestScaleToZero.
		s.run("kubectl cordon node1; kubectl delete pod store-ashlar-0 --grace-period 10")
		s.run("kubectl wait --for delete pod/store-ashlar-1 pod/store-ashlar-2 --timeout 1h; kubectl uncordon node1")
		s.awaitOutput(s.ashlar("doctor || true"), "quorum")
		s.run(change + "3")
		s.awaitWell()
		s.expectNodes(3)
		s.expectNoCrash()
		s.client.awaitWrite()
		s.client.verify()
	}
}

func TestScalingDownIsRefused(t *testing.T) {
	const shrink = "helm upgrade store " + chart + " --reuse-values --set replicas=1"
	t.Run("an erasure code needs the pods", func(t *testing.T) {
		s := install(t, tier.Release, "disks: {count: 2}\nextraArgs: [--code=4+2]")
		s.refuse(shrink, "store-ashlar-drain")
		if log := s.run("kubectl logs job/store-ashlar-drain"); !strings.Contains(log, "4+2") {
			t.Errorf("the Job does not name the code: %s", log)
		}
		s.awaitWell()
		s.expectNodes(6)
		s.client.verify()
	})
	t.Run("no pod is ready", func(t *testing.T) {
		s := prepare(t, tier.Release, "nodeSelector: {disks: none}")
		s.run("helm install store --values values.yaml " + chart)
		s.refuse(shrink, "no pod is ready")
	})
}

func TestGrowVolumes(t *testing.T) {
	s := install(t, tier.Release, "")
	pods := s.get("pods", ".items[*].metadata.uid")
	s.refuse("helm upgrade store "+chart+" --reuse-values --set disks.size=200Gi", "--cascade=orphan")
	s.follow("kubectl patch")
	// A CSI driver would do this.
	for _, volume := range s.findVolumes() {
		_, err := output(s.node.onNode(s.ctx, "mount -t tmpfs -o remount,size=16g --options-mode ignore none /mnt/"+volume))
		check(t, err)
	}
	s.follow("--cascade=orphan")
	s.awaitWell()
	s.awaitOutput(s.ashlar("node list"), `(?s)(MiB +16 GiB.*){3}`)
	if s.get("pods", ".items[*].metadata.uid") != pods {
		t.Error("a pod has restarted")
	}
	s.follow("rollout restart")
	s.awaitWell()
	s.awaitOutput(s.ashlar("node list"), `(?s)(16 GiB +16 GiB.*){3}`)
	s.client.verify()
}
