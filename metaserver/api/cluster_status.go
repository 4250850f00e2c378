package api

import (
	"context"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver/mirror"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// status returns the cluster status from the metadata, even if that was rolled back. It adds this server's own
// observations: the current leader, which nodes respond to pings, and how many bad block copies readers have reported.
func (a *API) status(ctx context.Context, q *pb.ClusterStatusRequest) (*pb.ClusterStatus, error) {
	if err := checkLevel(q.GetLevel()); err != nil {
		return nil, err
	}
	ans, err := readAnyway(ctx, a, q.GetLevel(), nil, struct{}{}, readStatus)
	if err != nil {
		return nil, err
	}
	group := a.cfg.Group()
	group.describeMembers(ans.GetMembers())
	ans.Mirror = mirror.Describe(ans)
	ans.MetaserversFull = group.Refused != ""
	level := q.GetLevel()
	if a.cfg.WhyReadOnly() != nil {
		level = pb.Level_LEVEL_STALE // no leader will come to add its observations
	}
	if err := a.cfg.Work.DescribeCluster(ctx, level, ans); err != nil {
		return nil, err
	}
	if ans.AuthorityChange != nil && a.cfg.Authority != nil {
		waits, known := a.cfg.Authority.WaitsFor()
		ans.AuthorityChange.WaitsFor, ans.AuthorityChange.Complete = waits, known && len(waits) == 0
	}
	if ans.AccessRules, err = a.AccessRules(ctx); err != nil {
		return nil, err
	}
	ans.AnsweredBy, ans.SupportedLevel, ans.Padding = a.cfg.Self, state.FeatureLevel, q.GetPadding()
	ans.Reports = a.reports.count()
	if !isOperator(ctx) {
		hideReasons(ans)
		ans.RecoveryPublicKey = nil
	}
	return ans, nil
}

// hideReasons removes the reasons why servers are unreachable, which can name folders and certificates. A node that has
// responded keeps the code of its reason. Doctor would otherwise take it for a node that gets no connections from the
// leader, and advise opening a firewall.
func hideReasons(s *pb.ClusterStatus) {
	for _, n := range s.GetNodes() {
		code := n.GetSilence()
		hideReasonsOf(n)
		if !advice.IsUnanswered(code) {
			n.Silence, n.WhySilent = code, "it cannot be used; an operator's `ashlar doctor` says why"
		}
	}
	for _, m := range s.GetMembers() {
		m.WhySilent, m.Silence, m.BadLinks = "", pb.Link_NONE, nil
	}
}

func hideReasonsOf(n *pb.BlockNode) {
	n.WhySilent, n.WhySlow, n.InventoryProblem = "", "", ""
	n.Silence, n.BadLinks = pb.Link_NONE, nil
}
