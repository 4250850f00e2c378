package health

import (
	"fmt"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// IsRunning reports whether a job has not ended.
func IsRunning(j *pb.JobInfo) bool { return j.GetState() == "running" }

// ExplainWaits sets, for each running job, the one thing that it waits for: a node, a
// setting, or other work that comes first. A job that makes progress waits for nothing.
func ExplainWaits(r state.Reader, obs schedule.Observation, jobs []*pb.JobInfo) error {
	obs.SkipsCoding = true
	plan, err := schedule.NextPlan(r, obs)
	if err != nil {
		return err
	}
	moves := mainReason(plan.Waiting)
	for _, j := range jobs {
		// A job on a prefix moves no block.
		if !IsRunning(j) || protocol.IsPrefixJob(j.GetKind()) {
			continue
		}
		j.WaitsFor = moves
		if _, node, err := ParseID(j.GetId()); err == nil && node != 0 {
			if j.WaitsFor, err = schedule.ExplainNode(r, obs, protocol.NodeID(node)); err != nil {
				return err
			}
		}
	}
	return nil
}

// mainReason returns the most common reason why blocks are waiting to be moved or copied. It ignores "node busy",
// because that same work is what keeps the nodes busy.
func mainReason(waiting []schedule.Waiting) (why string) {
	most := 0
	for _, w := range waiting {
		if w.Class != state.ClassMove && w.Class != state.ClassRedundancy && w.Class != state.ClassRebuild ||
			w.LacksSlots || w.Count <= most {
			continue
		}
		most, why = w.Count, w.Why
	}
	if most > 1 {
		why = fmt.Sprintf("%s (%d blocks)", why, most)
	}
	return why
}
