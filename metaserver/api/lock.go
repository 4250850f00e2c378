package api

import (
	"context"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// setLock changes the retention or the legal hold of an object version.
func (a *API) setLock(ctx context.Context, q *pb.LockRequest) (*pb.LockAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_SetLock{SetLock: q}})
	if err != nil {
		return nil, err
	}
	return &pb.LockAnswer{Version: res.GetVersion()}, nil
}

// breakGlass controls the emergency mode that permits cluster operations which object lock forbids. It requires a
// metaserver's own certificate, because object lock also protects against operators. The mode lasts an hour, instead of
// being a flag on each command, so that a blockserver can query whether it is active.
func (a *API) breakGlass(ctx context.Context, q *pb.LastResortRequest) (*pb.LastResortAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_LastResort{LastResort: q}})
	if err != nil {
		return nil, err
	}
	return &pb.LastResortAnswer{Version: res.GetVersion()}, nil
}

// checkFirstLock delays the registration of a node that reports that object lock has been used, while restored metadata
// is still at a feature level that would ignore the report. The level rises automatically.
func (a *API) checkFirstLock(ctx context.Context, q *pb.RegisterRequest) error {
	if q.GetFirstLock() == nil || a.cfg.Group().Leader != a.cfg.Self {
		return nil
	}
	cluster, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, struct{}{}, clusterRow)
	if err == nil && cluster.GetSettings().GetFeatureLevel() < 3 && !state.PresentVersion(cluster).Less(pbversion.From(q.GetHighestSeen())) {
		err = protocol.Errorf(protocol.Unavailable,
			"this node has recorded that the cluster uses object lock, which needs feature level 3; it can register when all metaservers support that")
	}
	return err
}
