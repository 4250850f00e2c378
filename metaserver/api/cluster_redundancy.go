package api

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// clusterSet changes the cluster's replication factor and quorum. An empty request only reads them. It
// returns Changed if the settings change at the same time.
func (a *API) clusterSet(ctx context.Context, q *pb.ClusterSetRequest) (*pb.ClusterSetAnswer, error) {
	cluster, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, struct{}{}, clusterRow)
	if err != nil {
		return nil, err
	}
	asked := &pb.ClusterSetRequest{Redundancy: q.GetRedundancy(), Quorum: q.GetQuorum(), AutoRedundancy: q.GetAutoRedundancy(), AutoQuorum: q.GetAutoQuorum()}
	if proto.Size(asked) > 0 {
		if _, err := a.redundancyPlan(ctx, &pb.RedundancyPlanRequest{Cluster: q}); err != nil {
			return nil, err
		}
	}
	if q.GetRequireEncryption() {
		if err := a.requireEncryption(ctx); err != nil {
			return nil, err
		}
	}
	if q.GetNewBuckets() != nil {
		if _, err := a.propose(ctx, &record.Command{Body: &record.Command_SetNewBuckets{SetNewBuckets: q.GetNewBuckets()}}); err != nil {
			return nil, err
		}
	}
	if proto.Size(asked) > 0 {
		set := &record.SetRedundancy{IfVersion: cluster.GetSettingsVersion(), Asked: asked}
		if _, err := a.propose(ctx, &record.Command{Body: &record.Command_SetRedundancy{SetRedundancy: set}}); err != nil {
			return nil, err
		}
		a.cfg.Work.StartRound()
	}
	if size := q.GetDefaultBlockSize(); size != 0 {
		if err := a.setBlockSize(ctx, size); err != nil {
			return nil, err
		}
	}
	// This server has already applied the command, so a local read sees the change, even if leadership has since been
	// lost.
	ans, err := read(ctx, a, pb.Level_LEVEL_STALE, nil, cluster.GetSettings(), describeRedundancyChange)
	if err == nil && q.GetUpgrade() != pb.Upgrade_UNKNOWN {
		ans.Upgrade, err = a.setUpgrade(ctx, q.GetUpgrade())
	}
	return ans, err
}

func (a *API) setBlockSize(ctx context.Context, size uint32) error {
	cluster, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, struct{}{}, clusterRow)
	if err != nil {
		return err
	}
	cmd, err := state.PlanBlockSize(cluster, size)
	if err == nil {
		_, err = a.propose(ctx, cmd)
	}
	return err
}

func describeRedundancyChange(r state.Reader, before *record.Settings) (*pb.ClusterSetAnswer, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return nil, err
	}
	ans := &pb.ClusterSetAnswer{
		Before: state.RedundancySettings(before), After: state.RedundancySettings(cluster.GetSettings()),
		Version: state.VersionToPB(state.PresentVersion(cluster)),
	}
	ans.EncryptionRequired, ans.NewBuckets = cluster.GetEncryptionRequired(), cluster.GetNewBuckets()
	ans.DefaultBlockSize = cluster.GetSettings().GetDefaultBlockSize()
	number, sweep, err := state.RunningSweep(r)
	if sweep != nil {
		ans.Sweep = number
	}
	return ans, err
}
