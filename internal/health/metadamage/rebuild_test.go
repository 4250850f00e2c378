package metadamage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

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

func TestARebuildNeedsACommitAndRoom(t *testing.T) {
	refused := errors.New("no quorum")
	for name, c := range map[string]struct {
		isSilent bool
		commit   error
		oldFiles int
		want     bool
	}{
		"a quorum works":            {true, nil, MaxRebuilds - 1, true},
		"the leader cannot commit":  {true, refused, 0, false},
		"the member responds":       {false, nil, 0, false},
		"too many were moved aside": {true, nil, MaxRebuilds, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := Rebuild{
				Member: "old", Damage: New(Table, "", errors.New("bit rot")), Name: filepath.Join(t.TempDir(), "meta"),
				Commit: func(context.Context) error { return c.commit },
				ListMembers: func(context.Context) (*pb.MemberListAnswer, error) {
					return &pb.MemberListAnswer{AnsweredBy: "a", Members: []*pb.MetaMember{{Id: "a", Leader: true}, {Id: "old", Silent: c.isSilent}}}, nil
				},
			}
			for n := range c.oldFiles {
				if err := os.Mkdir(asidePath(r.Name, n+1), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			_, err := r.AwaitQuorum(t.Context())
			if (err == nil) != c.want || errors.Is(err, ErrRebuiltTooOften) != (c.oldFiles == MaxRebuilds) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
