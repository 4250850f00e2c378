package machine

import (
	"context"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestWhichMetaserversASpareReplaces(t *testing.T) {
	present, away := []*pb.MetaMember{{Id: "m1"}}, []*pb.MetaMember{{Id: "m1", Away: true}}
	for name, c := range map[string]struct {
		id, awayWhenFull string
		members          []*pb.MetaMember
		trouble          error
		want             bool
	}{
		"failed just now":        {id: "m1", members: present, trouble: syscall.EIO},
		"failed and away":        {id: "m1", members: away, trouble: syscall.EIO, want: true},
		"cut off":                {id: "m1", members: away},
		"joining":                {id: "m1", awayWhenFull: "m0"},
		"retired on a full disk": {id: "m1", awayWhenFull: "m1", want: true},
		"has space again":        {id: "m1", awayWhenFull: "m1", members: present},
		"a full spare":           {trouble: syscall.ENOSPC, want: true},
		"a spare without leader": {trouble: protocol.Errorf(protocol.Unavailable, "no leader")},
	} {
		m := openTwoDisks(t, protocol.ID{1})
		d := m.disks.All()[0]
		m.disks.Amend(func(r *disks.Record) { r.Entry(d.ID).Meta.ID = c.id })
		m.rolesOf(d).awayWhenFull = c.awayWhenFull
		m.metas[d], m.troubles[part{d.ID, roleMeta}] = nil, c.trouble
		if got, err := m.findReplaceable(c.members); err != nil || (len(got) == 1) != c.want {
			t.Errorf("%s: the replaceable disks are %v: %v", name, got, err)
		}
	}
}

type listedMembers []*pb.MetaMember

func (l listedMembers) Members(context.Context, bool) (*pb.MemberListAnswer, error) {
	return &pb.MemberListAnswer{Members: l}, nil
}

func TestASpareWaitsForAnotherThatReceivesTheMetadata(t *testing.T) {
	for name, c := range map[string]struct {
		isAway bool
		other  *pb.MetaMember
		want   bool
	}{
		"it receives":    {true, &pb.MetaMember{Id: "spare"}, true},
		"it has died":    {true, &pb.MetaMember{Id: "spare", Silent: true}, false},
		"it has joined":  {true, &pb.MetaMember{Id: "spare", ClientAddress: "b:7400"}, false},
		"nobody is away": {false, &pb.MetaMember{Id: "new"}, false},
	} {
		voter := &pb.MetaMember{Id: "m1", ClientAddress: "a:7400", Away: c.isAway}
		if got := isSpareJoining(t.Context(), listedMembers{voter, c.other}, []*pb.MetaMember{voter}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
