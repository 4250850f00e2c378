package api

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/release"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// describeMembers adds to each member what this server observes: whether it leads, has a
// vote, and responds.
func (g Group) describeMembers(members []*pb.MetaMember) {
	for _, m := range members {
		m.Leader = m.GetId() == g.Leader
		m.Voter = slices.Contains(g.Voters, m.GetId())
		silence, silent := g.Silent[m.GetId()]
		m.Silent, m.Silence, m.WhySilent, m.Away = silent, silence.Reason, silence.Why, silence.Away
		m.BadLinks = g.BadLinks[m.GetId()]
		if !silence.Since.IsZero() {
			m.SilentSinceUnixMs = silence.Since.UnixMilli()
		}
	}
}

// memberList lists the metaservers that are in the log, and the members of the group whose
// addresses the log does not have yet.
func (a *API) memberList(ctx context.Context, q *pb.MemberListRequest) (*pb.MemberListAnswer, error) {
	if err := checkLevel(q.GetLevel()); err != nil {
		return nil, err
	}
	known, err := readAnyway(ctx, a, q.GetLevel(), nil, struct{}{}, readStatus)
	if err != nil {
		return nil, err
	}
	ans := &pb.MemberListAnswer{Members: known.GetMembers(), AnsweredBy: a.cfg.Self, Device: a.cfg.Device, Release: release.Name()}
	ans.SupportedLevel = state.FeatureLevel
	ans.IsStopping = a.cfg.IsStopping()
	if a.cfg.Repairs != nil && isOperator(ctx) {
		ans.Repairs = a.cfg.Repairs(ctx, a.cfg.Self, "")
	}
	group := a.cfg.Group()
	for _, id := range group.Members {
		if !slices.ContainsFunc(ans.Members, func(m *pb.MetaMember) bool { return m.GetId() == id }) {
			ans.Members = append(ans.Members, &pb.MetaMember{Id: id})
		}
	}
	group.describeMembers(ans.Members)
	a.addSharedDisks(ctx, q, ans.Members)
	return ans, nil
}

func (a *API) memberRemove(ctx context.Context, q *pb.MemberRemoveRequest) (*pb.MemberRemoveAnswer, error) {
	return a.cfg.Members.Remove(ctx, q.GetId(), q.GetAcceptRisk())
}

func (a *API) memberTransfer(ctx context.Context, q *pb.MemberTransferRequest) (*pb.MemberTransferAnswer, error) {
	return a.cfg.Members.Transfer(ctx, q.GetTo())
}

func readStatus(r state.Reader, _ struct{}) (*pb.ClusterStatus, error) {
	ans, err := state.Status(r)
	if err == nil {
		err = addLastBackup(r, ans)
	}
	return ans, err
}
