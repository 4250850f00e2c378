package kubernetes_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/internal/tier"
)

// TestReplaceAllNodes does what an upgrade of Kubernetes nodes with local disks does, as fast as the budget allows.
func TestReplaceAllNodes(t *testing.T) {
	t.Run("copies", func(t *testing.T) {
		install(t, tier.Full, "").replaceAll(1, nil)
	})
	t.Run("4+2", func(t *testing.T) {
		s := install(t, tier.Full, "disks: {count: 2}\nextraArgs: [--code=4+2]")
		s.awaitOutput(s.ashlar("stat ledger/object8"), `4\+2`)
		s.replaceAll(2, nil)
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
