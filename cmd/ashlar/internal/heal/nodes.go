package heal

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
)

// searchNodes looks for files that the cluster's own nodes have, and the metadata does not count. After a restore, a
// delete may be waiting for such a file. Storing it again raises its version above that delete.
func (r *round) searchNodes(ctx context.Context) error {
	f, err := r.readFleet(ctx)
	if err != nil {
		return err
	}
	return forEach(ctx, r.missing(), func(ctx context.Context, b *block) error {
		for i := 0; i < len(f.responding) && !b.found.Load(); i++ {
			if err := r.offer(ctx, "cluster", r.nodeReader(b.hash, f.responding[i])); err != nil {
				return err
			}
		}
		return nil
	})
}

func (h *healer) nodeReader(hash protocol.Hash, node protocol.NodeID) reader {
	return func(ctx context.Context) content {
		frames, err := h.Cluster.ReadFrames(ctx, hash, node)
		if err != nil {
			return content{}
		}
		return h.decode(hash, frames)
	}
}
