package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// find returns one page of the objects that meet some conditions.
func (a *API) find(ctx context.Context, q *pb.FindRequest) (*pb.ListAnswer, error) {
	if err := checkList(&pb.ListRequest{Limit: q.GetLimit(), Level: q.GetLevel()}); err != nil {
		return nil, err
	}
	return read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, notingGap(state.FindObjects))
}

// needsOfFind requires, for a search by tags, permission to read the tags of the whole prefix. If single objects were
// filtered out instead, the page boundaries would still leak their tags.
func needsOfFind(d *decider, action access.Action, q *pb.FindRequest) error {
	if err := onListing(d, action, q); err != nil || len(q.GetTags()) == 0 {
		return err
	}
	return onPrefix(d, access.GetObjectTagging, q)
}
