package movein

import (
	"context"
	"fmt"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/cluster/release"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// freeingLevel is the feature level that freeing on the way needs. Release 0.6 must not open such a store: it would take
// MinIO's files for unchanged, and Ashlar's for a partial copy that may be deleted.
const freeingLevel = 7

// finalizeUpgrade begins the finalization, as the offer to free has said. awaitRedundancy waits for its end.
func (r *run) finalizeUpgrade(ctx context.Context) error {
	if !r.needsFinalization {
		return nil
	}
	_, err := admin.New(r.client).SetRedundancy(ctx, &pb.ClusterSetRequest{Upgrade: pb.Upgrade_FINALIZING})
	if protocol.KindOf(err) == protocol.PreconditionFailed { // A server may still be starting.
		return fmt.Errorf("%w: %s", errUnsafeToFree, protocol.AsError(err).Detail)
	}
	if err == nil {
		r.log.Warn("finalizing the upgrade, so that originals can be freed; the store cannot go back to a release before " + release.Previous(release.FeatureLevel))
	}
	return err
}
