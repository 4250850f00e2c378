package dispatch

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// The state counts elapsed time, and each command updates that count. When a leadership ends, the time since its last
// command is lost. So while a deadline is pending, a Tick command writes the count into the log whenever the unrecorded
// time reaches a certain share of the remaining wait: often for waits of minutes, rarely for waits of months, and never
// without a deadline.
const (
	// tickShare makes a Tick due when the elapsed time not yet recorded in the log reaches 1/tickShare of the wait for
	// the next deadline.
	tickShare = 20
	// shortestTick and longestTick bound how much time passes unrecorded in the Raft log before a Tick command records
	// it.
	shortestTick = 10 * time.Second
	longestTick  = 10 * time.Minute
)

// isTickDue reports whether a Tick command should record the elapsed time in the Raft log. lacks is the time not yet
// recorded, and wait is the time until the next deadline.
func isTickDue(wait, lacks time.Duration) bool {
	return lacks >= min(max(wait/tickShare, shortestTick), longestTick)
}

// recordTime writes the elapsed time into the log while a deadline depends on it.
func (l *leading) recordTime(ctx context.Context) {
	for {
		l.logFailure(ctx, "count of time", l.proposeTick(ctx))
		if !sleep.ToTick(ctx, l.cfg.Timing.TrashTick) {
			return
		}
	}
}

func (l *leading) proposeTick(ctx context.Context) error {
	due := false
	err := l.readUnlessRolledBack(ctx, func(r state.Reader) error {
		cluster, err := state.ClusterRow(r)
		if err != nil {
			return err
		}
		elapsed := l.elapsed(cluster)
		wait, waits, err := state.TimeToNextDue(r, elapsed)
		if expires, some := l.expiry.timeToNextDue(elapsed); some {
			wait, waits = min(wait, expires), true
		}
		if next, some := l.schedules.timeToNextDue(elapsed); some {
			wait, waits = min(wait, next), true
		}
		due = waits && l.needsTick(cluster, wait)
		return err
	})
	if err != nil || !due {
		return err
	}
	_, err = l.propose(ctx, &record.Command{Body: &record.Command_Tick{Tick: &record.Tick{}}})
	return err
}

// needsTick reports whether a Tick is due for a deadline that is waitMs away. The log accumulates elapsed time for a
// Raft term only from the term's first command, so a new leader ticks at once.
func (l *leading) needsTick(c *record.Cluster, waitMs int64) bool {
	return c.LedTerm != l.term || isTickDue(milliseconds(waitMs), milliseconds(l.elapsed(c)-int64(c.ElapsedMs)))
}

// elapsed returns the time in milliseconds that the log would have counted if this leader
// proposed a command now (state/core_elapsed.go).
func (l *leading) elapsed(c *record.Cluster) int64 {
	led, term := l.cfg.Log.LeadershipAge()
	return state.Elapsed(c, led, term)
}

// milliseconds converts a number of milliseconds to a duration, or to the longest one if it
// is too large.
func milliseconds(ms int64) time.Duration {
	const longest = int64(1<<63-1) / int64(time.Millisecond)
	return time.Duration(min(ms, longest)) * time.Millisecond
}
