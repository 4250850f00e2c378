//go:build scenarios

package kubernetes_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestReplaceAllNodes does what an upgrade of Kubernetes nodes with local disks does, as fast as the budget allows.
func TestReplaceAllNodes(t *testing.T) {
	t.Run("copies", func(t *testing.T) {
		install(t, tier.Release, "").replaceAll(1, nil) // The slow repair does the same, and more.
	})
	t.Run("4+2", func(t *testing.T) {
		s := install(t, tier.Full, "disks: {count: 2}\nextraArgs: [--code=4+2]")
		s.awaitOutput(s.ashlar("stat ledger/object8"), `4\+2`)
		s.replaceAll(2, nil)
	})
	t.Run("slow repair", func(t *testing.T) {
		s := install(t, tier.Full, "")
		// A client that writes faster than the repair copies would multiply the work for each further pod.
		s.client.stop()
		s.client.startEvery(6 * roundPause)
		s.run(s.ashlar("gc set --orders-per-node 1 --tranquility 50"))
		setRepair := func(verb string) { s.run(s.ashlar("resync " + verb + " move redundancy")) }
		setRepair("pause")
		s.replaceAll(1, func() {
			s.expectFilling(2)
			t.Log("all pods restart at once")
			s.follow("--grace-period 30")
			s.expectFilling(2)
			s.expectEvictionToWait(1, s.pod(2))
			setRepair("resume")
		})
	})
}

// replaceAll replaces the node of each pod in turn. It calls afterFirst, unless that is nil, when the first one is gone.
func (s *store) replaceAll(disks int, afterFirst func()) {
	s.t.Helper()
	old := s.findVolumes()
	for _, ordinal := range []int{2, 1, 0} {
		s.run("kubectl wait pdb/store-ashlar --for jsonpath={.status.disruptionsAllowed}=1 --timeout 1h")
		// All pods share the only node, so the drain is limited to one of them.
		s.follow("kubectl drain", "NODE", "node1 --pod-selector statefulset.kubernetes.io/pod-name="+s.pod(ordinal))
		for disk := 1; disk < disks; disk++ {
			s.run(fmt.Sprintf("kubectl delete pvc disk%d-%s --wait=false", disk, s.pod(ordinal)))
		}
		s.loseVolume(ordinal)
		s.run("kubectl uncordon node1")
		if ordinal == 2 && afterFirst != nil {
			afterFirst()
		}
	}
	s.awaitWell()
	s.client.verify()
	s.expectNodes(3 * disks)
	s.expectNoCrash()
	if now := s.findVolumes(); slices.ContainsFunc(now, func(volume string) bool { return slices.Contains(old, volume) }) {
		s.t.Errorf("the volumes were %v, and are %v", old, now)
	}
}

// expectFilling checks that a pod that lacks its copies gets traffic like the others.
func (s *store) expectFilling(ordinal int) {
	s.t.Helper()
	s.awaitNoRedundancy(ordinal)
	s.awaitEndpoints(3)
	s.client.awaitWrite()
	s.client.verify()
}

// expectEvictionToWait checks that an evicted pod waits for one that lacks its redundancy, and that no other is evicted.
func (s *store) expectEvictionToWait(ordinal int, lacking string) {
	s.t.Helper()
	evict := func(pod string) string {
		return `echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "` + pod + `"}}' |
			kubectl create --raw /api/v1/namespaces/` + s.namespace + `/pods/` + pod + `/eviction --filename -`
	}
	s.awaitOutput(evict(s.pod(ordinal)), "")
	s.expectWaiting(ordinal, lacking+`\S* lacks`)
	s.refuse(evict(lacking), "disruption budget")
}
