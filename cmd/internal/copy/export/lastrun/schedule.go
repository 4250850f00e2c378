package lastrun

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxStarts covers a week of daily runs.
	maxStarts = 8
	// Runs that follow each other within minGap count as one, so that trying the command out is no schedule.
	minGap = 50 * time.Minute
	// A schedule has minEqualGaps gaps within a tenth of the median.
	minEqualGaps = 3
	// A gap of up to maxPause medians, such as a weekend, is a part of the schedule. A longer one was an outage.
	maxPause = 4
)

// updateSchedule sets the expected time between runs, after a run that began at e.StartedUnixMs.
func updateSchedule(e *pb.LastExport, stated time.Duration) {
	starts := slices.DeleteFunc(e.EarlierStartsUnixMs, func(start int64) bool { return start > e.StartedUnixMs })
	if len(starts) == 0 || e.StartedUnixMs-starts[len(starts)-1] >= minGap.Milliseconds() {
		starts = append(starts, e.StartedUnixMs)
	}
	e.EarlierStartsUnixMs = starts[max(len(starts)-maxStarts, 0):]
	if stated > 0 {
		e.EveryMs, e.EveryStated = stated.Milliseconds(), true
	} else if every := deriveInterval(e.EarlierStartsUnixMs); every > 0 && !e.EveryStated {
		e.EveryMs = every
	}
}

// deriveInterval returns the longest regular gap between the starts, or 0 if they follow no schedule.
func deriveInterval(starts []int64) (longest int64) {
	var gaps []int64
	for i := 1; i < len(starts); i++ {
		gaps = append(gaps, starts[i]-starts[i-1])
	}
	slices.Sort(gaps)
	equal := 0
	for _, gap := range gaps {
		median := gaps[len(gaps)/2]
		if max(gap-median, median-gap) <= median/10 {
			equal++
		}
		if gap <= maxPause*median {
			longest = gap
		}
	}
	if equal < minEqualGaps {
		return 0
	}
	return longest
}
