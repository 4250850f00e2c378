package drill

import (
	"cmp"
	"context"
	"math/rand/v2"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// readsAtOnce limits concurrent block reads, and with them the memory use and the load on the cluster.
	readsAtOnce = 4
	// sampleBytes is roughly how many bytes are read of each large object, unless Config.All is set.
	sampleBytes = 64 << 20
)

// object tracks one object whose blocks the drill is reading.
type object struct {
	holder *pb.Holder
	failed bool
}

// readObjects reads a uniform sample. It counts the objects first, so that it need not remember the chosen ones.
func (r *run) readObjects(ctx context.Context, metadata state.Reader) error {
	err := visitContents(ctx, metadata, func(page *pb.ContentPage) {
		if page.GetContent().GetFirstOffset() == 0 {
			r.result.Objects++
			r.Progress("objects counted", r.result.Objects)
		}
	})
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(readsAtOnce)
	left := r.result.Objects
	var chosen *object
	err = visitContents(ctx, metadata, func(page *pb.ContentPage) {
		isFirst := page.GetContent().GetFirstOffset() == 0
		if isFirst {
			if chosen = nil; r.All || rand.Uint64N(left) < r.Sample-r.result.Read {
				chosen = &object{holder: page.GetHolder()}
				r.result.Read++
				r.Progress("objects read", r.result.Read)
			}
			left--
		}
		if chosen == nil {
			return
		}
		o, blocks := chosen, page.GetContent().GetBlocks()
		for i, size := range blocks.GetPlainSizes() {
			if r.All || isFirst && i == 0 || rand.Uint64N(page.GetSize()) < sampleBytes {
				h := protocol.Hash(blocks.GetHashes()[i*protocol.HashSize:])
				group.Go(func() error { return r.readBlock(ctx, metadata, o, h, size) })
			}
		}
	})
	return cmp.Or(group.Wait(), err, r.salvageable.Err())
}

// readBlock returns an error only if it cannot tell whether the block is readable.
func (r *run) readBlock(ctx context.Context, metadata state.Reader, o *object, h protocol.Hash, size uint32) error {
	info, err := state.BlockInfo(metadata, &pb.BlockInfoRequest{Hash: h[:]})
	if err != nil {
		return err
	}
	plain, err := inventory.ReadBlock(ctx, r.Sources, info)
	if err != nil && protocol.KindOf(err) != protocol.DataLost {
		return err
	}
	_, isSalvageable := r.salvageable.Get(h[:])
	isGood := len(plain) == int(size) || isSalvageable || r.wasCollected(ctx, h)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.ReadBytes += uint64(len(plain))
	if !isGood && !o.failed {
		o.failed = true
		r.result.Failed++
		r.nameUnreadable(o.holder.GetBucket(), o.holder.GetName())
	}
	return nil
}

// visitContents calls visit for each batch of the block list of every user object, including old versions, the trash
// and snapshots.
func visitContents(ctx context.Context, metadata state.Reader, visit func(*pb.ContentPage)) error {
	for q := (&pb.ContentsRequest{}); ctx.Err() == nil; {
		ans, err := state.ListContents(metadata, q)
		if err != nil {
			return err
		}
		for _, page := range ans.GetPages() {
			if page.GetHolder().GetBucket() != protocol.BackupBucket {
				visit(page)
			}
		}
		if q.After = ans.GetNext(); len(q.After) == 0 {
			break
		}
	}
	return ctx.Err()
}
