package heal

import (
	"cmp"
	"context"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
)

// outlast repeats a request for a block, which is idempotent, so that an outage of c is not taken for a loss. Outside a
// outage.Run it makes one attempt, because replication, which heals too, has a loop of its own.
func outlast(ctx context.Context, c *client.Client, request func() error) error {
	if outage.Limit(ctx) == 0 {
		return request()
	}
	budget := outage.ForCluster(c)
	budget.FirstPause = retryPause
	return budget.Do(ctx, func() error {
		err := request()
		if outage.Classify(err) == outage.OutcomeUnknown {
			return outage.Mark(err, outage.Transient) // It may be only one node that has not responded.
		}
		return err
	})
}

// retryPause is short, because unreadable blocks are what heal expects to find.
const retryPause = 10 * time.Millisecond

func (h *healer) fetchFrames(ctx context.Context, hash protocol.Hash, node protocol.NodeID) (frames []byte, err error) {
	err = outlast(ctx, h.Cluster, func() (err error) {
		frames, err = h.Cluster.ReadFrames(ctx, hash, node)
		return err
	})
	return frames, cmp.Or(err, h.limit.Wait(ctx, len(frames)))
}

func (h *healer) getBlock(ctx context.Context, c *client.Client, hash protocol.Hash) (plain []byte, err error) {
	err = outlast(ctx, c, func() (err error) {
		plain, err = c.GetBlock(ctx, hash)
		return err
	})
	return plain, cmp.Or(err, h.limit.Wait(ctx, len(plain)))
}

func (h *healer) readBlock(ctx context.Context, c *client.Client, ref client.BlockRef, use func(plain []byte)) error {
	if err := outlast(ctx, c, func() error { return c.ReadBlock(ctx, ref, use) }); err != nil {
		return err
	}
	return h.limit.Wait(ctx, ref.Size)
}
