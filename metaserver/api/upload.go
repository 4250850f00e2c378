package api

import (
	"context"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// uploadCreate starts a staged upload, for an object whose block list is too large for one Raft log entry. The server
// generates the upload id; a retry of the same call returns the same id.
func (a *API) uploadCreate(ctx context.Context, q *pb.UploadCreateRequest) (*pb.UploadCreateAnswer, error) {
	cmd := &record.CreateUpload{Call: q.GetCall(), Upload: securerandom.IDBytes(), Bucket: q.GetBucket(), Part: q.GetPart()}
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_CreateUpload{CreateUpload: cmd}})
	if err != nil {
		return nil, err
	}
	ans := res.GetCreateUpload()
	if ans == nil {
		return nil, noBody("upload/create")
	}
	return ans, nil
}

// uploadAppend appends the next batch of the block list to a staged upload, and takes references on those blocks.
func (a *API) uploadAppend(ctx context.Context, q *pb.UploadAppendRequest) (*pb.UploadAppendAnswer, error) {
	if err := a.checkBlocks(ctx, q); err != nil {
		return nil, err
	}
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_AppendUpload{AppendUpload: q}})
	if err != nil {
		return nil, err
	}
	return &pb.UploadAppendAnswer{Version: res.GetVersion()}, nil
}

// uploadCopy appends blocks of existing objects to a staged upload, as the next batch of its block list.
func (a *API) uploadCopy(ctx context.Context, q *pb.UploadCopyRequest) (*pb.UploadAppendAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_CopyPage{CopyPage: q}})
	if err != nil {
		return nil, err
	}
	return &pb.UploadAppendAnswer{Version: res.GetVersion()}, nil
}

// uploadAbort discards a staged upload that has not been committed as an object.
func (a *API) uploadAbort(ctx context.Context, q *pb.UploadAbortRequest) (*pb.UploadAbortAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_AbortUpload{AbortUpload: q}})
	if err != nil {
		return nil, err
	}
	a.cfg.Ended()
	return &pb.UploadAbortAnswer{Version: res.GetVersion()}, nil
}
