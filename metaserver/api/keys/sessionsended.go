package keys

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// FindSessionsEnded returns when all sessions, or those of the holder's user or provider, were last revoked. A console
// needs that to end a sign-in with an access key, because the key stays valid.
func (v *Verbs) FindSessionsEnded(ctx context.Context, h *Holder) (*pb.Version, error) {
	var ended protocol.Version
	err := v.read(ctx, pb.Level_LEVEL_STALE, func(r state.Reader, cluster *record.Cluster, _ state.KeyTimes) error {
		ended = state.VersionFromPB(cluster.GetSessionsEnded())
		for _, id := range h.Describe().GetIds() {
			x, err := state.IdentityByID(r, id)
			if err != nil && protocol.KindOf(err) != protocol.NotFound {
				return err
			}
			ended = ended.Max(state.VersionFromPB(x.GetSessionsEnded()))
		}
		return nil
	})
	return state.VersionToPB(ended), err
}
