package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// cancelSweep stops the running sweep. Blocks that the sweep has marked are still moved.
// All other blocks stay where they are until another sweep runs.
func (a *applier) cancelSweep(q *record.CancelSweep) *record.Result {
	if q.Sweep == 0 || q.Sweep > a.cluster.LastSweep {
		return a.refuse(protocol.NotFound, "there is no sweep %d", q.Sweep)
	}
	if a.m.sweep == nil || q.Sweep < a.cluster.LastSweep {
		return a.refuse(protocol.PreconditionFailed, "sweep %d has ended already", q.Sweep)
	}
	a.takeVersion()
	a.endSweep(record.Sweep_CANCELED)
	return a.success()
}
