package dispatch

import (
	"context"
	"io"
	"slices"

	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
)

// manyUnverifiedStripes is the number of client-written stripes awaiting a parity check at which background work is no
// longer throttled in favour of clients, so that the checks keep up with puts. Otherwise gateways would soon fall back
// to replication.
const manyUnverifiedStripes = state.MaxBornStripes / 16

// mayOrdersYield reports whether background work on blockservers may be throttled in favour of clients: the settings
// allow it, few stripes await their parity check, and no degraded block or stripe is one failure away from data loss.
// In doubt, it returns false.
func (l *leading) mayOrdersYield(r state.Reader, obs *schedule.Observation) bool {
	if cluster, err := state.ClusterRow(r); err != nil || cluster.GetSettings().GetNeverYields() ||
		cluster.GetCounters().GetBornStripes() >= manyUnverifiedStripes {
		return false
	}
	for _, class := range []uint32{state.ClassRedundancy, state.ClassRebuild} {
		if lanes, err := state.ListLanes(r, class); err != nil || slices.Contains(lanes, 1) {
			return false
		}
	}
	// The repair queues checked above may understate the risk: they treat copies on unreachable nodes, missing disks
	// and removed nodes as present.
	if nodes, err := state.Nodes(r); err == nil && len(doubtsOf(obs))+len(listUncleaned(nodes)) == 0 {
		return true
	}
	doubts, err := reasonsToCount(r, obs)
	counted, isValid := l.risk.countedWhile(doubts)
	return err == nil && isValid && counted.OnLastCopy == 0
}

// Users returns the gate that must count client requests, so that background work can be throttled while clients are
// busy.
func (d *Dispatcher) Users() *yield.Gate { return d.users }

// yieldingPace throttles deferrable work further while clients keep this server busy, because their commits wait for
// each log entry of such work.
func (d *Dispatcher) yieldingPace(pace int) int {
	if d.users.IsBusy() {
		return max(pace, 100*yield.RestShare)
	}
	return pace
}

// Yielding wraps w to throttle a metadata backup while clients keep this server busy. It returns w itself if the backup
// is urgent: on a full cluster, block deletes wait for the backup, so clients retrying their writes would delay the
// deletes that free space for them.
func (b *Backups) Yielding(ctx context.Context, w io.Writer) io.Writer {
	if need, _ := b.Need(); need == schedule.BackupNow {
		return w
	}
	return b.d.users.Writer(ctx, w)
}
