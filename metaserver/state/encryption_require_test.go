package state_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	folderPlain     = pb.EncryptionState_ENCRYPTION_STATE_PLAIN
	folderEncrypted = pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED
	folderDeclared  = pb.EncryptionState_ENCRYPTION_STATE_DECLARED
)

func registerWithFolder(node, start uint32, s pb.EncryptionState) *record.Command {
	c := registerCommand(node, start)
	c.GetRegister().Encryption = s
	return c
}

func memberWithFolder(id string, s pb.EncryptionState, recoveryKey string) *record.Command {
	return &record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: &record.MetaMember{
		Id: id, ClientAddress: "a:1", RaftAddress: "a:2", AdminAddress: "a:3", FeatureLevel: 4, Encryption: &pb.FolderEncryption{State: s, RecoveryKey: recoveryKey},
	}}}}
}

func requireEncryptionCommand(observed ...*record.NodeEncryption) *record.Command {
	return &record.Command{Body: &record.Command_RequireEncryption{RequireEncryption: &record.RequireEncryption{Observed: observed}}}
}

// sampleEncryption leaves the requirement off, because the other samples have plain members.
func sampleEncryption() []*record.Command {
	return []*record.Command{
		registerWithFolder(1, 200, folderEncrypted),
		memberWithFolder("encrypted", folderEncrypted, "WMNEC"),
		requireEncryptionCommand(&record.NodeEncryption{Node: 2, Incarnation: 1, State: folderDeclared}),
	}
}

func sampleRowsOfEncryption() []sample {
	return []sample{
		{"Cluster that requires encryption", &record.Cluster{EncryptionRequired: true}},
		{"Node with encrypted folders", &record.Node{Encryption: folderEncrypted}},
		{"MetaMember with an encrypted folder", &record.MetaMember{Encryption: &pb.FolderEncryption{State: folderEncrypted, RecoveryKey: "WMNEC"}}},
	}
}

func (m *machine) encryptionStatus() *pb.ClusterStatus {
	m.tb.Helper()
	status, err := state.Status(m.table)
	if err == nil {
		err = state.Check(m.table)
	}
	if err != nil {
		m.tb.Fatal(err)
	}
	return status
}

func (m *machine) mustRefuseFolder(c *record.Command, kind protocol.Kind, says string) {
	m.tb.Helper()
	before := m.Version()
	if r := m.applyOne(c); protocol.Kind(r.Kind) != kind || !strings.Contains(r.Detail, says) || m.Version() != before {
		m.tb.Errorf("%T: want %s about %q and no change, got %v", c.Body, kind, says, r)
	}
}

func TestRequiredEncryptionAdmitsNoPlainFolder(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(4, 1)
	m.mustApply(registerWithFolder(2, 1, folderDeclared))
	m.mustApply(memberWithFolder("m1", folderPlain, ""))
	m.mustRefuseFolder(requireEncryptionCommand(), protocol.PreconditionFailed, "metaserver m1 at a:1, node 1 at 127.0.0.1:1.")
	m.mustApply(registerWithFolder(1, 2, folderEncrypted))
	m.mustRefuseFolder(requireEncryptionCommand(), protocol.PreconditionFailed, "metaserver m1 at a:1.")
	m.mustApply(memberWithFolder("m1", folderEncrypted, ""))
	m.mustApply(requireEncryptionCommand())
	m.mustApply(requireEncryptionCommand())

	m.mustRefuseFolder(registerWithFolder(3, 1, folderPlain), protocol.PreconditionFailed, "--root-key-file")
	m.mustRefuseFolder(registerWithFolder(2, 2, folderPlain), protocol.PreconditionFailed, "--root-key-file")
	m.mustRefuseFolder(memberWithFolder("m2", folderPlain, ""), protocol.PreconditionFailed, "--root-key-file")
	m.mustRefuseFolder(registerWithFolder(3, 1, 3), protocol.InvalidArgument, "unknown")
	m.mustRefuseFolder(memberWithFolder("m2", -1, ""), protocol.InvalidArgument, "unknown")
	m.mustApply(registerWithFolder(3, 1, folderEncrypted))
	m.mustApply(memberWithFolder("m1", folderEncrypted, "WMNEC"))
	m.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})

	s := m.encryptionStatus()
	if !s.EncryptionRequired || len(s.Nodes) != 3 || s.Nodes[1].Encryption.GetState() != folderDeclared || s.Members[0].Encryption.GetRecoveryKey() != "WMNEC" {
		t.Errorf("the status after a restore: %v", s)
	}
}

func TestEncryptionOfNodesFromLevel3(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(3, 0)
	m.mustApply(registerWithFolder(1, 1, folderEncrypted))
	m.mustApply(memberWithFolder("m1", folderEncrypted, "WMNEC"))
	m.mustRefuseFolder(requireEncryptionCommand(), protocol.Unsupported, "feature level 4")
	if s := m.encryptionStatus(); s.Nodes[0].Encryption != nil || s.Members[0].Encryption != nil {
		t.Fatalf("level 3 stores the encryption: %v", s)
	}
	raise, err := state.PlanLevelRaise(m.table, []string{"m1"})
	if err != nil {
		t.Fatal(err)
	}
	m.mustApply(raise)
	m.mustApply(memberWithFolder("m1", folderEncrypted, "WMNEC"))
	seen := &record.NodeEncryption{Node: 1, Incarnation: m.encryptionStatus().Nodes[0].Incarnation, State: folderEncrypted}

	m.mustApply(registerWithFolder(1, 2, folderPlain))
	m.mustRefuseFolder(requireEncryptionCommand(seen, &record.NodeEncryption{Node: 9}), protocol.PreconditionFailed, "node 1")
	seen.Incarnation++
	m.mustApply(requireEncryptionCommand(seen))
	if s := m.encryptionStatus(); !s.EncryptionRequired || s.Nodes[0].Encryption.GetState() != folderEncrypted {
		t.Errorf("the status: %v", s)
	}
}
