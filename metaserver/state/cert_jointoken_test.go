package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAJoinTokenEndsWithTheKeyThatMadeIt(t *testing.T) {
	for level, want := range map[uint32]protocol.Kind{9: 0, 10: protocol.Unauthorized} {
		m := newMachine(t)
		m.mustApply(bootstrapCommand(level))
		id, hash := make([]byte, 8), make([]byte, 32)
		m.mustApply(&record.Command{NowUnixMs: 1, Body: &record.Command_ImportKey{ImportKey: &record.ImportKey{
			Id: "maker", Grants: []*pb.Grant{{Verbs: uint32(access.Admin)}}, Sealed: []byte("x"), KeepMs: 100,
		}}})
		m.mustApply(&record.Command{NowUnixMs: 1, ByKey: "maker", Body: &record.Command_PutJoinToken{PutJoinToken: &record.PutJoinToken{
			Id: id, Role: "admin", SecretHash: hash, KeepMs: 1000, Uses: 2,
		}}})
		join := func(at byte) *record.Command {
			use := &record.UseJoinToken{Id: id, SecretHash: hash, Key: append(make([]byte, 15), at)}
			return &record.Command{NowUnixMs: int64(at), Body: &record.Command_UseJoinToken{UseJoinToken: use}}
		}
		m.mustApply(join(100))
		if r := m.applyOne(join(101)); protocol.Kind(r.Kind) != want {
			t.Errorf("at level %d: %v", level, r)
		}
	}
}
