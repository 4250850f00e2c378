package api

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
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
	if err := checkClusterSet(q, proto.Size(asked) > 0); err != nil {
		return nil, err
	}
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
	if proto.Size(asked) > 0 {
		set := &record.SetRedundancy{IfVersion: cluster.GetSettingsVersion(), Asked: asked}
		if _, err := a.propose(ctx, &record.Command{Body: &record.Command_SetRedundancy{SetRedundancy: set}}); err != nil {
			return nil, err
		}
		a.cfg.Work.StartRound()
	}
	if q.GetNewBuckets() != nil {
		if _, err := a.propose(ctx, &record.Command{Body: &record.Command_SetNewBuckets{SetNewBuckets: q.GetNewBuckets()}}); err != nil {
			return nil, err
		}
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

// checkClusterSet keeps a refused request from changing anything, although each part is a command of its own. The state
// can refuse only encryption and redundancy, so a request has at most one of them, and that is proposed first.
func checkClusterSet(q *pb.ClusterSetRequest, setsRedundancy bool) error {
	if q.GetRequireEncryption() && setsRedundancy {
		return protocol.Errorf(protocol.InvalidArgument,
			"requiring encryption cannot be undone, so change the replication factor or the quorum in a command of its own")
	}
	if defaults := q.GetNewBuckets(); defaults != nil {
		if err := state.Validate(&record.Command{Body: &record.Command_SetNewBuckets{SetNewBuckets: defaults}}); err != nil {
			return err
		}
	}
	return protocol.CheckBucketBlockSize(int64(q.GetDefaultBlockSize()))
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
