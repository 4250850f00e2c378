package replica

import (
	"context"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// compareStateWith returns nil if member id has applied everything that was committed before the call, and has reached
// the same digest as this leader. Otherwise it must get no vote: members that have copied one damaged entry could
// outvote the right state.
func (r *Replica) compareStateWith(ctx context.Context, id string) error {
	marked, err := r.Propose(ctx, &record.Command{Body: &record.Command_MarkDigest{MarkDigest: &record.MarkDigest{}}})
	if err != nil {
		return err
	}
	if marked.GetKind() != 0 {
		return protocol.Errorf(protocol.Unavailable, "the state of member %q cannot be compared yet: %s", id, marked.GetDetail())
	}
	// The next entry tells the member that the mark is committed, sooner than an idle leader would.
	if err := r.awaitChange(ctx, r.raftNode().Barrier(r.timeLeft(ctx))); err != nil {
		return err
	}
	own, theirs, err := r.awaitSameMark(ctx, id)
	if err != nil || own == theirs {
		return err
	}
	if err := r.stopDiverged(ctx, own); err != nil {
		r.cfg.Logger.Warn("the voters have not decided whose state is right", "member", id, "error", err)
	}
	return protocol.Errorf(protocol.Unavailable, "member %q gets no vote, because its state at entry %d differs from the leader's", id, own.Index)
}

// awaitSameMark returns the digests of this member and of member id at the latest mark.
func (r *Replica) awaitSameMark(ctx context.Context, id string) (own, theirs link.Mark, err error) {
	for {
		if err := r.checkLeading(); err != nil {
			return own, theirs, err
		}
		theirs, err = r.layer.AskMark(ctx, id, "")
		if err != nil {
			return own, theirs, protocol.Errorf(protocol.Unavailable, "member %q has not reported its state digest; it remains a non-voter: %w", id, err)
		}
		own, err = r.ownMark()
		if err != nil || own.Index == theirs.Index {
			return own, theirs, err
		}
		if !sleep.For(ctx, min(r.cfg.Pace/100, askAgain)) {
			return own, theirs, protocol.Errorf(protocol.Unavailable, "member %q has not caught up; it remains a non-voter: %w", id, ctx.Err())
		}
	}
}

// stopDiverged makes each member stop whose digest at the mark own is not that of most voters.
func (r *Replica) stopDiverged(ctx context.Context, own link.Mark) error {
	most, err := r.MajorityDigest(ctx, digestOf(own))
	if err != nil {
		return err
	}
	compare := &record.CompareDigest{Mark: most.GetMark(), Digest: most.GetDigest(), Index: most.GetIndex()}
	if _, err := r.Propose(ctx, &record.Command{Body: &record.Command_CompareDigest{CompareDigest: compare}}); err != nil {
		return err
	}
	// This leader's table is right, so the cause may be one of its entries without a checksum. The next member gets a snapshot.
	r.watcher.scrub.dropThrough(own.Index, nil)
	return nil
}
