package nodememory

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestWalkGoesRound: a suspect node is trusted only after all hashes were compared, wherever its walk began.
func TestWalkGoesRound(t *testing.T) {
	last := schedule.LastHash()
	for name, bounds := range map[string][]protocol.Hash{
		"from the first hash":       {{}, {0x40}, last},
		"from the middle":           {{0x80}, {0xc0}, last, {0x40}, {0x80}},
		"beyond its start":          {{0x80}, last, {0x7f}, {0x90}},
		"up to the last hash again": {{0x80}, last, last},
	} {
		w := &Walk{Node: 1, incarnation: 1, due: &pb.Version{Generation: 1, Counter: 1}}
		from := bounds[0]
		for _, to := range bounds[1:] {
			if w.TrustCommand() != nil {
				t.Fatalf("%s: the node is trusted before the hashes up to %s", name, to.Short())
			}
			if w.Enter(&schedule.Section{From: from, To: to}); w.From() != from || w.NeedsSection() {
				t.Fatalf("%s: the walk is at %s, and its section at %s", name, w.From().Short(), from.Short())
			}
			if _, err := w.JudgePage(table.NewMemory(), schedule.Observation{}, &pb.InventoryPage{Node: 1, Incarnation: 1}); err != nil || w.NeedsSection() == w.IsDone() {
				t.Fatalf("%s: the section up to %s is not compared: %v", name, to.Short(), err)
			}
			if from = to; to == last {
				from = protocol.Hash{}
			}
		}
		if w.TrustCommand() == nil {
			t.Errorf("%s: the node is not trusted at the end", name)
		}
	}
}
