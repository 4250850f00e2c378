package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// commit makes an object visible under its name (reclamation.md, Commit).
func (a *API) commit(ctx context.Context, q *pb.CommitRequest) (*pb.CommitAnswer, error) {
	a.cfg.Users.NoteRequest()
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
	if ans.GetReplaced() || q.GetRemoves() != nil || ans.GetVersionId() == protocol.NullVersionID {
		a.cfg.Ended()
	}
	return ans, nil
}

// setAttributes changes the tags or the ACL of an object.
func (a *API) setAttributes(ctx context.Context, q *pb.AttributesRequest) (*pb.AttributesAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_SetAttributes{SetAttributes: q}})
	if err != nil {
		return nil, err
	}
	return &pb.AttributesAnswer{Version: res.GetVersion()}, nil
}

// lookup returns an object's description, and its bytes or its blocks.
func (a *API) lookup(ctx context.Context, q *pb.LookupRequest) (*pb.LookupAnswer, error) {
	a.cfg.Users.NoteRequest()
	if err := checkLookup(q); err != nil {
		return nil, err
	}
	ans, err := read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, explainingMiss(deciderOf(ctx).lookUpObject))
	if err != nil {
		return nil, err
	}
	if !q.GetKnowsEncrypted() && protocol.IsEncrypted(ans.GetObject().GetUserMetadata()) {
		return nil, protocol.RefuseEncrypted(q.GetBucket(), q.GetName())
	}
	if q.GetVersionId() != "" {
		q.VersionId = ans.GetObject().GetVersionId() // as findOwnID does
	}
	deciderOf(ctx).hideLock(q, ans.GetObject())
	deciderOf(ctx).hideAttributes(q, ans.GetObject())
	return ans, a.addPasses(ctx, ans)
}

// list returns one page of an object listing. If the request sets no limit, the maximum page size applies.
func (a *API) list(ctx context.Context, q *pb.ListRequest) (*pb.ListAnswer, error) {
	a.cfg.Users.NoteRequest()
	if err := checkList(q); err != nil {
		return nil, err
	}
	if q.GetLimit() == 0 {
		q.Limit = protocol.MaxListPage
	}
	if q.GetBucket() == "" {
		return read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, deciderOf(ctx).listBucketNames)
	}
	return read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, notingGap(deciderOf(ctx).listObjects))
}

// delete deletes objects by name. Each item of the response has an error kind of its own.
func (a *API) delete(ctx context.Context, q *pb.DeleteRequest) (*pb.DeleteAnswer, error) {
	return a.proposeDelete(ctx, &record.Command{Body: &record.Command_Delete{Delete: q}})
}

func (a *API) proposeDelete(ctx context.Context, cmd *record.Command) (*pb.DeleteAnswer, error) {
	res, err := a.propose(ctx, cmd)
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
