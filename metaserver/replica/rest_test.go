package replica

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestRestingMemberMeasuresBeforeAProposal: the disk fills up between two of its rare checks.
func TestRestingMemberMeasuresBeforeAProposal(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	var d disks
	configure := d.configure(t)
	g := newGroup(t, 1, func(cfg *Config) {
		configure(cfg)
		cfg.Pace = 3 * time.Second
	})
	l := g.leader()
	wait.Until(t, "the member rests, and its measurement is old", func() bool {
		return l.watcher.rest.active.Load() && time.Since(l.watcher.room.now.Load().measured) > l.lead.poll
	})
	d.freeOf(l).Store(diskSize / 10)
	if _, err := l.Propose(testContext(t), putCommand("new", "value")); protocol.KindOf(err) != protocol.Full {
		t.Fatalf("the first proposal gets %v", err)
	}
	wait.Until(t, "a member that is short of space does not rest", func() bool { return !l.watcher.rest.active.Load() })
}
