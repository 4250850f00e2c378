package state_test

import (
	"strconv"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

func TestTombstonesGoUnlessSomethingMayHaveTheirIDs(t *testing.T) {
	tier.Need(t, tier.CI)
	const kept, made = 10_000, 14_000
	create := func(id, user string) *record.Command {
		return &record.Command{Body: &record.Command_PutKey{PutKey: &record.PutKey{Id: id, UserId: user, Grants: grantsPB("read:docs"), Sealed: []byte("sealed")}}}
	}
	for _, level := range []uint32{4, 5} {
		m := newMachine(t)
		m.bootstrapAt(level, 3)
		ann, sent, local := newIdentity(identities.User, "ann"), newIdentity(identities.User, "sent"), newIdentity(identities.Role, "local")
		for _, c := range []*record.Command{
			putIdentityCommand(ann), putIdentityCommand(sent), noteExportCommand(identities.StandbyID(sent.Id)), removeIdentityCommand(sent.Id, false),
			create(keyID("sent"), ann.Id), noteExportCommand(keyID("sent")), revokeKeyCommand(keyID("sent")),
			putIdentityCommand(sent), removeIdentityCommand(sent.Id, false),
			create(keyID("plain"), ""), revokeKeyCommand(keyID("plain")),
			importKeyCommand(&record.ImportKey{Id: "imported", UserId: ann.Id, Sealed: []byte("sealed")}), revokeKeyCommand("imported"),
			putIdentityCommand(local), create(keyID("of-ann"), ann.Id), revokeKeyCommand(keyID("of-ann")), removeIdentityCommand(local.Id, false),
		} {
			m.mustApply(c)
		}
		m.unchecked = true
		for i := range made {
			id := keyID(strconv.Itoa(i))
			m.apply(create(id, ann.Id), revokeKeyCommand(id))
		}
		m.unchecked = false
		m.check()
		for id, stays := range map[string]bool{
			keyID("sent"): true, keyID("plain"): true, "imported": true, identities.StandbyID(sent.Id): true, keyID(strconv.Itoa(made - kept)): true,
			keyID("of-ann"): level < 5, identities.StandbyID(local.Id): level < 5,
		} {
			if has := state.CheckNotRevoked(m.table, id) != nil; has != stays {
				t.Errorf("level %d: %s has a tombstone: %v", level, id, has)
			}
		}
		if c := m.clusterOfIdentities(); state.CheckNeverRevoked(m.table, c, keyID("of-ann")) == nil || state.CheckNeverRevoked(m.table, c, "from-minio") != nil {
			t.Errorf("level %d: an import may bring back a revoked key, or may not add a new one", level)
		}
		if ids, more, err := state.ListRevokedKeys(m.table, "", kept*12/10); err != nil || more != (level < 5) {
			t.Errorf("level %d: %d tombstones, and more: %v; %v", level, len(ids), more, err)
		}
	}
}
