package api

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// setUpgrade holds the upgrade, ends the hold, or begins the finalization. It returns the state afterwards.
func (a *API) setUpgrade(ctx context.Context, to pb.Upgrade_State) (*pb.Upgrade, error) {
	if a.cfg.PlanUpgrade == nil {
		return nil, protocol.Errorf(protocol.Unsupported, "this metaserver does not manage upgrades")
	}
	cmd, err := a.cfg.PlanUpgrade(ctx, to)
	if err != nil {
		return nil, err
	}
	if cmd != nil {
		if _, err := a.propose(ctx, cmd); protocol.KindOf(err) == protocol.PreconditionFailed {
			return nil, protocol.Errorf(protocol.Busy, "the state of the upgrade changed at the same time; send the request again")
		} else if err != nil {
			return nil, err
		}
	}
	status, err := a.status(ctx, &pb.ClusterStatusRequest{Level: pb.Level_LEVEL_STALE})
	return status.GetUpgrade(), err
}
