package giveup

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// memberLists responds with each list in turn, and then repeats the last one.
type memberLists struct {
	lists [][]*pb.MetaMember
	asked int
}

func (l *memberLists) Ask(_ context.Context, _ string, _, response rpc.Message) error {
	response.(*pb.MemberListAnswer).Members = l.lists[min(l.asked, len(l.lists)-1)]
	l.asked++
	return nil
}

func TestARemovalWaitsForTheVoteOfItsDisk(t *testing.T) {
	member := func(id string, disk *pb.SharedDisk, isSilent bool) *pb.MetaMember {
		return &pb.MetaMember{Id: id, Machine: "here", Disk: disk, Silent: isSilent}
	}
	other, votes := member("a", &pb.SharedDisk{Node: 1}, false), member("b", &pb.SharedDisk{Node: 2}, false)
	late, silent, kept := member("b", nil, false), member("b", nil, true), member("b", &pb.SharedDisk{Node: 2, IsKept: true}, false)
	for name, c := range map[string]struct {
		lists [][]*pb.MetaMember
		kept  string
		kind  protocol.Kind
	}{
		"the vote leaves":        {lists: [][]*pb.MetaMember{{other, votes}, {other, silent}, {other}}},
		"a response is late":     {lists: [][]*pb.MetaMember{{other, late}, {other, votes}, {other}}},
		"the disk is dead":       {lists: [][]*pb.MetaMember{{other, silent}}},
		"the leader runs 0.7":    {lists: [][]*pb.MetaMember{{member("a", nil, false), late}}},
		"the machine keeps it":   {lists: [][]*pb.MetaMember{{other, votes}, {other, kept}}, kept: "b"},
		"the vote never leaves":  {lists: [][]*pb.MetaMember{{other, votes}}, kind: protocol.UnknownOutcome},
		"the server has stopped": {lists: [][]*pb.MetaMember{{other, votes}, {other, silent}}, kind: protocol.UnknownOutcome},
	} {
		synctest.Test(t, func(t *testing.T) {
			leader := &memberLists{lists: c.lists}
			kept, err := AwaitRelease(t.Context(), leader, 2)
			if kept != c.kept || protocol.KindOf(err) != c.kind || leader.asked < len(c.lists) {
				t.Errorf("%s: after %d requests, %q is kept, and the error is %v", name, leader.asked, kept, err)
			}
		})
	}
}
