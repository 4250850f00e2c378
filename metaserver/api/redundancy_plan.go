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
		return a.planWithSpace(ctx, func(p *space.Planner) (*pb.RedundancyPlan, error) { return p.PlanCluster(q.GetCluster()) })
	}
	cmd, _, err := a.preparePutBucket(ctx, q.GetBucket())
	if err != nil {
		return nil, err
	}
	return a.planWithSpace(ctx, func(p *space.Planner) (*pb.RedundancyPlan, error) { return p.PlanBucket(cmd) })
}

// approveRedundancy refuses a command that its plan refuses.
func (a *API) approveRedundancy(ctx context.Context, cmd *record.PutBucket) error {
	_, err := a.planWithSpace(ctx, func(p *space.Planner) (*pb.RedundancyPlan, error) {
		plan, err := p.PlanBucket(cmd)
		if err == nil && cmd.MayWeaken && plan.MoreBytes == 0 && !cmd.Convert {
			// The consent is for objects that have kept more copies from an earlier setting.
			err = p.CheckLowering()
		}
		cmd.MayWeaken = cmd.MayWeaken || plan.GetText() != "" && p.IsOnEveryNode(cmd)
		return plan, err
	})
	return err
}

func (a *API) planWithSpace(ctx context.Context, plan func(*space.Planner) (*pb.RedundancyPlan, error)) (*pb.RedundancyPlan, error) {
	if a.cfg.Group().Leader != a.cfg.Self {
		return nil, protocol.Errorf(protocol.NotLeader, "only the leader knows the free space")
	}
	disksOf := func(node uint32) []*pb.DiskStatus { return a.cfg.Observed(protocol.NodeID(node)).Disks }
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, struct{}{}, func(r state.Reader, _ struct{}) (*pb.RedundancyPlan, error) {
		planner, err := space.NewPlanner(r, disksOf)
		if err != nil {
			return nil, err
		}
		return plan(planner)
	})
}
