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
	// maxOpenRounds bounds how many times Get starts over because the object was replaced before it could be pinned
	// against garbage collection.
	maxOpenRounds = 4
)

// openAndHold looks up the object and ensures that this version stays readable to its end. If the block list needs
// several lookups, it first pins the object against garbage collection, because deleting the object would also delete
// the rest of the list.
func (r *Reader) openAndHold() error {
	asked, askedID := r.options.ifVersion, r.options.versionID
	for round := 1; ; round++ {
		first, err := r.openObject()
		if err == nil && r.options.accept != nil {
			err = r.options.accept(r.object)
		}
		if err == nil && r.object.IsEncrypted() && !r.options.ciphertext {
			err = protocol.RefuseEncrypted(r.bucket, r.name)
		}
		// A single block is fetched immediately, so it needs no protection from garbage collection. The exceptions are
		// a ReadMemory, which may evict it and cause a refetch, and OnDemand, which may fetch it much later.
		if err != nil || !r.more && (len(r.page) == 0 || len(r.page) == 1 && r.options.memory == nil && !r.options.onDemand) {
			return err
		}
		r.hold = r.client.newHold(r.bucket, r.name, r.options.ifVersion)
		r.hold.versionID, r.hold.at = r.options.versionID, r.options.at
		switch {
		case !r.more:
			r.holdLater(r.client.holdAfter, first)
			return nil
		case r.options.level == Stale: // it must not wait for a leader
			r.holdLater(0, nil)
			return nil
		}
		ctx, cancel := context.WithTimeout(r.ctx, holdTimeout)
		err = r.hold.send(ctx, &pb.HoldRequest{})
		cancel()
		switch {
		case err == nil:
			r.client.calls.Go(func() { r.hold.keepForRead(r.ctx, nil) })
		case protocol.KindOf(err) == protocol.Changed && round < maxOpenRounds:
			r.options.ifVersion, r.options.versionID, r.hold, r.page, r.next, r.more = asked, askedID, nil, nil, 0, false
			continue
		case !isRefusedForGood(err):
			r.holdLater(0, nil)
		}
		return nil
	}
}

// holdLater pins the object against garbage collection after a delay, unless the Reader has been closed by then. all is
// the lookup response if it lists every block of the read, and otherwise nil.
func (r *Reader) holdLater(after time.Duration, all *pb.LookupAnswer) {
	timer := time.AfterFunc(after, func() {
		if r.ctx.Err() != nil || r.client.addCall() != nil {
			return
		}
		defer r.client.calls.Done()
		if r.hold.takeForRead(r.ctx, all) {
			r.hold.keepForRead(r.ctx, all)
		}
	})
	context.AfterFunc(r.ctx, func() { timer.Stop() })
}

// takeForRead creates or renews the hold that protects the object from garbage collection. If the object is already
// gone and the lookup response all is not nil, it protects the blocks listed in that response instead. It returns false
// after a permanent refusal. If the metadata's disk is full, it keeps trying: a delete frees space for the hold, but
// leaves it only seconds.
func (h *hold) takeForRead(ctx context.Context, all *pb.LookupAnswer) bool {
	err := h.sendForRead(ctx, all)
	for protocol.KindOf(err) == protocol.Full && sleep.For(ctx, holdAfter) {
		err = h.sendForRead(ctx, all)
	}
	return !isRefusedForGood(err)
}

func (h *hold) sendForRead(ctx context.Context, all *pb.LookupAnswer) error {
	err := h.send(ctx, &pb.HoldRequest{})
	if protocol.KindOf(err) == protocol.Changed && all != nil {
		return h.send(ctx, &pb.HoldRequest{Blocks: all.GetBlocks(), Offset: all.GetFirstOffset(), Passes: all.GetPasses()})
	}
	return err
}

// keepForRead renews the hold that protects a read's blocks from garbage collection, until ctx is done. A renewal also
// recreates a hold that has failed or expired.
func (h *hold) keepForRead(ctx context.Context, all *pb.LookupAnswer) {
	h.keep(ctx, func() bool { return h.takeForRead(ctx, all) })
}
