package giveup

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// releaseTimeout bounds AwaitRelease, and releasePoll is the pause between two of its requests.
const releaseTimeout, releasePoll = time.Minute, 200 * time.Millisecond

// AwaitRelease waits until `ashlar server` has taken the metaserver on the disk of a removed node out of the Raft group.
// Until then, the quorum may need that disk. It returns the id of that metaserver if the machine keeps it.
func AwaitRelease(ctx context.Context, c damage.Asker, node uint32) (kept string, err error) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	for id := ""; ; {
		var list pb.MemberListAnswer
		err := c.Ask(ctx, protocol.PathMemberList, &pb.MemberListRequest{WithDisks: true}, &list)
		if err != nil {
			return "", errNotReleased(node, err)
		}
		member := findOnDisk(list.GetMembers(), node, id)
		switch {
		case member.GetDisk().GetIsKept():
			return member.GetId(), nil
		case member != nil:
			id = member.GetId()
		case !lacksResponse(list.GetMembers()):
			return "", nil
		}
		if !sleep.For(ctx, releasePoll) {
			return "", errNotReleased(node, ctx.Err())
		}
	}
}

// findOnDisk returns the member on the disk of node, or nil. known is the one that was found before, and may be silent now.
func findOnDisk(members []*pb.MetaMember, node uint32, known string) *pb.MetaMember {
	for _, m := range members {
		hasFallenSilent := m.GetId() == known && m.GetDisk() == nil
		if m.GetDisk().GetNode() == node || hasFallenSilent {
			return m
		}
	}
	return nil
}

// lacksResponse reports whether the leader has asked a member for its disk in vain. Only `ashlar server` asks.
func lacksResponse(members []*pb.MetaMember) bool {
	hasAsked := slices.ContainsFunc(members, func(m *pb.MetaMember) bool { return m.GetDisk() != nil })
	return hasAsked && slices.ContainsFunc(members, func(m *pb.MetaMember) bool {
		return m.GetMachine() != "" && !m.GetSilent() && m.GetDisk() == nil
	})
}

func errNotReleased(node uint32, cause error) error {
	return protocol.Errorf(protocol.UnknownOutcome,
		"node %d was removed, but the metaserver on its disk may still vote; keep the disk, and run the command again: %w", node, cause)
}
