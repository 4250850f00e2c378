package api

import (
	"context"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// firstLockLevel is the feature level from which the state heeds a node's report that object lock has been used.
const firstLockLevel = 3

// refuseDuringMigration keeps requests out of the log while the store is below featurelevel.Floor. So no handler needs to
// know what lower levels lack. Members join, leave and start a generation without passing here.
func (a *API) refuseDuringMigration(ctx context.Context, cmd *record.Command) error {
	if a.isMigrated.Load() {
		return nil
	}
	var cluster *record.Cluster
	for _, consistency := range []pb.Level{pb.Level_LEVEL_STALE, pb.Level_LEVEL_LINEARIZABLE} {
		var err error
		cluster, err = readAnyway(ctx, a, consistency, nil, struct{}{}, clusterRow)
		if err != nil {
			return err
		}
		if cluster.GetSettings().GetFeatureLevel() >= featurelevel.Floor {
			a.isMigrated.Store(true)
			return nil
		}
	}
	if !featurelevel.NeedsMigration(cluster.GetSettings().GetFeatureLevel()) || a.mayRegisterEarly(cmd.GetRegister(), cluster) {
		return nil
	}
	return featurelevel.RefuseUntilMigrated()
}

// mayRegisterEarly reports whether a node may register before the migration has ended. With TLS, it serves no reads until
// it has registered. It first waits for a while, because a lower level does not record its machine.
func (a *API) mayRegisterEarly(q *pb.RegisterRequest, cluster *record.Cluster) bool {
	switch {
	case q == nil:
		return false
	case state.PresentVersion(cluster).Less(pbversion.From(q.GetHighestSeen())):
		return true // The metadata was rolled back, which the log must learn before new changes hide the gap.
	case a.cfg.Group().Led < SettleTime:
		return false
	}
	return cluster.GetSettings().GetFeatureLevel() >= firstLockLevel || q.GetFirstLock() == nil
}
