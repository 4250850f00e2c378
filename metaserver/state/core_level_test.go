package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

func announceCommand(id string, level uint32) *record.Command {
	return &record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: &record.MetaMember{
		Id: id, ClientAddress: "c:1", RaftAddress: "r:1", AdminAddress: "a:1", FeatureLevel: level,
	}}}}
}

func bootstrapCommand(level uint32) *record.Command {
	return &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: idOf("cluster"), Settings: &record.Settings{Redundancy: 3, Quorum: 2, FeatureLevel: level, GraceMs: 7},
	}}}
}

// TestRaiseLevel: the feature level of an older release's data is raised when every member
// is ready, and not before. After that, a member with an older release is refused.
func TestRaiseLevel(t *testing.T) {
	m := newMachine(t)
	m.applyOne(bootstrapCommand(1))
	raise := func(members ...string) *record.Command {
		t.Helper()
		c, err := state.PlanLevelRaise(m.table, members)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	m.applyOne(announceCommand("a", 2))
	m.applyOne(announceCommand("b", 1))
	if c := raise("a", "b"); c != nil {
		t.Fatalf("raised while b announces level 1: %v", c)
	}
	m.applyOne(announceCommand("b", 2))
	if c := raise("a", "b", "c"); c != nil {
		t.Fatalf("raised while the log does not know c: %v", c)
	}
	c := raise("a", "b")
	if c == nil {
		t.Fatal("not raised although everybody is ready")
	}
	late := announceCommand("c", 1)
	if r := m.applyOne(late); r.Kind != 0 {
		t.Fatalf("an older release may join at level 1: %v", r)
	}
	if r := m.applyOne(c); protocol.Kind(r.Kind) != protocol.PreconditionFailed {
		t.Fatalf("raised past a member that joined meanwhile: %v", r)
	}
	m.applyOne(&record.Command{Body: &record.Command_RemoveMetaMember{RemoveMetaMember: &record.RemoveMetaMember{Id: "c"}}})
	if r := m.applyOne(c); r.Kind != 0 || m.Level() != 2 {
		t.Fatalf("level %d after %v", m.Level(), r)
	}
	row, err := state.ClusterRow(m.table)
	if err != nil || row.Settings.GraceMs != 7 {
		t.Errorf("the other settings changed: %v, %v", row.GetSettings(), err)
	}
	for _, c := range []*record.Command{late, announceCommand("b", 1)} {
		if r := m.applyOne(c); protocol.Kind(r.Kind) != protocol.Unsupported {
			t.Errorf("a member that knows only level 1 was accepted at level 2: %v", r)
		}
	}
	m.mustApply(announceCommand("a", 3))
	m.mustApply(announceCommand("c", 2))
	m.mustApply(announceCommand("b", 3))
	if c := raise("a", "b", "c"); c != nil {
		t.Fatalf("raised while c, which has joined at level 2, knows no more: %v", c)
	}
	m.mustApply(announceCommand("c", 3))
	c = raise("a", "b", "c")
	if m.mustApply(c); m.Level() != 3 {
		t.Fatalf("level %d although everybody knows level 3", m.Level())
	}
	if r := m.applyOne(announceCommand("d", 2)); protocol.Kind(r.Kind) != protocol.Unsupported {
		t.Errorf("a member that knows only level 2 was accepted at level 3: %v", r)
	}
	for _, id := range []string{"a", "b", "c"} {
		m.mustApply(announceCommand(id, state.FeatureLevel))
	}
	c = raise("a", "b", "c")
	if m.mustApply(c); m.Level() != state.FeatureLevel {
		t.Fatalf("level %d although everybody runs this build", m.Level())
	}
	if c := raise("a", "b"); c != nil {
		t.Errorf("raised again: %v", c)
	}
}

// TestUnknownLevelIsRefused: a build that does not know the feature level in the log stops.
// It also refuses to open a table with that level.
func TestUnknownLevelIsRefused(t *testing.T) {
	m := newMachine(t)
	if _, err := m.Apply(1, 1, encodeEntry(t, bootstrapCommand(state.FeatureLevel+1))); protocol.KindOf(err) != protocol.Unsupported {
		t.Fatalf("followed a log of an unknown level: %v", err)
	}
	row := marshal(t, &record.Cluster{Settings: &record.Settings{FeatureLevel: state.FeatureLevel + 1}})
	if err := m.table.Write([]state.Mutation{{Key: []byte("c"), Value: row}}); err != nil {
		t.Fatal(err)
	}
	if _, err := state.Open(m.table); protocol.KindOf(err) != protocol.Unsupported {
		t.Fatalf("opened a table of an unknown level: %v", err)
	}
}
