package replicate

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sync/semaphore"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxWindow bounds the changes of a batch that are replicated concurrently. The concurrency hides the latency of
	// the link.
	maxWindow = 128
	// A change takes one slot of the concurrency window per windowBytes of its object, up to a quarter of the window. A
	// large object already has many blocks in flight, and uses one of the client session's limited upload slots.
	windowBytes = 2 << 20
)

type stepKind int

const (
	// stepBring stores a version or a delete marker of the source as the newest.
	stepBring stepKind = iota
	// stepDelete deletes a version.
	stepDelete
	// stepPurge is stepDelete, unless the source has the version again.
	stepPurge
	// stepRetryPurge retries a stepPurge that object lock had blocked. The version's position at the source may be
	// unknown.
	stepRetryPurge
	// stepUpdate gives a version the attributes and the lock that it has at the source now.
	stepUpdate
	// stepExpect is stepUpdate for an object version that must already exist at the target.
	stepExpect
	// stepFollow gives an object the source's current version, or none.
	stepFollow
	// stepUnknown stands for a kind of change feed event that only a later release understands.
	stepUnknown
)

// step is one change of the target.
type step struct {
	kind stepKind
	name string
	version
	// These are set on the last step for a change feed event, or for an object name in a comparison. That step advances
	// the replication cursor past the event or name.
	endsEvent client.Version
	endsName  bool
	// isNoncurrent means that the version of a stepBring must not become current, because a newer one follows.
	isNoncurrent bool
	// isRetry means that the lane has already recorded why the step may fail.
	isRetry bool
}

// turn is the execution of one replication step. It may read the source at once, but must call await, which waits for
// the previous step in its lane (queue), before it uses the lane or reads the target.
type turn struct {
	*bucket
	step step
	lane *lane
	// previous is closed when the step before it in the lane has succeeded. It is nil for the first.
	previous <-chan struct{}
	// hidden describes the attributes of the object version that the access key may not read at the source. It stays
	// set until the lane's cursor has recorded the failure. The rest of the version is copied.
	hidden error
}

// runSteps applies the steps to the target, and waits for all of them. After an error, each lane (ordered queue) has
// committed a prefix of its steps.
func (b *bucket) runSteps(ctx context.Context, steps []step) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	var last [laneCount]chan struct{}
	window := semaphore.NewWeighted(b.window)
	for _, s := range steps {
		weight := int64(1)
		if s.kind == stepBring {
			weight = max(1, min(s.Size/windowBytes, b.window/4))
		}
		if window.Acquire(ctx, weight) != nil {
			break
		}
		i, succeeded := laneOf(s.name), make(chan struct{})
		t := &turn{bucket: b, step: s, lane: &b.lanes[i], previous: last[i]}
		last[i] = succeeded
		running.Go(func() {
			defer window.Release(weight)
			if err := t.run(ctx); err != nil {
				cancel(err)
				return
			}
			close(succeeded)
		})
	}
	running.Wait()
	err := context.Cause(ctx)
	if errors.Is(err, client.ErrLimitExceeded) { // objects with very small blocks need more uploads than their size shows
		b.window = max(1, b.window/2)
	}
	return err
}

func (t *turn) await(ctx context.Context) error {
	if t.previous != nil {
		select {
		case <-t.previous:
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// run does the step, or records why it is left out.
func (t *turn) run(ctx context.Context) error {
	err := t.apply(ctx)
	if t.step.isRetry && errors.Is(err, errHidden) {
		err = nil
	}
	if err != nil && !isLeftOut(err) {
		return fmt.Errorf("%s: %w", protocol.Quote(t.step.name), err)
	}
	if err := t.await(ctx); err != nil {
		return err
	}
	if t.leavesOutdated(err) {
		note, failed := t.hideOutdated(ctx)
		if failed != nil && !isLeftOut(failed) {
			return fmt.Errorf("%s: %w", protocol.Quote(t.step.name), failed)
		}
		if note != "" {
			err = fmt.Errorf("%w; %s", err, note)
		}
	}
	next := t.nextValue()
	if err != nil {
		t.log.Warn("a change is left out", "name", t.step.name, "version_id", t.step.ID, "err", err)
		if next.LeftOut, next.Why = t.step.name, reasonOf(err); errors.Is(err, client.ErrConflict) {
			next.Conflicts++
		} else {
			next.Failures++
		}
	}
	// An event advances the lane's cursor even if it changes nothing. That fences off another run with an older view of
	// the source.
	switch {
	case t.DryRun:
		t.lane.value = next
	case err != nil || t.hidden != nil || pbversion.From(t.lane.value.GetPosition()).Less(t.step.endsEvent):
		if err := t.lane.moveAlone(ctx, t.Target, t.name, next); err != nil {
			return err
		}
		t.noteCommit()
	}
	t.progress()
	return nil
}

// noteHidden makes the next cursor update record that part of the object version was unreadable at the source.
func (t *turn) noteHidden(what, advice string) {
	t.hidden = fmt.Errorf("the source does not let this key read its %s; give the key the grant replicate, or %s", what, advice)
	t.log.Warn("a version is incomplete", "name", t.step.name, "version_id", t.step.ID, "err", t.hidden)
}

// isLeftOut reports whether an error is permanent and affects only one change, which is then skipped.
func isLeftOut(err error) bool {
	kind := protocol.KindOf(err)
	return kind == protocol.Conflict || kind == protocol.Locked || kind == protocol.DataLost || errors.Is(err, errNoPlace) || errors.Is(err, errHidden)
}

// nextValue returns the value that the lane's replication cursor should have after this step.
func (t *turn) nextValue() *pb.ReplicaLane {
	next := proto.CloneOf(t.lane.value)
	if t.hidden != nil {
		next.Failures, next.Hidden, next.LeftOut, next.Why = next.Failures+1, next.Hidden+1, t.step.name, reasonOf(t.hidden)
	}
	if t.step.endsName {
		next.After = t.step.name
	}
	if !t.step.endsEvent.IsZero() {
		next.Position = pbversion.To(t.step.endsEvent)
	}
	return next
}
