//go:build scenarios

package faults_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestClocks: metaservers whose clocks are wrong by an hour or a day, in different
// directions, serve requests and agree on their state. This also holds if the clock of a
// new leader is behind or ahead of the clock of the leader before it.
func TestClocks(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newBed(t, cluster.Config{})
	defer b.load.stopAndCheck(b.ctx)
	b.withFault(t, "shift-clock-of-leader", b.checkNoFailures)
	b.withFault(t, "shift-clocks-of-all-metaservers", func(t *testing.T) {
		b.checkNoFailures(t)
		for range b.Meta {
			lead := b.leader(t)
			if err := lead.Stop(); err != nil {
				t.Errorf("%s: %v", lead.Name, err)
			}
			b.awaitWrites(t)
			if err := lead.Start("--clock-offset=-1h"); err != nil {
				t.Fatal(err)
			}
			if err := b.WaitReady(b.ctx); err != nil {
				t.Fatal(err)
			}
		}
	})
}
