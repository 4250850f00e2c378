package heal

import (
	"context"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// round is a set of lost blocks that are repaired together, so that a source is searched once for all of them.
type round struct {
	*healer
	objects []*object
	blocks  []*block
	byHash  map[protocol.Hash]*block
	uses    int
	// stripes has the stripes of the blocks, by their ids.
	stripes map[uint64]*stripe
	// open counts the lost blocks that no source has supplied yet.
	open atomic.Int64
}

// block is a lost block.
type block struct {
	hash protocol.Hash
	size int
	uses []use
	// copies is the number of nodes on which the repaired block is stored.
	copies  int
	stripes []*stripe
	// found is set by the first goroutine that finds the block's bytes, which then sets source and read.
	found  atomic.Bool
	source string
	read   reader
	// isLost is set if the block is still unreadable after the repair attempt.
	isLost bool
	// isMiscounted says that the metadata still records a copy or a shard that is gone.
	isMiscounted bool
}

// use is the place of a block in an object.
type use struct {
	*object
	offset int64
}

func (h *healer) newRound(objects ...*object) *round {
	return &round{healer: h, objects: objects, byHash: map[protocol.Hash]*block{}, stripes: map[uint64]*stripe{}}
}

func (r *round) addUse(ref client.BlockRef, o *object) {
	b := r.byHash[ref.Hash]
	if b == nil {
		b = &block{hash: ref.Hash, size: ref.Size}
		r.byHash[b.hash], r.blocks = b, append(r.blocks, b)
		r.open.Add(1)
	}
	b.uses = append(b.uses, use{o, ref.Offset})
	r.uses++
}

// missing returns the blocks that are not found yet.
func (r *round) missing() []*block {
	return slices.DeleteFunc(slices.Clone(r.blocks), func(b *block) bool { return b.found.Load() })
}

// wants reports whether a block is lost, and not found yet.
func (r *round) wants(h protocol.Hash) bool {
	b := r.byHash[h]
	return b != nil && !b.found.Load()
}

// take marks a lost block as found, and reports whether the caller was the first to do so.
func (r *round) take(b *block) bool {
	if b.found.Swap(true) {
		return false
	}
	r.open.Add(-1)
	return true
}

func (r *round) mend(ctx context.Context) error {
	if len(r.blocks) == 0 {
		return nil
	}
	steps := []func(context.Context) error{
		r.inspectBlocks, r.dismissReadable, r.searchDisks, r.searchFiles, r.searchSite, r.searchNodes, r.searchExport, r.decodeStripes,
	}
	for _, step := range steps {
		if r.open.Load() == 0 {
			break
		}
		if err := step(ctx); err != nil {
			return err
		}
	}
	if !r.DryRun {
		if err := r.awaitProtection(ctx); err != nil {
			return err
		}
	}
	if err := forEach(ctx, r.blocks, r.readBack); err != nil {
		return err
	}
	r.countBlocks()
	return nil
}

// offer calls read, and stores the result in the cluster if its hash matches a block that is still lost.
func (r *round) offer(ctx context.Context, source string, read reader) error {
	c := read(ctx)
	if len(c.plain) == 0 {
		return canceled(ctx)
	}
	b := r.byHash[protocol.HashOf(c.plain)]
	if b == nil || !r.take(b) {
		return nil
	}
	if !r.DryRun {
		frames := r.framesToStore(b, c)
		if err := r.limit.Wait(ctx, len(frames)); err != nil {
			return err
		}
		err := outlast(ctx, r.Cluster, func() error { return r.Cluster.MendBlock(ctx, b.hash, frames, b.copies) })
		if protocol.KindOf(err) == protocol.NotFound {
			return nil // its objects were deleted meanwhile
		}
		if err != nil {
			return err
		}
	}
	r.count(func() {
		b.source, b.read = source, read
		r.progress.Mended++
	})
	return nil
}

// framesToStore returns the compressed bytes to store for a recovered block. It prefers the encoding from which the
// stripe's parity was computed, so that the block can serve as a shard again.
func (r *round) framesToStore(b *block, c content) []byte {
	for _, s := range b.stripes {
		// Only data shards need their exact encoding. An object's block may also be identical to a parity shard, for
		// which any encoding works.
		if position := slices.Index(s.hashes, b.hash); position >= 0 && position < len(s.Data) {
			if frames := r.framesInForm(c, s.Data[position]); frames != nil {
				return frames
			}
		}
	}
	return r.Cluster.CompressBlock(c.plain)
}

// readBack decides whether a block is still lost.
func (r *round) readBack(ctx context.Context, b *block) (err error) {
	if r.DryRun && b.found.Load() {
		return nil
	}
	b.isLost, err = r.isLost(ctx, b.hash)
	return err
}

// isLost reports whether objects use a block that cannot be read through the copies and stripes that the metadata counts.
func (h *healer) isLost(ctx context.Context, hash protocol.Hash) (bool, error) {
	info, err := h.readRecord(ctx, hash)
	if err != nil || info.GetReferences() == 0 {
		return false, err
	}
	if len(info.GetCopies())+len(info.GetStandIns()) == 0 {
		return true, nil // GetBlock would take a file that is not counted
	}
	if _, err = h.getBlock(ctx, h.Cluster, hash); isUnreadable(err) {
		return true, nil
	}
	return false, err
}

func (r *round) countBlocks() {
	for _, b := range r.blocks {
		wasReadable, known := r.isReadable[b.hash]
		switch r.isReadable[b.hash] = !b.isLost; {
		case b.isLost && !known:
			r.result.LostBlocks++
		case !b.isLost && b.source != "" && !wasReadable:
			if known {
				r.result.LostBlocks-- // an earlier round has counted it
			}
			r.result.MendedBlocks++
			r.result.MendedBytes += uint64(b.size)
			r.result.MendedFrom[b.source]++
		}
		for _, u := range b.uses {
			if u.hasMended = u.hasMended || b.source != ""; b.isLost {
				u.MissingBlocks++
			}
		}
	}
}

// forEach calls fn for several items at once, until it fails.
func forEach[T any](ctx context.Context, items []T, fn func(context.Context, T) error) error {
	return inParallel(ctx, func(ctx context.Context, start func(func() error)) {
		for i := 0; i < len(items) && ctx.Err() == nil; i++ {
			start(func() error { return fn(ctx, items[i]) })
		}
	})
}

// inParallel waits for the tasks that produce starts. start blocks while atOnce tasks run. The first error cancels the
// context of produce.
func inParallel(ctx context.Context, produce func(ctx context.Context, start func(func() error))) error {
	group, inner := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	produce(inner, group.Go)
	if err := group.Wait(); err != nil {
		return err
	}
	return canceled(ctx)
}

func canceled(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return protocol.Errorf(protocol.Canceled, "healing was stopped; run the command again to continue: %w", context.Cause(ctx))
}
