package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// hold makes or renews a hold, which keeps blocks live for a running read or put.
func (a *API) hold(ctx context.Context, q *pb.HoldRequest) (*pb.HoldAnswer, error) {
	if err := a.checkBlocks(ctx, holdWithoutClaims{q}); err != nil {
		return nil, err
	}
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_Hold{Hold: q}})
	if err != nil {
		return nil, err
	}
	return &pb.HoldAnswer{Version: res.GetVersion()}, nil
}

// holdWithoutClaims is a claimant: a hold names blocks that have their copies already.
type holdWithoutClaims struct{ *pb.HoldRequest }

func (holdWithoutClaims) GetClaims() []*pb.Claim { return nil }

// holdRelease ends a hold. Only its client knows its id.
func (a *API) holdRelease(ctx context.Context, q *pb.HoldReleaseRequest) (*pb.HoldAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_ReleaseHold{ReleaseHold: &record.ReleaseHold{Hold: q.GetHold()}}})
	if err != nil {
		return nil, err
	}
	a.cfg.Ended()
	return &pb.HoldAnswer{Version: res.GetVersion()}, nil
}
