package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/space"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// redundancyPlan says what a request for a bucket or the cluster would do to the existing data.
func (a *API) redundancyPlan(ctx context.Context, q *pb.RedundancyPlanRequest) (*pb.RedundancyPlan, error) {
	switch {
	case (q.GetBucket() == nil) == (q.GetCluster() == nil):
		return nil, protocol.Errorf(protocol.InvalidArgument, "a plan must be for either a bucket or the cluster")
	case q.GetCluster() != nil:
		return planWithSpace(ctx, a, func(p *space.Planner) (*pb.RedundancyPlan, error) { return p.PlanCluster(q.GetCluster()) })
	}
	cmd, _, err := a.preparePutBucket(ctx, q.GetBucket())
	if err != nil {
		return nil, err
	}
	return planWithSpace(ctx, a, func(p *space.Planner) (*pb.RedundancyPlan, error) { return p.PlanBucket(cmd) })
}

// approveRedundancy refuses a command that its plan refuses, and says whether its conversion may weaken objects.
func (a *API) approveRedundancy(ctx context.Context, cmd *record.PutBucket) (mayWeaken bool, err error) {
	return planWithSpace(ctx, a, func(p *space.Planner) (bool, error) {
		plan, err := p.PlanBucket(cmd)
		if err == nil && cmd.MayWeaken && plan.MoreBytes == 0 && !cmd.Convert {
			// The consent is for objects that have kept more copies from an earlier setting.
			err = p.CheckLowering()
		}
		goesToEveryNode := plan.GetText() != "" && p.IsOnEveryNode(cmd)
		return cmd.MayWeaken || goesToEveryNode, err
	})
}

func planWithSpace[A any](ctx context.Context, a *API, plan func(*space.Planner) (A, error)) (none A, _ error) {
	if a.cfg.Group().Leader != a.cfg.Self {
		return none, protocol.Errorf(protocol.NotLeader, "only the leader knows the free space")
	}
	disksOf := func(node uint32) []*pb.DiskStatus { return a.cfg.Observed(protocol.NodeID(node)).Disks }
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, struct{}{}, func(r state.Reader, _ struct{}) (A, error) {
		planner, err := space.NewPlanner(r, disksOf)
		if err != nil {
			return none, err
		}
		return plan(planner)
	})
}
