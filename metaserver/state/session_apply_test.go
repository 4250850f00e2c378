package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestSessionOfNoOpening: a session that an older build has opened has no stored opening
// version. Requests in this session are refused. It cannot be opened again, and it expires
// like any other session.
func TestSessionOfNoOpening(t *testing.T) {
	m := bootstrappedMachine(t, 3)
	opened := m.mustApply(openSessionCommand("session")).Version
	damaged{t, m.table.(*table.Memory)}.changeSession(func(s *record.Session) { s.Opened = nil })
	m = newMachineOn(t, m.table)
	q := &pb.CommitRequest{Bucket: "bucket", Name: "name"}
	for _, tc := range []struct {
		opened *pb.Version
		kind   protocol.Kind
	}{{opened, protocol.SessionExpired}, {&pb.Version{}, protocol.InvalidArgument}, {nil, protocol.InvalidArgument}} {
		q.Call = &pb.Call{Session: idOf("session"), Opened: tc.opened, Sequence: 1}
		if r := m.applyOne(commitCommand(q)); protocol.Kind(r.Kind) != tc.kind {
			t.Errorf("opened at %v: %s: %s", tc.opened, protocol.Kind(r.Kind), r.Detail)
		}
	}
	if r := m.applyOne(openSessionCommand("session")); protocol.Kind(r.Kind) != protocol.PreconditionFailed {
		t.Errorf("opened again: %s: %s", protocol.Kind(r.Kind), r.Detail)
	}
	m.mustApply(&record.Command{Body: &record.Command_CloseSession{CloseSession: &record.CloseSession{Session: idOf("session"), Expire: true}}})
}
