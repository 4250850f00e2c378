package dispatch

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// unreferenceJobs bounds the jobs in one Unreference command, and unreferenceBudget the block references that the
// command releases. Client commits wait while the command is applied, so it is kept far below
// protocol.MaxUnreferenceStep.
const (
	unreferenceJobs   = 128
	unreferenceBudget = 128
)

// An Unreference command that is not full waits until 1/gatherShare of Timing.UnreferenceTick has passed since the
// last one. Otherwise each delete would cost a second log entry, and the next request would wait for its sync.
const gatherShare = 5

// unreferenceWait bounds how long AwaitUnreference waits. unreferencePoll is how often a waiting caller looks.
const (
	unreferenceWait = 2 * time.Second
	unreferencePoll = 20 * time.Millisecond
)

// planUnreference returns one command that releases up to unreferenceBudget block references for the first jobs in
// work. It returns nil if there is nothing to do.
func planUnreference(work []state.UnreferenceWork) *record.Unreference {
	budget := uint64(unreferenceBudget)
	var plan record.Unreference
	for _, w := range work {
		if budget == 0 || len(plan.Steps) == unreferenceJobs {
			break
		}
		count := min(w.Left, budget)
		if count == 0 {
			continue
		}
		plan.Steps = append(plan.Steps, &record.UnreferenceStep{
			Job:    pbversion.To(w.Job),
			Cursor: w.Cursor,
			Count:  uint32(count),
		})
		budget -= count
	}
	if len(plan.Steps) == 0 {
		return nil
	}
	return &plan
}

// unreference releases the references of deleted or replaced objects until none are left, then waits
// for more.
func (l *leading) unreference(ctx context.Context) {
	var from protocol.Version
	for ctx.Err() == nil {
		begun := time.Now()
		more, pace, err := l.unreferenceStep(ctx, &from)
		l.logFailure(ctx, "unreference", err)
		if !more || err != nil {
			sleep.OrWake(ctx, sleep.UntilTick(l.cfg.Timing.UnreferenceTick), l.wake)
			continue
		}
		next := time.Now().Add(l.cfg.Timing.UnreferenceTick / gatherShare)
		_ = l.throttle(ctx, time.Since(begun), pace)
		l.gatherReferences(ctx, next)
	}
}

// gatherReferences returns at the time until, or earlier if a command would be full or somebody needs the space.
func (l *leading) gatherReferences(ctx context.Context, until time.Time) {
	for time.Now().Before(until) && l.awaitingUnreference.Load() == 0 && !l.sight.isAnyFull() && !l.cfg.IsLogFull() {
		var left uint64
		err := l.readState(ctx, func(r state.Reader) error {
			cluster, err := state.ClusterRow(r)
			left = cluster.GetCounters().GetUnreferenceLeft()
			return err
		})
		if err != nil || left >= unreferenceBudget || !sleep.OrWake(ctx, time.Until(until), l.wake) {
			return
		}
	}
}

// AwaitUnreference releases the references of the objects that are deleted by now, so that their blocks count as
// garbage when it returns. It waits at most two seconds, and not at all on a server that does not lead.
func (d *Dispatcher) AwaitUnreference(ctx context.Context) error {
	if d.leading.Load() == nil {
		return nil
	}
	var present protocol.Version
	err := d.readState(ctx, func(r state.Reader) error {
		cluster, err := state.ClusterRow(r)
		present = state.PresentVersion(cluster)
		return err
	})
	if err != nil {
		return err
	}
	return d.awaitJobs(ctx, protocol.Version{}, present, unreferenceWait)
}

// awaitJobs waits until the objects that were deleted at the versions from to upto have no references left, but no
// longer than limit.
func (d *Dispatcher) awaitJobs(ctx context.Context, from, upto protocol.Version, limit time.Duration) error {
	d.awaitingUnreference.Add(1)
	defer d.awaitingUnreference.Add(-1)
	signal(d.wake)
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		var jobs []state.UnreferenceWork
		err := d.readState(ctx, func(r state.Reader) (err error) {
			jobs, err = state.ListUnreferenceJobsFrom(r, from, 1)
			return err
		})
		if err != nil || len(jobs) == 0 || upto.Less(jobs[0].Job) || !sleep.For(waiting, unreferencePoll) {
			return err
		}
	}
}

// unreferenceStep proposes one command that releases block references, and reports whether there may be more. from
// is the oldest job that this leader has seen. The scan starts at that job, to avoid skipping many deleted rows.
func (l *leading) unreferenceStep(ctx context.Context, from *protocol.Version) (more bool, pace int, err error) {
	var plan *record.Unreference
	err = l.readUnlessRolledBack(ctx, func(r state.Reader) error {
		work, err := state.ListUnreferenceJobsFrom(r, *from, unreferenceJobs)
		if len(work) > 0 {
			*from = work[0].Job
		}
		if plan = planUnreference(work); err != nil {
			return err
		}
		cluster, err := state.ClusterRow(r)
		if plan == nil && cluster.GetCounters().GetUnreferenceJobs() > 0 && !from.IsZero() {
			*from, more = protocol.Version{}, true // a hold has given an older job back
		}
		pace = int(cluster.GetSettings().GetTranquilityPercent())
		return err
	})
	if err != nil || plan == nil {
		return more, pace, err
	}
	res, err := l.propose(ctx, &record.Command{Body: &record.Command_Unreference{Unreference: plan}})
	if err != nil {
		return false, pace, err
	}
	applied := res.GetUnreference().GetApplied()
	l.metrics.steps.Add(float64(applied))
	l.StartRound()
	signal(l.bulk)
	signal(l.copies)
	signal(l.relieved)
	return applied > 0, pace, nil
}
