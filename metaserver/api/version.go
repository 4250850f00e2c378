package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// versionList returns one page of object versions and delete markers.
func (a *API) versionList(ctx context.Context, q *pb.VersionListRequest) (*pb.VersionListAnswer, error) {
	if err := checkList(&pb.ListRequest{Limit: q.GetLimit(), Level: q.GetLevel()}); err != nil {
		return nil, err
	}
	return read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, notingGap(state.ListVersions))
}

// versionDelete is delete for items that may have version ids.
func (a *API) versionDelete(ctx context.Context, q *pb.DeleteRequest) (*pb.DeleteAnswer, error) {
	return a.proposeDelete(ctx, &record.Command{Body: &record.Command_DeleteVersions{DeleteVersions: q}})
}

// fingerprints returns one page of the fingerprints of a bucket's versions.
func (a *API) fingerprints(ctx context.Context, q *pb.FingerprintRequest) (*pb.FingerprintAnswer, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, state.ListFingerprints)
}
