package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A rule of access is in force if the state has it. This server's own flag applies before the log has recorded it, and
// below feature level 7 so do the flags of the other metaservers.

func (a *API) requiresKeys(cluster *record.Cluster) bool {
	return cluster.GetAccessRules().GetKeysRequired() || a.cfg.RequireKeys || a.cfg.PeerFlags.RequiresKeys()
}

func (a *API) hasMinIOAccess(cluster *record.Cluster) bool {
	return cluster.GetAccessRules().GetMinioAccess() || a.cfg.MinIOAccess || a.cfg.PeerFlags.FollowsMinIO()
}

// AccessRules returns the rules of access that this server enforces.
func (a *API) AccessRules(ctx context.Context) (*pb.AccessRules, error) {
	cluster, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, struct{}{}, clusterRow)
	if err != nil {
		return nil, err
	}
	return &pb.AccessRules{KeysRequired: a.requiresKeys(cluster), MinioAccess: a.hasMinIOAccess(cluster)}, nil
}

// admitWithoutKey returns an error unless a client certificate is enough in this cluster.
func (a *API) admitWithoutKey(ctx context.Context) error {
	if !a.cfg.RequireKeys {
		if err := a.cfg.PeerFlags.AwaitFirstSurvey(ctx); err != nil {
			return err
		}
		rules, err := a.AccessRules(ctx)
		if err != nil || !rules.GetKeysRequired() {
			return err
		}
	}
	return protocol.RefusedKey.Errorf("metaserver %s requires an access key from every client; name one with --use-key, or in the certificate", a.cfg.Self)
}
