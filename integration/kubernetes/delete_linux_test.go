//go:build scenarios

package kubernetes_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// Karpenter deletes the pods of expired nodes past their budget, with the time that their nodes have left.
func TestAllPodsAreDeletedAtOnce(t *testing.T) {
	s := install(t, tier.Full, "")
	old := strings.Fields(s.get("pods", ".items[*].metadata.uid"))
	// findLeft returns the old pods that still run. A pod that has ended is listed for a moment longer.
	findLeft := func() (ordinals []int) {
		running := s.run("kubectl get pods --field-selector status.phase=Running --output 'jsonpath={.items[*].metadata.uid}'")
		for ordinal, uid := range old {
			if strings.Contains(running, uid) {
				ordinals = append(ordinals, ordinal)
			}
		}
		return ordinals
	}
	// The cordon stands for the time that a new node takes.
	s.run("kubectl cordon node1; kubectl delete pods --all --grace-period 86400 --wait=false")
	s.await("the first pod to stop", func() error {
		if left := findLeft(); len(left) == len(old) {
			return fmt.Errorf("the pods %v run", left)
		}
		return nil
	})
	waiting := findLeft()
	if len(waiting) != 2 {
		t.Fatalf("only the pods %v are left", waiting)
	}
	s.expectWaiting(waiting[0], "does not respond")
	if left := findLeft(); !slices.Equal(left, waiting) {
		t.Fatalf("only the pods %v have waited for the replacement of the first", left)
	}

	s.run("kubectl uncordon node1")
	s.await("all pods to be replaced", func() error {
		running := s.run("kubectl get pods --field-selector status.phase=Running --output name")
		if len(strings.Fields(running)) < 2 {
			t.Fatalf("only these pods run: %q", running)
		}
		if left := findLeft(); len(left) > 0 {
			return fmt.Errorf("the pods %v are left", left)
		}
		return nil
	})
	s.awaitWell()
	s.expectNoCrash()
	s.client.awaitWrite()
	s.client.verify()
}

func TestScaleToZero(t *testing.T) {
	s := install(t, tier.Release, "")
	s.client.stop()
	s.run("kubectl scale statefulset/store-ashlar --replicas 0")
	// The pods wait for longer than one step may take.
	_, err := output(s.command(s.ctx, "kubectl wait --for delete pods --all --timeout 12m"))
	check(t, err)
	s.run("kubectl scale statefulset/store-ashlar --replicas 3")
	s.awaitWell()
	s.client.verify()
}
