package metaserver_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// silentMembers returns the members that do not respond, according to both the status and
// the list of members.
func (g *group) silentMembers() (ids []string, since int64) {
	g.t.Helper()
	list := &pb.MemberListAnswer{}
	g.mustCall(protocol.PathMemberList, &pb.MemberListRequest{}, list)
	for i, m := range g.status().GetMembers() {
		if m.GetSilent() && list.GetMembers()[i].GetSilent() {
			ids, since = append(ids, m.GetId()), m.GetSilentSinceUnixMs()
		}
	}
	return ids, since
}

// A metaserver that is down is shown as silent, with the time since when. When it is back,
// it is shown as a voter.
func TestASilentMember(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 3, nil)
	gone := slices.Index(g.servers, g.followers()[0])
	id, before := g.servers[gone].ID(), time.Now().Add(-time.Minute)
	g.stop(gone)
	wait.Until(g.t, "it is silent", func() bool {
		ids, since := g.silentMembers()
		return slices.Equal(ids, []string{id}) && time.UnixMilli(since).After(before)
	})
	if _, metrics := curl(t, "GET", "http://"+g.leader().AdminAddr()+"/metrics", "", ""); !containsLine(metrics, "ashlar_meta_raft_silent_members 1") {
		t.Error("the metrics do not count it")
	}
	g.start(gone)
	wait.Until(g.t, "it answers again", func() bool { ids, _ := g.silentMembers(); return len(ids) == 0 })
}

// The removal of a metaserver is refused if the others could not go on without it.
// Repeating a removal does no harm.
func TestRemovalsAreJudged(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 3, nil)
	remove := func(id string, risk bool) (*pb.MemberRemoveAnswer, error) {
		ans := &pb.MemberRemoveAnswer{}
		return ans, g.callLeader(protocol.PathMemberRemove, &pb.MemberRemoveRequest{Id: id, AcceptRisk: risk}, ans)
	}
	one, other := g.followers()[0], g.followers()[1]
	if _, err := remove(one.ID(), false); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("a third of three that answer: %v", err)
	}
	g.stop(slices.Index(g.servers, one))
	if _, err := remove(other.ID(), true); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("one of the last two, with the risk accepted: %v", err)
	}
	for _, absent := range []bool{false, true} {
		if ans, err := remove(one.ID(), false); err != nil || ans.GetAbsent() != absent || ans.GetVoters() != 2 || ans.GetAnswering() != 2 {
			t.Errorf("the one that is gone (before: %v): %v, %v", absent, ans, err)
		}
	}
	// On a busy machine, an election may follow and undo the transfer.
	wait.Until(g.t, "a follower leads after a transfer to it", func() bool {
		next := g.followers()[0]
		g.mustCall(protocol.PathMemberTransfer, &pb.MemberTransferRequest{To: next.ID()}, &pb.MemberTransferAnswer{})
		return g.leader() == next
	})
	if err := g.callLeader(protocol.PathMemberTransfer, &pb.MemberTransferRequest{To: "nobody"}, &pb.MemberTransferAnswer{}); protocol.KindOf(err) != protocol.NotFound {
		t.Errorf("a transfer to nobody: %v", err)
	}
}

func containsLine(text, line string) bool {
	return slices.Contains(strings.Split(text, "\n"), line)
}
