package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// contents returns a page of the blocks of all objects. The leader responds.
func (a *API) contents(ctx context.Context, q *pb.ContentsRequest) (*pb.ContentsAnswer, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, state.ListContents)
}
