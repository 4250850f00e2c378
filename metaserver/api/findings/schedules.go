package findings

import (
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
)

// judgeSchedules warns of snapshot schedules at the snapshot limit, because somebody relies on snapshots that are no
// longer taken.
func (j *judge) judgeSchedules() {
	if full := j.FullSchedules; len(full) > 0 {
		next := steps{advice.Show("list the snapshots", "snapshot", "list", full[0]), advice.Read("delete some with `ashlar snapshot rm`")}
		j.add(advice.SnapshotScheduleStopped, "", next,
			"%s %d snapshots, which is the limit, so the schedule takes no more: %s",
			countThatHave(uint64(len(full)), "bucket"), protocol.MaxSnapshots, strings.Join(full[:min(len(full), maxNamed)], ", "))
	}
}
