//go:build scenarios

package faults_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/faults"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestGroup tests changes that operators make to the metaservers while the cluster is in
// use.
func TestGroup(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newBed(t, cluster.Config{MetaFlags: []string{faults.TrailingLogs}})
	defer b.load.stopAndCheck(b.ctx)

	term := b.term(t)
	b.withFault(t, "transfer-leadership", b.checkNoFailures)
	if now := b.term(t); now == term {
		t.Errorf("leadership was handed over and the term still is %d", now)
	}
	b.withFault(t, "restart-one-by-one", b.awaitWrites)
	b.withFault(t, "replace-follower", b.awaitWrites)
	before := b.snapshotIndexes(t)
	b.withFault(t, "install-snapshot", b.awaitWrites)
	for name, index := range b.snapshotIndexes(t) {
		if index > before[name] {
			return
		}
	}
	t.Error("no metaserver has a newer snapshot than before")
}
