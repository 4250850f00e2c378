package keys_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// declaredKey is the key app in the settings of a server.
type declaredKey struct {
	*testing.T
	log   *log
	verbs *keys.Verbs
}

func declareKey(t *testing.T, level uint32) declaredKey {
	l := newLog(t)
	l.table, l.index = table.NewMemory(), 0
	machine, err := state.Open(l.table)
	l.machine = machine
	k := declaredKey{t, l, newVerbs(l)}
	k.check(machine, err)
	k.check(l.propose(t.Context(), &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: []byte("cluster of a key"), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: level},
	}}}))
	k.accepts("first")
	return k
}

func (k declaredKey) check(_ any, err error) {
	k.Helper()
	if err != nil {
		k.Fatal(err)
	}
}

func (k declaredKey) upgrade() {
	raise, err := state.PlanLevelRaise(k.log.table.View(), nil)
	k.check(raise, err)
	k.check(k.log.propose(k.Context(), raise))
}

func (k declaredKey) works(secret string) bool {
	key, _ := access.NewKey("app", secret)
	_, err := k.verbs.CheckProof(k.Context(), key.Authorize([]byte("binding")), []byte("binding"))
	return err == nil
}

func (k declaredKey) declare(secret string) error {
	_, err := k.verbs.Import(k.Context(), &pb.KeyImportRequest{Id: "app", Secret: secret, Grants: grantOf(access.All), Update: true, Declared: true})
	return err
}

func (k declaredKey) replace(secret string, verbs access.Verbs) {
	k.Helper()
	k.check(k.verbs.Import(k.Context(), &pb.KeyImportRequest{Id: "app", Secret: secret, Grants: grantOf(verbs), Replace: true}))
}

func (k declaredKey) accepts(secret string) {
	k.Helper()
	if err := k.declare(secret); err != nil || !k.works(secret) {
		k.Fatalf("the secret %s does not work: %v", secret, err)
	}
}

func (k declaredKey) refuses(secret, why string) {
	k.Helper()
	if err := k.declare(secret); protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), why) || k.works(secret) {
		k.Fatalf("the secret %s must be refused with %q: %v", secret, why, err)
	}
}

func TestADeclaredSecretReplacesThePresentOneOnce(t *testing.T) {
	k := declareKey(t, state.FeatureLevel)
	k.accepts("second")
	k.refuses("first", "has had")
	k.check(k.verbs.Rotate(t.Context(), &pb.KeyRotateRequest{Id: "app"}))
	k.refuses("second", "has had")
	k.accepts("third")
	k.replace("third", access.Read)
	k.refuses("first", "has had")
	k.accepts("fourth")
	_, err := k.verbs.Import(t.Context(), &pb.KeyImportRequest{Id: "app", Secret: "first", Grants: grantOf(access.All), Replace: true, Declared: true})
	if err == nil {
		t.Error("replace has brought a declared secret back")
	}
	k.replace("first", access.All)
	k.accepts("first")
}

func TestADeclaredSecretWaitsForTheMigration(t *testing.T) {
	k := declareKey(t, 9)
	k.accepts("first")
	if err := k.declare("second"); protocol.KindOf(err) != protocol.Unavailable || k.works("second") {
		t.Fatalf("a new secret during the migration: %v", err)
	}
	k.upgrade()
	k.accepts("second")
}

func TestADeclaredSecretIsRefusedIfTheKeyMayHaveHadIt(t *testing.T) {
	for name, lose := range map[string]func(declaredKey){
		"changed before the upgrade": func(k declaredKey) {
			k.replace("second", access.All)
			k.upgrade()
			k.refuses("first", "may have had")
			k.replace("second", access.Read) // This makes the versions those of an unchanged key.
		},
		"revoked": func(k declaredKey) {
			k.upgrade()
			k.check(k.verbs.Revoke(k.Context(), &pb.KeyRevokeRequest{Id: "app"}))
			k.replace("second", access.All)
		},
		"promoted": func(k declaredKey) {
			k.upgrade()
			standby := &pb.StandbyKey{Source: []byte("another cluster."), Key: &pb.KeyInfo{Id: "app", Grants: grantOf(access.All)}}
			k.check(k.verbs.PutStandby(k.Context(), &pb.KeyStandbyRequest{Standby: standby, Secret: "second"}))
			k.check(k.verbs.Promote(k.Context(), &pb.KeyPromoteRequest{Id: "app", Overwrite: true}))
		},
		"changed too often": func(k declaredKey) {
			k.upgrade()
			for i := range 33 {
				k.accepts(fmt.Sprint("secret ", i))
			}
			k.refuses("first", "may have had")
		},
	} {
		t.Run(name, func(t *testing.T) {
			k := declareKey(t, 9)
			lose(k)
			k.refuses("unknown", "may have had")
		})
	}
}
