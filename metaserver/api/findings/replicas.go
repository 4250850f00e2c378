package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// replicaLate is how long a continuous replicator may lag or fail to report, in addition to twice its interval.
	replicaLate = 15 * time.Minute
	// singleRunLate is how old the last non-continuous replication run may be before it is reported. It allows a
	// nightly run to fail once.
	singleRunLate = 50 * time.Hour
)

// judgeReplicas reports replicated buckets that fall behind their source. It uses the age of the last success, so it
// also detects a replicator that has exited or hangs.
func (j *judge) judgeReplicas() {
	var missing, failed, late, incomplete, first, lacks, notes []string
	for _, replica := range j.Replicas {
		r, bucket := replica.GetReport(), replica.GetBucket()
		lacks, notes = append(lacks, r.GetLacks()...), append(notes, r.GetNotes()...)
		if n := r.GetConflicts() + r.GetFailures(); n > 0 {
			incomplete = append(incomplete, fmt.Sprintf("%s (%d)", bucket, n))
		}
		silent, lag := j.Now.Sub(time.UnixMilli(replica.GetReportedUnixMs())), j.Now.Sub(time.UnixMilli(r.GetCurrentUnixMs()))
		switch most := allowedLag(r); {
		case r.GetPhase() == protocol.PhaseFailed && replica.GetReportedUnixMs() == 0:
			missing = append(missing, bucket)
		case r.GetPhase() == protocol.PhaseFailed:
			failed = append(failed, fmt.Sprintf("%s (%s)", bucket, r.GetError()))
		case silent > most:
			late = append(late, fmt.Sprintf("%s (no replicator has reported for %s)", bucket, text.Age(silent)))
		case r.GetCurrentUnixMs() == 0 && r.GetError() != "":
			late = append(late, fmt.Sprintf("%s (its first copy is interrupted)", bucket))
		case r.GetCurrentUnixMs() == 0:
			first = append(first, bucket)
		case lag > most:
			late = append(late, fmt.Sprintf("%s (by %s)", bucket, text.Age(lag)))
		}
	}
	status := func(text string) advice.Step { return advice.Show(text, "replicate", "status") }
	if len(missing) > 0 {
		next := steps{
			status("see why"),
			advice.Run("if you do not need the bucket here, exclude it, and then forget it", "replicate", "forget", missing[0]).Else(),
		}
		j.add(advice.ReplicaMissing, "", next,
			"this cluster has no copy of %s of its source: %s", text.Count(len(missing), "bucket"), nameSome(missing, maxNamed))
	}
	if len(failed) > 0 {
		j.add(advice.ReplicaFailed, "", steps{status("see the error of each bucket")}, "replication has stopped for %s: %s",
			text.Count(len(failed), "bucket"), nameSome(failed, 1))
	}
	if len(late) > 0 {
		next := steps{
			status("see why"),
			advice.Read("start `ashlar replicate` again, or end the replication with `ashlar replicate promote`"),
		}
		j.add(advice.ReplicaBehind, "", next,
			"replication is behind for %s: %s", text.Count(len(late), "bucket"), nameSome(late, maxNamed))
	}
	if len(incomplete) > 0 {
		j.add(advice.ReplicaIncomplete, "", steps{status("see examples, and how to fix them")}, "replication has left out changes: %s", nameSome(incomplete, maxNamed))
	}
	// Remove duplicates: each bucket's report repeats the items that concern the whole source cluster.
	if lacks = slices.Compact(slices.Sorted(slices.Values(lacks))); len(lacks) > 0 {
		j.add(advice.ReplicaLacks, "", steps{status("list all of it")}, "the second site is incomplete: %s", nameSome(lacks, 1))
	}
	if notes = slices.Compact(slices.Sorted(slices.Values(notes))); len(notes) > 0 {
		j.add(advice.ReplicaLeavesOut, "", steps{status("list all of it")}, "some things would be missing after a failover: %s", nameSome(notes, 1))
	}
	if len(first) > 0 {
		j.add(advice.ReplicaFirstCopy, "", steps{status("see the progress")}, "the first copy from the source is not finished: %s", nameSome(first, maxNamed))
	}
}

func allowedLag(r *pb.ReplicaReport) time.Duration {
	if r.GetEveryMs() == 0 {
		return singleRunLate
	}
	return replicaLate + 2*time.Duration(min(r.GetEveryMs(), protocol.MaxFeedKeepMs))*time.Millisecond
}

func nameSome(all []string, most int) string {
	if len(all) <= most {
		return strings.Join(all, ", ")
	}
	return fmt.Sprintf("%s, and %d more", strings.Join(all[:most], ", "), len(all)-most)
}
