package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// commit makes an object visible under its name (reclamation.md, Commit).
func (a *API) commit(ctx context.Context, q *pb.CommitRequest) (*pb.CommitAnswer, error) {
	if err := checkInline(q); err != nil {
		return nil, err
	}
	if q.GetRemoves() != nil && q.GetPrecondition().GetKind() != pb.Precondition_IF_BOTH {
		return nil, invalidArgument("to delete another object too, a commit needs the precondition IF_BOTH")
	}
	if err := a.checkBlocks(ctx, q); err != nil {
		return nil, err
	}
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_Commit{Commit: q}})
	if err != nil {
		return nil, err
	}
	ans := res.GetCommit()
	if ans == nil {
		return nil, noBody("commit")
	}
	if ans.GetReplaced() || q.GetRemoves() != nil {
		a.cfg.Ended()
	}
	return ans, nil
}

// lookup returns an object's description, and its bytes or its blocks.
func (a *API) lookup(ctx context.Context, q *pb.LookupRequest) (*pb.LookupAnswer, error) {
	if err := checkLookup(q); err != nil {
		return nil, err
	}
	ans, err := read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, state.LookupObject)
	if err != nil {
		return nil, err
	}
	return ans, a.addPasses(ctx, ans)
}

// list returns one page of names. Without a limit, the page is as long as allowed.
func (a *API) list(ctx context.Context, q *pb.ListRequest) (*pb.ListAnswer, error) {
	if err := checkList(q); err != nil {
		return nil, err
	}
	if q.GetLimit() == 0 {
		q.Limit = protocol.MaxListPage
	}
	ans, err := read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, state.ListObjects)
	if err == nil {
		removeOwnBucket(q, ans)
	}
	return ans, err
}

// delete deletes objects by name. Each item of the answer has an error kind of its own.
func (a *API) delete(ctx context.Context, q *pb.DeleteRequest) (*pb.DeleteAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_Delete{Delete: q}})
	if err != nil {
		return nil, err
	}
	a.cfg.Ended()
	ans := res.GetDelete()
	if ans == nil {
		return nil, noBody("delete")
	}
	return ans, nil
}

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

// prefixList returns the progress of the jobs on prefixes: all, or those that the client's key may
// start.
func (a *API) prefixList(ctx context.Context, q *pb.PrefixListRequest) (*pb.PrefixListAnswer, error) {
	ans, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, state.ListPrefixJobs)
	if err == nil {
		removeForeignJobs(ctx, ans)
	}
	return ans, err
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

// audit returns one page of the audit log: what was deleted, by whom and why.
func (a *API) audit(ctx context.Context, q *pb.AuditRequest) (*pb.AuditAnswer, error) {
	if err := checkLevel(q.GetLevel()); err != nil {
		return nil, err
	}
	return read(ctx, a, q.GetLevel(), nil, q, state.ListAuditRows)
}

// noBody is the error for a result that lacks the answer to its command, which means that
// the state machine is broken.
func noBody(what string) error {
	return protocol.Errorf(protocol.Internal, "the result of %s has no body", what)
}
