package api

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// prefixDelete starts a job that deletes all objects with a prefix. The leader carries it
// out in steps. The version of its log entry identifies the job.
func (a *API) prefixDelete(ctx context.Context, q *pb.DeletePrefixRequest) (*pb.DeletePrefixAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: q}})
	if err != nil {
		return nil, err
	}
	a.cfg.Ended()
	return &pb.DeletePrefixAnswer{Job: res.GetVersion()}, nil
}

// prefixCopy starts a job that copies or moves all objects with a prefix, as prefixDelete does.
func (a *API) prefixCopy(ctx context.Context, q *pb.CopyPrefixRequest) (*pb.CopyPrefixAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: q}})
	if err != nil {
		return nil, err
	}
	a.cfg.Ended()
	return &pb.CopyPrefixAnswer{Job: res.GetVersion()}, nil
}

// maxCheckedNames is the size of a page of prefixCheck.
const maxCheckedNames = 4096

// prefixCheck examines one page of the objects of a job that the client is about to start.
func (a *API) prefixCheck(ctx context.Context, q *pb.PrefixCheckRequest) (*pb.PrefixCheckAnswer, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *pb.PrefixCheckRequest) (*pb.PrefixCheckAnswer, error) {
		return state.PrecheckJob(r, q, deciderOf(ctx).check, a.cfg.Now().UnixMilli(), maxCheckedNames)
	})
}

// needsOfPrefixCheck decides as for the request that starts the job, and leaves in d.check what that command would carry.
func needsOfPrefixCheck(d *decider, action access.Action, q *pb.PrefixCheckRequest) error {
	d.check = &record.AccessCheck{Owner: d.caller.Owner}
	if fork := q.GetFork(); fork != nil {
		return cmp.Or(needsOfBucketFork(d, access.CreateBucket, fork), d.guardMove(fork))
	}
	cmd := state.CommandOfPrecheck(q)
	if past := cmp.Or(cmd.GetCopyPast(), cmd.GetUndo()); past != nil {
		return cmp.Or(needsOfCopyPast(d, action, past), d.guardMove(past))
	}
	present := cmd.GetCopyPrefix()
	return cmp.Or(needsOfPrefixCopy(d, action, present), d.guardMove(present))
}

// prefixList returns the progress of the jobs on prefixes: all, or those that the client's key may
// start.
func (a *API) prefixList(ctx context.Context, q *pb.PrefixListRequest) (*pb.PrefixListAnswer, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *pb.PrefixListRequest) (*pb.PrefixListAnswer, error) {
		ans, err := state.ListPrefixJobs(r, q)
		if err == nil && !isOperator(ctx) {
			err = deciderOf(ctx).removeForeignJobs(r, ans)
			for _, j := range ans.GetJobs() {
				deciderOf(ctx).hideForeignNames(j.GetCopy().GetUndo().GetWho())
			}
		}
		return ans, err
	})
}

// prefixCancel cancels a job on a prefix. What it has done stays done.
func (a *API) prefixCancel(ctx context.Context, q *pb.PrefixCancelRequest) (*pb.PrefixCancelAnswer, error) {
	if err := a.checkOwnJob(ctx, q.GetJob()); err != nil {
		return nil, err
	}
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_CancelPrefixJob{CancelPrefixJob: &record.CancelPrefixJob{Job: q.GetJob()}}})
	if err != nil {
		return nil, err
	}
	a.cfg.Ended()
	return &pb.PrefixCancelAnswer{Version: res.GetVersion()}, nil
}

// checkOwnJob returns NotFound if the client may not cancel this job on a prefix.
func (a *API) checkOwnJob(ctx context.Context, job *pb.Version) error {
	if isOperator(ctx) {
		return nil
	}
	seen, err := a.prefixList(ctx, &pb.PrefixListRequest{Job: job})
	if err != nil || job != nil && len(seen.GetJobs()) > 0 {
		return err
	}
	if may, err := a.mayCancelFork(ctx, job); may || err != nil {
		return err
	}
	return protocol.Errorf(protocol.NotFound, "there is no such job on a prefix, or the key may not see it")
}
