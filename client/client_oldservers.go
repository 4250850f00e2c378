package client

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/client/internal/meta"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// refuseOldServers fails if the metaservers would ignore fields that this release relies on, such as a key's policy.
func refuseOldServers(ctx context.Context, group *meta.Group, stale *pb.ClusterStatus) error {
	check := func(s *pb.ClusterStatus) error {
		return featurelevel.CheckMetaserver(s.GetAnsweredBy(), s.GetFeatureLevel(), s.GetSupportedLevel())
	}
	refusal := check(stale)
	if refusal == nil {
		return nil
	}
	// A member of the previous release looks older than it is while it replays the log.
	ctx, cancel := context.WithTimeout(ctx, confirmOldTimeout)
	defer cancel()
	var current pb.ClusterStatus
	if err := group.Read(ctx, protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, &current); err != nil {
		return refusal
	}
	return check(&current)
}

// confirmOldTimeout bounds the wait for a leader that could contradict a metaserver which looks too old.
const confirmOldTimeout = 5 * time.Second
