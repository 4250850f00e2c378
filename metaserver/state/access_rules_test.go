package state_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const flagUnset, flagOn, flagOff = pb.AccessFlags_UNSET, pb.AccessFlags_ON, pb.AccessFlags_OFF

func memberWithFlags(id string, flags *pb.AccessFlags) *record.Command {
	return &record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: &record.MetaMember{
		Id: id, ClientAddress: "a:1", RaftAddress: "a:2", AdminAddress: "a:3", FeatureLevel: state.FeatureLevel, AccessFlags: flags,
	}}}}
}

func memberWithKeys(id string, requireKeys pb.AccessFlags_Value) *record.Command {
	return memberWithFlags(id, &pb.AccessFlags{RequireKeys: requireKeys})
}

func memberRemoval(id string) *record.Command {
	return &record.Command{Body: &record.Command_RemoveMetaMember{RemoveMetaMember: &record.RemoveMetaMember{Id: id}}}
}

func sampleAccessRules() []*record.Command {
	return []*record.Command{
		memberWithFlags("strict", &pb.AccessFlags{RequireKeys: flagOn, MinioAccess: flagOn}),
		memberWithFlags("strict", &pb.AccessFlags{RequireKeys: flagOff, AcceptsPlain: true}),
		memberRemoval("strict"),
	}
}

func sampleRowsOfAccessRules() []sample {
	return []sample{
		{"Cluster with access rules", &record.Cluster{AccessRules: &pb.AccessRules{KeysRequired: true, MinioAccess: true}}},
		{"MetaMember with access flags", &record.MetaMember{AccessFlags: &pb.AccessFlags{RequireKeys: flagOn, MinioAccess: flagOff, AcceptsPlain: true}}},
	}
}

func (m *machine) accessRules() *pb.AccessRules {
	m.tb.Helper()
	row, err := state.ClusterRow(m.table)
	if err == nil {
		err = state.Check(m.table)
	}
	if err != nil {
		m.tb.Fatal(err)
	}
	return row.AccessRules
}

func TestAccessRulesOutlastTheirMetaservers(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(7, 0)
	restore := &record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}}
	for _, step := range []struct {
		what    string
		command *record.Command
		want    bool
	}{
		{"the first has no flag", memberWithKeys("a", flagUnset), false},
		{"the second has the flag", memberWithKeys("b", flagOn), true},
		{"it restarts without the flag", memberWithKeys("b", flagUnset), true},
		{"it is removed", memberRemoval("b"), true},
		{"the last one is removed", memberRemoval("a"), true},
		{"the metadata is restored", restore, true},
		{"one joins, and has not announced its flags", memberWithFlags("c", nil), true},
		{"another joins with the flag as false", memberWithKeys("d", flagOff), true},
		{"all have the flag as false", memberWithKeys("c", flagOff), false},
		{"one restarts without the flag", memberWithKeys("c", flagUnset), false},
		{"it restarts with the flag", memberWithKeys("c", flagOn), true},
		{"it is removed, and the other has the flag as false", memberRemoval("c"), true},
		{"the other restarts with the same flags", memberWithKeys("d", flagOff), false},
	} {
		m.mustApply(step.command)
		if got := m.accessRules(); got.GetKeysRequired() != step.want || got.GetMinioAccess() {
			t.Fatalf("%s: the rules are %v", step.what, got)
		}
	}
	if rules := m.accessRules(); rules != nil {
		t.Errorf("a cluster without rules stores %v", rules)
	}
	if r := m.applyOne(memberWithKeys("c", 3)); protocol.Kind(r.Kind) != protocol.InvalidArgument {
		t.Errorf("an unknown value: %v", r)
	}
}

func TestAccessRulesWaitForLevel7(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(6, 0)
	m.mustApply(memberWithKeys("a", flagOn))
	members, err := state.MetaMembers(m.table)
	if err != nil || members[0].AccessFlags != nil || m.accessRules() != nil {
		t.Fatalf("level 6 stores %v and %v (%v)", members, m.accessRules(), err)
	}
	raise, err := state.PlanLevelRaise(m.table, []string{"a"})
	if err != nil {
		t.Fatal(err)
	}
	m.mustApply(raise)
	m.mustApply(memberWithKeys("a", flagOn))
	if !m.accessRules().GetKeysRequired() {
		t.Error("the same member row with a flag changes nothing at level 7")
	}
}

// TestAccessRulesAgainstModel lets metaservers join, restart and leave at random. The model counts their flags.
func TestAccessRulesAgainstModel(t *testing.T) {
	tier.Need(t, tier.CI)
	random := chance.New(t)
	m := newMachine(t)
	m.bootstrapAt(7, 0)
	members := map[string][2]pb.AccessFlags_Value{}
	var want [2]bool
	for step := range 500 {
		id := fmt.Sprint("m", random.IntN(3))
		_, isMember := members[id]
		leaves := isMember && random.IntN(3) == 0
		if leaves {
			delete(members, id)
			m.mustApply(memberRemoval(id))
		} else {
			flags := [2]pb.AccessFlags_Value{pb.AccessFlags_Value(random.IntN(3)), pb.AccessFlags_Value(random.IntN(3))}
			members[id] = flags
			m.mustApply(memberWithFlags(id, &pb.AccessFlags{RequireKeys: flags[0], MinioAccess: flags[1]}))
		}
		for rule := range want {
			count := map[pb.AccessFlags_Value]int{}
			for _, flags := range members {
				count[flags[rule]]++
			}
			switch {
			case leaves:
			case count[flagOn] > 0:
				want[rule] = true
			case count[flagOff] > 0 && count[flagUnset] == 0:
				want[rule] = false
			}
		}
		if rules := m.accessRules(); [2]bool{rules.GetKeysRequired(), rules.GetMinioAccess()} != want {
			t.Fatalf("step %d: with the members %v the rules are %v, want %v", step, members, rules, want)
		}
	}
}
