package schedule_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

func TestAFlappingNodeDoesNotUndoItsRepair(t *testing.T) {
	b := &stripeBed{bed: newBed(t, 4)}
	text := b.commitBlocks(1)[0]
	node := b.partitionNodes(text)[0]
	b.setAway(true, node)
	b.pass(0)
	b.setAway(false, node)
	for range 10 {
		obs := b.observe()
		obs.Nodes[node-1].Flaps = true
		p := b.plan(obs)
		if slices.ContainsFunc(p.Commands, func(c *record.Command) bool { return c.GetDrop() != nil }) {
			t.Fatalf("planned:\n%s", p)
		}
		for _, c := range p.Commands {
			b.mustApply(c)
		}
	}
	before := len(b.blockRow(text).Copies)
	b.pass(0)
	if after := len(b.blockRow(text).Copies); before != 4 || after != 3 {
		t.Errorf("%d copies while it flaps, and %d afterwards", before, after)
	}
}
