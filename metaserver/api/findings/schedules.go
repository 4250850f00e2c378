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

// noteExpiryByCount is for rules that S3 clients have set, because a response cannot warn them.
func (j *judge) noteExpiryByCount() {
	if buckets := j.ExpiringByCount; len(buckets) > 0 {
		next := steps{advice.Show("show the rules", "lifecycle", "show", buckets[0]), advice.Read("add `expire-noncurrent-after` to the rule, or turn on the trash")}
		j.add(advice.VersionsExpireByCount, "", next,
			"%s a lifecycle rule that expires versions by their number alone, so a stolen key can destroy them by overwriting: %s",
			countThatHave(uint64(len(buckets)), "bucket"), strings.Join(buckets[:min(len(buckets), maxNamed)], ", "))
	}
}
