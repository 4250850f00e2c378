package client

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// holdAfter is how long a read whose block list fits in one lookup runs before it pins its blocks against garbage
	// collection. Most reads finish sooner, and so write nothing to the Raft log. Until then, the garbage collection
	// grace period protects the blocks, also on a full disk. It is also the pause after a full disk has refused a hold.
	holdAfter = time.Second
	// holdTimeout bounds how long Get waits to pin an object against garbage collection, when its block list needs
	// several lookups.
	holdTimeout = 2 * time.Second
)

// holdObject pins the object against garbage collection, now or later. first is the response to its first lookup. If the
// block list needs several lookups, holdObject waits, because deleting the object would also delete the rest of the
// list. It then reports whether the object was replaced meanwhile.
func (r *Reader) holdObject(first *pb.LookupAnswer) (replaced bool) {
	// A single block is fetched immediately, so it needs no protection from garbage collection. The exceptions are a
	// ReadMemory, which may evict it and cause a refetch, and OnDemand, which may fetch it much later.
	fetchedAtOnce := len(r.page) == 1 && r.options.memory == nil && !r.options.onDemand
	if !r.more && (len(r.page) == 0 || fetchedAtOnce) {
		return false
	}
	r.hold = r.client.newHold(r.bucket, r.name, r.options.ifVersion)
	r.hold.versionID, r.hold.at = r.options.versionID, r.options.at
	switch {
	case !r.more:
		r.holdLater(r.client.holdAfter, first)
		return false
	case r.options.level == Stale: // it must not wait for a leader
		r.holdLater(0, nil)
		return false
	}
	ctx, cancel := context.WithTimeout(r.ctx, holdTimeout)
	defer cancel()
	err := r.hold.send(ctx, &pb.HoldRequest{})
	if err == nil {
		r.client.calls.Go(func() { r.keepHold(nil) })
	} else if !isRefusedForGood(err) {
		r.holdLater(0, nil)
	}
	return protocol.KindOf(err) == protocol.Changed
}

// holdLater pins the object against garbage collection after a delay, unless the Reader has been closed by then. all is
// the lookup response if it lists every block of the read, and otherwise nil.
func (r *Reader) holdLater(after time.Duration, all *pb.LookupAnswer) {
	timer := time.AfterFunc(after, func() {
		if r.ctx.Err() != nil || r.client.addCall() != nil {
			return
		}
		defer r.client.calls.Done()
		if r.takeHold(all) {
			r.keepHold(all)
		}
	})
	context.AfterFunc(r.ctx, func() { timer.Stop() })
}

// keepHold renews the hold until the Reader is closed, and then releases it. A renewal also recreates a hold that has
// failed or expired. A failed one needs no retry, because the next comes long before the hold expires.
func (r *Reader) keepHold(all *pb.LookupAnswer) {
	for again := true; again && sleep.For(r.ctx, r.client.keepAlive); {
		again = r.takeHold(all)
	}
	r.hold.releaseWhenDone(r.ctx)
}

// takeHold creates or renews the hold. If the object is already gone and all is not nil, it pins the blocks listed in
// that response instead. It returns false after a permanent refusal. If the metadata's disk is full, it keeps trying: a
// delete frees space for the hold, but leaves it only seconds.
func (r *Reader) takeHold(all *pb.LookupAnswer) bool {
	for {
		err := r.hold.send(r.ctx, &pb.HoldRequest{})
		if protocol.KindOf(err) == protocol.Changed && all != nil {
			err = r.hold.send(r.ctx, &pb.HoldRequest{Blocks: all.GetBlocks(), Offset: all.GetFirstOffset(), Passes: all.GetPasses()})
		}
		if protocol.KindOf(err) != protocol.Full || !sleep.For(r.ctx, holdAfter) {
			return !isRefusedForGood(err)
		}
	}
}
