package client

import (
	"cmp"
	"context"
	"sync"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// reusedBlocks protects deduplicated blocks from garbage collection: those in one batch of the block list that a put
// skipped because other objects have them. A put that cannot reread its source would otherwise fail if those objects
// were deleted before the batch is sent.
type reusedBlocks struct {
	mu sync.Mutex
	// next collects the blocks that arrive while a request runs.
	next *reusedBatch

	// sending guards the fields below, and each batch's result.
	sending sync.Mutex
	hold    *hold
	stop    context.CancelFunc
}

// reusedBatch is the deduplicated blocks that one request protects from garbage collection.
type reusedBatch struct {
	blocks pb.Blocks
	sent   bool
	err    error
}

// add protects block b from garbage collection until release is called or ctx is done. It returns false if the block
// may have been deleted since the deduplication check, in which case the put must upload it.
func (u *reusedBlocks) add(ctx context.Context, p *put, b *block) bool {
	u.mu.Lock()
	if u.next == nil {
		u.next = &reusedBatch{}
	}
	batch := u.next
	blocks.AppendBlock(&batch.blocks, b.hash, uint32(b.size), uint32(b.size))
	u.mu.Unlock()

	u.sending.Lock()
	defer u.sending.Unlock()
	if !batch.sent {
		u.mu.Lock()
		u.next = nil
		u.mu.Unlock()
		batch.sent, batch.err = true, u.send(ctx, p, &batch.blocks)
	}
	return protocol.KindOf(batch.err) != protocol.ClaimsRefused
}

func (u *reusedBlocks) send(ctx context.Context, p *put, more *pb.Blocks) error {
	if u.hold == nil {
		u.hold = p.client.newHold(p.targetBucket(), cmp.Or(p.options.codeOf.name, p.request.GetName()), nil)
	}
	err := u.hold.send(ctx, &pb.HoldRequest{Blocks: more})
	if u.stop == nil {
		var kept context.Context
		kept, u.stop = context.WithCancel(ctx)
		// The put is registered in calls, so Close waits for this goroutine too.
		p.client.calls.Go(func() { u.hold.keepForPut(kept) })
	}
	return err
}

// keepForPut renews the hold that protects a put's blocks from garbage collection, until ctx is done. It keeps running
// after a refusal, because a later request that lists blocks may still create the hold; a renewal cannot.
func (h *hold) keepForPut(ctx context.Context) {
	for sleep.For(ctx, h.client.keepAlive) {
		if h.mayExist.Load() {
			_ = h.send(ctx, &pb.HoldRequest{})
		}
	}
	h.releaseWhenDone(ctx)
}

// release ends the blocks' protection from garbage collection, asynchronously.
func (u *reusedBlocks) release() {
	u.sending.Lock()
	defer u.sending.Unlock()
	if u.stop != nil {
		u.stop()
	}
}
