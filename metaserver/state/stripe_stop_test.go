package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/api/stopping"
	"github.com/ashlar/ashlar/metaserver/api/survival"
	"github.com/ashlar/ashlar/metaserver/state"
)

// A stripe is written with all its shards, so only a loss leaves one without some.
func TestAStopWaitsForShardsThatCanBeRebuilt(t *testing.T) {
	b := newWriteTimeBed(t, 8, fourTwo)
	_, descriptor := b.bear("a")
	pieces := b.stripe(descriptor.Stripe).Pieces
	for lost, want := range []struct{ isAllowed, waits bool }{{isAllowed: true}, {isAllowed: true}, {waits: true}, {}} {
		f := stopping.Facts{Stop: survival.Stop{Nodes: []uint32{pieces[5].Node}}, Cluster: b.cluster()}
		rows, err := state.Nodes(b.table)
		b.require(err)
		for i, row := range rows {
			f.Nodes = append(f.Nodes, stopping.Node{Node: row, ID: uint32(i + 1)})
		}
		f.Lacking, err = stopping.ListLacking(b.table, f.Stop.Nodes)
		b.require(err)
		got := stopping.Decide(f)
		isAllowed := got.Obstacle == stopping.None
		if waits := !isAllowed && !got.IsAlwaysNeeded; isAllowed != want.isAllowed || waits != want.waits {
			t.Errorf("without %d shards: %+v", lost, got)
		}
		b.lose(pieces[lost])
	}
}
