package drill

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/protocol"
)

// compareBlocks looks for a file of each block that the backup refers to.
func (r *run) compareBlocks(ctx context.Context, fetched *backup.Fetched, found []protocol.Manifest) (err error) {
	var seen uint64
	filter := func(b inventory.Block) (bool, error) {
		seen++
		r.Progress("blocks compared", seen)
		if b.Record.GetReferences() == 0 {
			return true, ctx.Err() // It may be parity that the backup does not know.
		}
		return inventory.BestCopy(b.Copies) == nil, ctx.Err()
	}
	r.result.Loss, err = fetched.FindLosses(ctx, r.Sources, found, backup.Teller{
		Filter: filter, Unreadable: r.nameUnreadable, Salvageable: func(h protocol.Hash) { r.salvageable.Put(h[:], nil) },
		Dismiss: func(h protocol.Hash) bool { return r.wasCollected(ctx, h) || r.hasMoved(ctx, h) },
	})
	return err
}

// probesAtOnce bounds the blockservers that are asked for a block at the same time.
const probesAtOnce = 64

// hasMoved reports whether a block has a file although no inventory listed one. The inventories are read at different
// times, so they can miss a block that moves.
func (r *run) hasMoved(ctx context.Context, h protocol.Hash) bool {
	var found atomic.Bool
	var group errgroup.Group
	group.SetLimit(probesAtOnce)
	for _, s := range r.Sources {
		if found.Load() {
			break
		}
		group.Go(func() error {
			if _, err := s.ReadBlock(ctx, h); err == nil {
				found.Store(true)
			}
			return nil
		})
	}
	return group.Wait() == nil && found.Load()
}
