package findings

import (
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver/state"
)

func TestWorkThatWaitsForSpaceIsNamed(t *testing.T) {
	for _, c := range []struct {
		classes uint32
		isLost  bool
		want    string
	}{
		{1 << state.ClassRedundancy, false, "repair waits for space on blockserver 1"},
		{1 << state.ClassMove, true, "repair waits for space"},
		{1 << state.ClassMove, false, "rebalancing waits for space"},
		{1<<state.ClassRebuild | 1<<state.ClassCode, false, "repair and erasure coding wait for space"},
	} {
		f := healthyFacts()
		f.Nodes = append(f.Nodes, reachableNode(4))
		f.Nodes[0].ClassesWithoutSpace = c.classes
		if c.isLost {
			silence(&f, 4)
			f.Nodes[3].Away, f.Status.AtRiskBlocks = true, 5
		}
		found := List(f)
		if at := slices.IndexFunc(found, advice.WorkWaitsForSpace.Is); at < 0 || !strings.HasPrefix(found[at].GetWhat(), c.want) {
			t.Errorf("want %q in %v", c.want, found)
		}
		for _, one := range found {
			if all := one.String(); strings.Contains(all, "are re-replicated") || strings.Contains(all, "other programs") {
				t.Errorf("misleading: %v", one)
			}
		}
	}
}
