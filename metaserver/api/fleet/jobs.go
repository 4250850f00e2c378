package fleet

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/dispatch/health"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// JobList lists the jobs that move blocks and those on prefixes. The leader answers,
// because only it has measured their speeds.
func (v *Verbs) JobList(ctx context.Context, q *pb.JobListRequest) (*pb.JobListAnswer, error) {
	ans := &pb.JobListAnswer{}
	err := v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader) (err error) {
		ans.Version, err = currentVersion(r)
		return err
	})
	if err == nil {
		ans.Jobs, err = v.cfg.Leader.Jobs(ctx, q.GetEnded())
	}
	return ans, err
}

// JobCancel cancels a job. A sweep marks no more blocks, a drain is taken back, and a
// job on a prefix stops. Blocks that were marked are still moved, and what was deleted,
// copied or moved stays so.
func (v *Verbs) JobCancel(ctx context.Context, q *pb.JobCancelRequest) (*pb.JobCancelAnswer, error) {
	cmd, err := v.cancelCommand(ctx, q.GetId())
	if err != nil {
		return nil, err
	}
	res, err := v.cfg.Propose(ctx, cmd)
	if protocol.KindOf(err) == protocol.Changed {
		err = protocol.Errorf(protocol.Changed, "%s; try again", errorDetail(err))
	}
	if err != nil {
		return nil, err
	}
	v.cfg.Leader.StartRound()
	return &pb.JobCancelAnswer{Version: res.GetVersion()}, nil
}

// cancelCommand returns the command that cancels the job with this id.
func (v *Verbs) cancelCommand(ctx context.Context, id string) (*record.Command, error) {
	if _, begun, ok := protocol.ParsePrefixJobID(id); ok {
		job := &pb.Version{Generation: begun.Generation, Counter: begun.Counter}
		return &record.Command{Body: &record.Command_CancelPrefixJob{CancelPrefixJob: &record.CancelPrefixJob{Job: job}}}, nil
	}
	sweep, node, err := health.ParseID(id)
	if err != nil {
		return nil, err
	}
	if node != 0 {
		return v.cancelDrainCommand(ctx, node)
	}
	return &record.Command{Body: &record.Command_CancelSweep{CancelSweep: &record.CancelSweep{Sweep: sweep}}}, nil
}

func (v *Verbs) cancelDrainCommand(ctx context.Context, node uint32) (*record.Command, error) {
	plan, err := v.LayoutPlan(ctx, &pb.LayoutPlanRequest{Changes: []*pb.NodeChange{{Node: node, Kind: pb.NodeChange_CANCEL_DRAIN}}})
	if err != nil {
		return nil, err
	}
	return &record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		IfLayoutVersion: plan.GetLayoutVersion(), Changes: plan.GetChanges(), Algorithm: plan.GetAlgorithm(), TableDigest: plan.GetTableDigest(),
		Reason: "job " + health.DrainID(node) + " was canceled",
	}}}, nil
}
