package client

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// holdAfter is how long a read of one page of blocks continues before it holds them. Most reads have
	// finished by then, and write nothing to the log. Until then, the grace period keeps the blocks.
	holdAfter = time.Second
	// holdPatience bounds how long Get waits for the hold of a read of several pages.
	holdPatience = 2 * time.Second
	// maxOpenRounds bounds how often Get begins again because the object was replaced before
	// it was held.
	maxOpenRounds = 4
)

// openAndHold looks the object up, and makes sure that this version can be read to its end. The
// later pages of blocks would be lost with the object, so a read that needs them holds it first.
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
		// A single block is fetched at once. But with a ReadMemory it may be fetched again, and on demand much later.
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
		ctx, cancel := context.WithTimeout(r.ctx, holdPatience)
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

// holdLater holds the object in the background, unless the Reader has ended by then. all is the
// response with all blocks of the read, or nil.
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

// takeForRead makes or renews the hold on the object. If the object is gone already, it holds the
// blocks of all, unless that is nil. It returns false if that was refused permanently.
func (h *hold) takeForRead(ctx context.Context, all *pb.LookupAnswer) bool {
	err := h.send(ctx, &pb.HoldRequest{})
	if protocol.KindOf(err) == protocol.Changed && all != nil {
		err = h.send(ctx, &pb.HoldRequest{Blocks: all.GetBlocks(), Offset: all.GetFirstOffset(), Passes: all.GetPasses()})
	}
	return !isRefusedForGood(err)
}

// keepForRead keeps the hold until ctx is done. A renewal also makes a hold that has failed or expired.
func (h *hold) keepForRead(ctx context.Context, all *pb.LookupAnswer) {
	h.keep(ctx, func() bool { return h.takeForRead(ctx, all) })
}
