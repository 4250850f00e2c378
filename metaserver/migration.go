package metaserver

import (
	"context"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// oldMembersTimeout bounds the search for members that still run an old release.
const oldMembersTimeout = 3 * time.Second

// refuseRollingMigration fails if the folder is to be migrated while another member still runs an old release. The first
// start would end the way back, and the cluster would take no changes until the last member has followed. A member that
// this misses only delays the migration.
func (s *Server) refuseRollingMigration(ctx context.Context, rc replica.Config) error {
	if s.identity.Format >= featurelevel.Floor || !s.identity.Formed || rc.ReadOnly {
		return nil
	}
	rc.LogInSegments = false // The old release must still open the folder after a refusal.
	var members []*record.MetaMember
	// Opening the replica reports or repairs any damage.
	_ = replica.Inspect(rc, filepath.Join(s.cfg.Dir, inspectedFolder), func(r state.Reader) (err error) {
		members, err = state.MetaMembers(r)
		return err
	})
	search, cancel := context.WithTimeout(ctx, oldMembersTimeout)
	defer cancel()
	others := admin.NewTLSClient(s.identity.Cluster, s.cfg.trust)
	defer others.Close()
	asking, search := errgroup.WithContext(search)
	for _, m := range members {
		if m.GetId() == s.ID() {
			continue
		}
		asking.Go(func() error {
			h, err := others.Hello(search, m.GetAdminAddress())
			if err != nil || h.Cluster != s.identity.Cluster {
				return nil
			}
			return featurelevel.CheckMetaserver(m.GetClientAddress(), h.FeatureLevel, h.SupportedLevel)
		})
	}
	if err := asking.Wait(); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return protocol.Errorf(protocol.Canceled, "the start was canceled before the other metaservers had named their releases: %w", ctx.Err())
	}
	return nil
}
