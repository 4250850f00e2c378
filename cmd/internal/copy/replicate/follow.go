package replicate

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// followBatch applies the next page of the source's feed. done means that the bucket has caught up.
func (b *bucket) followBatch(ctx context.Context) (done bool, err error) {
	asked := time.Now()
	page, err := b.Source.ReadFeed(ctx, b.name, client.FeedQuery{After: pbversion.From(b.head.GetPosition())})
	switch {
	case b.DryRun && errors.Is(err, client.ErrNoFeed):
		b.setPhase(protocol.PhaseDone, nil)
		return true, nil
	case err != nil:
		return false, atSource(err) // if the cursor has expired, plan begins a new pass
	}
	if err := b.refreshSettings(ctx); err != nil {
		return false, err
	}
	var steps []step
	for _, e := range page.Events {
		if b.selection.includes(e.Name) && pbversion.From(b.lanes[laneOf(e.Name)].value.GetPosition()).Less(e.Version) {
			steps = append(steps, b.planEvent(e)...)
		}
	}
	if len(steps) > 0 {
		b.setPhase(protocol.PhaseWorking, nil)
	}
	if err := b.runSteps(ctx, steps); err != nil {
		return false, err
	}
	lag := client.FeedLag{Since: asked}
	if page.More {
		if lag, err = b.Source.FeedLag(ctx, b.name, page.Cursor); err != nil {
			return false, atSource(err)
		}
	}
	conflicts, failures := b.countLeftOut()
	b.changeHead(func(head *pb.Replica) {
		if head.Position = pbversion.To(page.Cursor); conflicts+failures == 0 {
			head.Complete = head.Position
		}
		r := head.Report
		r.CurrentUnixMs, r.PendingChanges, r.PendingBytes = cmp.Or(lag.Since, asked).UnixMilli(), uint64(lag.Events), uint64(lag.Bytes)
	})
	isAtGoal := !page.More || !page.Cursor.Less(b.goal)
	if isAtGoal && !b.hasReachedGoal && !b.DryRun {
		if _, err := carry.AnyReplication.End(ctx, b.Target, b.name); err != nil {
			return false, err
		}
		b.hasReachedGoal = true
	}
	done = !page.More || !b.isService() && isAtGoal
	finished := done && b.setPhase(protocol.PhaseDone, nil)
	// Skip the checkpoint if there were no events, so that idle polling writes to neither cluster's Raft log. The
	// periodic status report stores the feed position.
	if !finished && len(page.Events) == 0 && b.isOwned() {
		return done, nil
	}
	if err := b.checkpoint(ctx); err != nil {
		return false, err
	}
	if len(page.Events) > 0 {
		b.noteCommit()
	}
	return done, b.advanceHold(ctx)
}

// planEvent returns the replication tasks for one change feed event. The last task advances its queue's cursor past the
// event.
func (b *bucket) planEvent(e client.Event) (steps []step) {
	add := func(kind stepKind, of *client.Event) {
		v := version{
			ID: cmp.Or(of.VersionID, protocol.NullVersionID), First: of.First, Modified: of.Modified, Size: of.Size, Digest: of.Digest, Marker: of.DeleteMarker,
		}
		if kind == stepDelete && v.ID == protocol.NullVersionID {
			v.Modified = time.Time{} // The target may have an older null version, if this one was gone before it could be read.
		}
		steps = append(steps, step{kind: kind, name: e.Name, version: v})
	}
	switch {
	case e.Kind == client.EventPut, e.Kind == client.EventDelete && e.DeleteMarker:
		add(stepBring, &e)
		steps[0].isNoncurrent = e.Noncurrent
	case e.Kind == client.EventDelete:
		add(stepDelete, &client.Event{}) // only ever the null version, whatever the source says
	case e.Kind == client.EventDeleteVersion:
		if b.Purge && !e.DeleteMarker && e.VersionID != "" && e.VersionID != protocol.NullVersionID {
			add(stepPurge, &e)
		} else if b.Purge || e.VersionID == "" {
			add(stepDelete, &e)
		}
		if !e.Noncurrent && e.VersionID != "" {
			add(stepFollow, &e)
		}
	case e.Kind == client.EventRestore && e.Noncurrent:
		add(stepExpect, &e)
	case e.Kind == client.EventRestore:
		add(stepBring, &e)
		add(stepFollow, &e)
	case e.Kind == client.EventUpdate:
		add(stepUpdate, &e)
	default:
		add(stepUnknown, &e)
	}
	if len(steps) > 0 {
		steps[len(steps)-1].endsEvent = e.Version
	}
	return steps
}

// advanceHold tells the source how far its change feed has been replicated, so that its lifecycle rules may expire data
// up to that position. It never advances past a change that was skipped.
func (b *bucket) advanceHold(ctx context.Context) error {
	complete := pbversion.From(b.head.GetComplete())
	if b.Hold == "" || b.DryRun || !b.held.Less(complete) {
		return nil
	}
	err := b.Source.AdvanceFeedReader(ctx, b.name, b.Hold, complete)
	if err == nil {
		b.held = complete
	}
	return atSource(err)
}
