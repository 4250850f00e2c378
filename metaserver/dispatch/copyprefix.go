package dispatch

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// copyBudget is how many names and blocks one step of a copy or move works on. Commits wait
// while a step is applied, so it is kept short.
const copyBudget = 400

// copyPrefixes copies and moves the objects of prefixes, step by step. The state has how far
// each job is, so a new leader continues from there.
func (l *leading) copyPrefixes(ctx context.Context) {
	var idleAt protocol.Version
	l.runSteps(ctx, "copy of a prefix", l.copies, l.cfg.Timing.UnreferenceTick, func() (bool, int, error) { return l.stepCopies(ctx, &idleAt) })
}

// stepCopies proposes one step for each job, and reports whether any has got further. If none
// has, idleAt becomes the version at which they were tried. In the same state, they would
// wait again, so an idle cluster logs nothing for them.
func (l *leading) stepCopies(ctx context.Context, idleAt *protocol.Version) (more bool, pace int, err error) {
	var jobs []*record.PrefixJob
	var present protocol.Version
	err = l.readUnlessRolledBack(ctx, func(r state.Reader) error {
		cluster, err := state.ClusterRow(r)
		present = state.PresentVersion(cluster)
		if err != nil || cluster.GetCounters().GetPrefixJobs() == 0 || present == *idleAt || isBacklogFull(cluster.GetCounters()) {
			return err
		}
		pace = int(cluster.GetSettings().GetTranquilityPercent())
		jobs, err = state.PrefixJobs(r, false)
		jobs = slices.DeleteFunc(jobs, func(j *record.PrefixJob) bool { return j.Copy == nil || isPaused(cluster, j) })
		return err
	})
	if err != nil || len(jobs) == 0 {
		return false, pace, err
	}
	for _, j := range jobs {
		res, err := l.propose(ctx, &record.Command{Body: &record.Command_CopyPrefixStep{CopyPrefixStep: &record.CopyPrefixStep{Job: j.Upto, Count: copyBudget}}})
		if protocol.KindOf(err) == protocol.Full {
			// The replica has logged that. Every change wakes this loop, so it would fill the log.
			l.copiesRefused.Store(protocol.AsError(err))
			return false, pace, nil
		}
		if err != nil {
			return false, pace, err
		}
		l.copiesRefused.Store(nil)
		l.metrics.prefixCopied.Add(float64(res.GetPrefixStep().GetEnded()))
		more = more || !res.GetPrefixStep().GetStale()
	}
	if !more {
		*idleAt = present
		return false, pace, nil
	}
	// The steps may have ended objects, and asked for more copies of blocks.
	signal(l.wake)
	l.StartRound()
	return true, pace, nil
}
