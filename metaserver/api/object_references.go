package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// references returns one page of a bucket's block references. Their counts reveal whether other tenants store the same content.
func (a *API) references(ctx context.Context, q *pb.ReferencesRequest) (*pb.ReferencesAnswer, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *pb.ReferencesRequest) (*pb.ReferencesAnswer, error) {
		now, err := a.readInstant(r)
		if err != nil {
			return nil, err
		}
		return state.ListReferences(r, q, now)
	})
}
