package machine

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOnlyALeaderCanMissADamagedMember(t *testing.T) {
	leader, silent := &pb.MetaMember{Id: "leader", Leader: true}, &pb.MetaMember{Id: "old", Silent: true}
	for name, c := range map[string]struct {
		by                 string
		members            []*pb.MetaMember
		isMissed, isMember bool
	}{
		"it is silent":          {"leader", []*pb.MetaMember{leader, silent}, true, true},
		"it was replaced":       {"leader", []*pb.MetaMember{leader}, true, false},
		"a follower responds":   {"other", []*pb.MetaMember{leader, {Id: "other"}, silent}, false, false},
		"nobody leads":          {"other", []*pb.MetaMember{{Id: "other"}, silent}, false, false},
		"its original responds": {"leader", []*pb.MetaMember{leader, {Id: "old"}}, false, false},
		"its original leads":    {"old", []*pb.MetaMember{{Id: "old", Leader: true}}, false, false},
	} {
		isMember, err := checkMissed(&pb.MemberListAnswer{AnsweredBy: c.by, Members: c.members}, "old")
		if (err == nil) != c.isMissed || isMember != c.isMember {
			t.Errorf("%s: member %v, %v", name, isMember, err)
		}
	}
}
