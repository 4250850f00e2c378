package heal

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
)

// searchNodes looks on the cluster's own nodes for block files that the metadata does not record. After a metadata
// restore, a delete may be pending for such a file. Storing the block again gives the file a newer version, to which
// that delete no longer applies.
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
		frames, err := h.fetchFrames(ctx, hash, node)
		if err != nil {
			return content{}
		}
		return h.decode(hash, frames)
	}
}
