package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// importStep brings a delete marker, a deletion or attributes from another store, and moves a cursor.
func (a *API) importStep(ctx context.Context, q *pb.ImportRequest) (*pb.ImportAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_Import{Import: q}})
	if err != nil {
		return nil, err
	}
	if step := q.GetStep(); step == pb.ImportRequest_MARKER || step == pb.ImportRequest_DELETE {
		a.cfg.Ended()
	}
	return &pb.ImportAnswer{Version: res.GetVersion()}, nil
}

// cursorList reads the newest state, because an importer goes on from there.
func (a *API) cursorList(ctx context.Context, q *pb.CursorListRequest) (*pb.CursorListAnswer, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, state.ListCursors)
}

// needsOfImport takes only operators, because an import sets dates and passes by the default retention. It does not
// ask the bucket's policy: that is for the source's writers, and operators could remove it.
func needsOfImport(d *decider) error { return d.requireOperator() }
