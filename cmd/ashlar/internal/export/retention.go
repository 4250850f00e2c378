package export

import (
	"slices"
	"time"
)

func (run Run) keeps(bucket string) bool { return !run.Expired || slices.Contains(run.Retains, bucket) }

// runsOf returns the runs in which a bucket has not expired. Callers must not change the list.
func (m *manifest) runsOf(bucket string) runList {
	if len(m.Runs) == 0 || !m.Runs[0].Expired {
		return m.Runs
	}
	return slices.DeleteFunc(slices.Clone(m.Runs), func(run Run) bool { return !run.keeps(bucket) })
}

// unexpired returns the runs to keep. A run expires when a later complete run is older than keep, because only that
// run has noticed what was deleted. The cluster's counted time never runs fast, so a wrong wall clock cannot shorten
// the period. A date in the future is ignored, or it would keep runs for ever.
func (runs runList) unexpired(keep time.Duration, now time.Time, elapsedMs int64) runList {
	for i, run := range slices.Backward(runs) {
		age := now.Sub(run.Finished)
		if run.Problems == 0 && elapsedMs-run.ElapsedMs >= keep.Milliseconds() && (age >= keep || age < 0) {
			return runs[i:]
		}
	}
	return runs
}

