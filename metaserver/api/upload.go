package api

import (
	"context"

	"github.com/ashlar/ashlar/internal/draw"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// uploadCreate begins an object that is too large for one log entry. The upload's id is
// drawn here. A retry of the same call returns the id that the first try has drawn.
func (a *API) uploadCreate(ctx context.Context, q *pb.UploadCreateRequest) (*pb.UploadCreateAnswer, error) {
	cmd := &record.CreateUpload{Call: q.GetCall(), Upload: draw.IDBytes(), Bucket: q.GetBucket(), Part: q.GetPart()}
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

// uploadAppend adds the next page of blocks and references them.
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

// uploadCopy adds the next page, with blocks that other objects have.
func (a *API) uploadCopy(ctx context.Context, q *pb.UploadCopyRequest) (*pb.UploadAppendAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_CopyPage{CopyPage: q}})
	if err != nil {
		return nil, err
	}
	return &pb.UploadAppendAnswer{Version: res.GetVersion()}, nil
}

// uploadAbort ends an upload that was not committed as an object.
func (a *API) uploadAbort(ctx context.Context, q *pb.UploadAbortRequest) (*pb.UploadAbortAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_AbortUpload{AbortUpload: q}})
	if err != nil {
		return nil, err
	}
	a.cfg.Ended()
	return &pb.UploadAbortAnswer{Version: res.GetVersion()}, nil
}
