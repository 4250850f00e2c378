package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

func TestTheKeyOfAGatewayReturnsUnlessItWasRevoked(t *testing.T) {
	id := keyID("gateway")
	create := func(isOfGateway bool) *record.Command {
		put := &record.PutKey{Id: id, Grants: grantsPB("gateway"), Sealed: []byte("sealed"), OfGateway: isOfGateway}
		return &record.Command{Body: &record.Command_PutKey{PutKey: put}}
	}
	join, revoke := create(true), revokeKeyCommand(id)
	remove := &record.Command{Body: &record.Command_RemoveKey{RemoveKey: &record.RemoveKey{Id: id, MayReturn: true}}}
	rotate := &record.Command{Body: &record.Command_RotateKey{RotateKey: &record.RotateKey{Id: id, Sealed: []byte("other")}}}
	for name, c := range map[string]struct {
		level    uint32
		before   []*record.Command
		last     *record.Command
		want     protocol.Kind
		isListed bool
	}{
		"it returns":                  {9, []*record.Command{join, remove}, join, 0, true},
		"it is removed":               {9, []*record.Command{join}, remove, 0, false},
		"it was revoked":              {9, []*record.Command{join, revoke}, join, protocol.PreconditionFailed, false},
		"it was revoked while gone":   {9, []*record.Command{join, remove, revoke}, join, protocol.PreconditionFailed, false},
		"a removal undoes no revoke":  {9, []*record.Command{join, revoke}, remove, protocol.NotFound, false},
		"an operator has made it":     {9, []*record.Command{create(false)}, remove, protocol.NotFound, false},
		"an operator has its secret":  {9, []*record.Command{join, rotate}, remove, protocol.NotFound, false},
		"an unknown key is not found": {9, nil, revoke, protocol.NotFound, false},
		"level 8 has no such keys":    {8, nil, join, 0, false},
	} {
		m := newMachine(t)
		m.bootstrapAt(c.level, 3)
		for _, command := range c.before {
			m.mustApply(command)
		}
		if got := m.applyOne(c.last); protocol.Kind(got.Kind) != c.want {
			t.Errorf("%s: %v", name, got)
		}
		keys, _, err := state.ListKeysIf(m.table, "", protocol.MaxKeys, func(k state.ClientKey) bool { return k.OfGateway && k.ID == id })
		if isListed := len(keys) > 0; err != nil || isListed != c.isListed {
			t.Errorf("%s: the keys of gateways are %v; %v", name, keys, err)
		}
	}
}
