package state_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// At level 5, the audit log must give what the rows give at level 6.
func TestKeyMakers(t *testing.T) {
	for _, level := range []uint32{5, 6} {
		m := machineWithStaffAt(t, level)
		pat := &pb.Actor{Ids: []string{patID, ssoID}}
		create := func(name string, actor *pb.Actor, byKey string) {
			put := &record.PutKey{Id: keyID(name), Name: name, Grants: grantsPB("admin"), Sealed: []byte("sealed")}
			m.mustApply(&record.Command{Actor: actor, ByKey: byKey, Body: &record.Command_PutKey{PutKey: put}})
		}
		rotate := func(name string, actor *pb.Actor, byKey string, keepMs uint64) {
			q := &record.RotateKey{Id: keyID(name), Sealed: []byte("new"), KeepOldMs: keepMs}
			m.mustApply(&record.Command{Actor: actor, ByKey: byKey, Body: &record.Command_RotateKey{RotateKey: q}})
		}
		for _, name := range []string{"made", "between", "taken over", "old secret", "self-rotated"} {
			create(name, pat, keyID("a session"))
		}
		create("indirect", nil, keyID("between"))
		m.mustApply(revokeKeyCommand(keyID("between")))
		create("of nobody", nil, "")
		create("rotated", nil, "")
		create("unknown", nil, keyID("an unrecorded key"))
		rotate("rotated", pat, "", 0)
		rotate("pat", pat, "", 0)
		rotate("taken over", nil, keyID("of nobody"), 0)
		rotate("old secret", nil, "", 1000)
		rotate("self-rotated", nil, keyID("self-rotated"), 0)

		var names []string
		unknown := uint32(0)
		for after, more := "", true; more; {
			keys, hasNext, n, err := state.ListKeysMadeBy(m.table, patID, after, 2, state.KeyTimes{}, func(state.ClientKey) bool { return true })
			if err != nil {
				t.Fatal(err)
			}
			more, unknown = hasNext, unknown+n
			for _, k := range keys {
				names, after = append(names, k.Name), k.ID
				if (k.Makers != nil) != (level == 6) {
					t.Errorf("level %d: the row of %s has the makers %v", level, k.Name, k.Makers)
				}
			}
		}
		slices.Sort(names)
		if !slices.Equal(names, []string{"indirect", "made", "old secret", "rotated", "self-rotated"}) || unknown != 1 {
			t.Errorf("level %d: pat has made %q, and %d are unknown", level, names, unknown)
		}
	}
}
