package dispatch

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
)

// mayOrdersYield reports whether no block or stripe that lacks copies is one more loss from being lost. In doubt, it
// returns false.
func (l *leading) mayOrdersYield(r state.Reader, obs *schedule.Observation) bool {
	for _, class := range []uint32{state.ClassRedundancy, state.ClassRebuild} {
		if lanes, err := state.ListLanes(r, class); err != nil || slices.Contains(lanes, 1) {
			return false
		}
	}
	// The lanes count copies on silent nodes and missing disks too.
	doubts := doubtsOf(obs)
	counted, isValid := l.risk.countedWhile(doubts)
	return len(doubts) == 0 || isValid && counted.OnLastCopy == 0
}
