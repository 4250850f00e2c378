package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

func TestEveryKeyCanBeInactiveFromLevel11(t *testing.T) {
	imported := &record.ImportKey{Id: "new", Inactive: true, Grants: grantsPB("read:*")}
	old := machineWithStaffAt(t, 10)
	old.mustApply(importWithGrant("plain", access.Read))
	old.wantUnchanged("a change", protocol.InvalidArgument, setKeyCommand("plain", true))
	old.wantUnchanged("an import", protocol.InvalidArgument, importKeyCommand(imported))

	m := machineWithStaffAt(t, 11)
	m.mustApply(importWithGrant("plain", access.Read))
	m.mustApply(importKeyCommand(imported))
	for _, inactive := range []bool{true, false} {
		m.mustApply(setKeyCommand("plain", inactive))
		if k, err := state.FindKey(m.table, "plain"); err != nil || (k.CheckActive() != nil) != inactive {
			t.Errorf("inactive: %t; the key is %v, %v", inactive, k, err)
		}
	}
}
