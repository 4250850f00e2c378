package schedule_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// TestFullNodesEndTheGrace: a deleted block stays for its grace time, in case a client
// stores it again. On a node that is full it is deleted earlier.
func TestFullNodesEndTheGrace(t *testing.T) {
	b := newBed(t, 4, func(s *record.Settings) { s.GraceMs = 600_000 })
	b.commitBlock("a", 1, 2, 3)
	b.commitBlock("b", 2, 3, 4)
	b.commitBlock("kept", 1, 2, 3)
	b.deleteObject("a")
	b.deleteObject("b")
	if p := b.plan(b.observe()); len(p.Commands) != 0 {
		t.Fatalf("the grace is cut short:\n%s", p)
	}
	obs := b.observe()
	obs.Nodes[0].Full = true
	p := b.plan(obs)
	if len(p.Commands) != 1 || string(p.Commands[0].GetCondemn().GetHashes()) != string(hashBytes("a")) {
		t.Fatalf("with node 1 full:\n%s", p)
	}
	if p.NextDueUnixMs != b.now+600_000 {
		t.Errorf("the other block is due at %d", p.NextDueUnixMs)
	}
	b.mustApply(p.Commands[0])
	obs.Nodes[0].Reachable = false
	if p := b.plan(obs); len(p.Commands) != 0 {
		t.Errorf("for a node that does not respond:\n%s", p)
	}
}
