package dispatch

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// maxConversions bounds how many buckets are converted at a time, round-robin. The others wait.
const maxConversions = 16

// convertObjects converts existing objects to the current erasure code or replication factor of their bucket.
func (l *leading) convertObjects(ctx context.Context) {
	turn := 0
	l.runSteps(ctx, "conversions", nil, l.cfg.Timing.TrashTick, func() (more bool, pace int, err error) {
		var list []state.Converting
		err = l.readUnlessRolledBack(ctx, func(r state.Reader) error {
			cluster, err := state.ClusterRow(r)
			if err != nil || state.IsPaused(cluster, state.PausedConvert) {
				return err
			}
			pace = l.yieldingPace(int(cluster.GetSettings().GetTranquilityPercent()))
			list, err = state.Conversions(r, maxConversions)
			return err
		})
		if err != nil || len(list) == 0 {
			return false, 0, err
		}
		turn = (turn + 1) % len(list)
		res, err := l.propose(ctx, &record.Command{Body: &record.Command_ConvertStep{
			ConvertStep: &record.ConvertStep{Bucket: list[turn].Bucket, Count: state.MaxBatch},
		}})
		l.WakeLoops()
		return res.GetEffect().GetApplied() > 0, pace, err
	})
}
