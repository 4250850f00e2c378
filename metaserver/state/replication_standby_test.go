package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func standbyRow(verbs access.Verbs) *record.StandbyKey {
	return &record.StandbyKey{Sealed: []byte("sealed"), Standby: &pb.StandbyKey{Source: idOf("source"), Key: &pb.KeyInfo{Id: "app", Grants: []*pb.Grant{{Verbs: uint32(verbs)}}}}}
}

func putStandbyKeyCommand(row *record.StandbyKey) *record.Command {
	return &record.Command{Body: &record.Command_PutStandbyKey{PutStandbyKey: &record.PutStandbyKey{Id: "app", Row: row}}}
}

func importWithGrant(id string, verbs access.Verbs) *record.Command {
	return &record.Command{Body: &record.Command_ImportKey{ImportKey: &record.ImportKey{Id: id, Sealed: []byte("sealed"), Grants: []*pb.Grant{{Verbs: uint32(verbs)}}}}}
}

func noteExportCommand(id string) *record.Command {
	return &record.Command{Body: &record.Command_NoteKeyExport{NoteKeyExport: &record.NoteKeyExport{Id: id}}}
}

func createStandbyCommand() *record.Command {
	return createBucketCommand("standby", &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_STANDBY}}})
}

func sampleStandby() []*record.Command {
	return []*record.Command{
		createStandbyCommand(),
		commitCommand(&pb.CommitRequest{Bucket: "standby", Name: "name", Import: &pb.Import{ModifiedUnixMs: 1}}),
		importCommand(&pb.ImportRequest{Bucket: "standby", Name: "name", Step: pb.ImportRequest_ATTRIBUTES, Import: &pb.Import{}, Attributes: &pb.AttributeChange{}, Owner: new("eve")}),
		importWithGrant("site", access.Replicate), importWithGrant("reader", access.Read), noteExportCommand("reader"),
		putStandbyKeyCommand(standbyRow(access.Read)), putStandbyKeyCommand(nil),
	}
}

func sampleStandbyRows() []sample {
	return []sample{{"row standby key", standbyRow(access.Read)}, {"row cluster with standby keys", &record.Cluster{StandbyKeys: 3}}}
}

func TestStandbyNeedsLevel4(t *testing.T) {
	for _, c := range []*record.Command{createStandbyCommand(), importWithGrant("site", access.Replicate), importWithGrant("site", access.Secrets), putStandbyKeyCommand(standbyRow(access.Read))} {
		for level, accepted := range []bool{3: false, 4: true}[3:] {
			m := newMachine(t)
			m.bootstrapAt(uint32(3+level), 3)
			if r := m.applyOne(c); (r.Kind == 0) != accepted {
				t.Errorf("%v at level %d: %v", c, 3+level, r)
			}
		}
	}
}

func TestStandbyKeys(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(4, 3)
	m.mustApply(putStandbyKeyCommand(standbyRow(access.Read)))
	if _, err := state.FindKey(m.table, "app"); protocol.KindOf(err) != protocol.NotFound {
		t.Errorf("a standby key is valid: %v", err)
	}
	for _, verbs := range []access.Verbs{access.Admin, access.Gateway, access.Replicate, access.Secrets} {
		m.mustApply(importWithGrant("key-"+verbs.String(), verbs))
		if m.applyOne(putStandbyKeyCommand(standbyRow(verbs))).Kind == 0 || m.applyOne(noteExportCommand("key-"+verbs.String())).Kind == 0 {
			t.Errorf("a key with the grant %s can reach another cluster", verbs)
		}
	}
	m.mustApply(putStandbyKeyCommand(nil))
	m.mustApply(putStandbyKeyCommand(nil))
	if ans, err := state.ListStandbyKeys(m.table, &pb.KeyStandbyListRequest{}); err != nil || len(ans.Keys) > 0 {
		t.Error(ans, err)
	}
}
