package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// SchedulePlan is what the snapshot schedule of a bucket has to do (snapshot_schedule.go).
type SchedulePlan struct {
	// DueMs is the counted time at which the next snapshot is due, and EveryMs the interval. Both are 0 without a schedule.
	DueMs, EveryMs int64
	// IsFull is set if the bucket has protocol.MaxSnapshots, and Takes if a snapshot is due and fits.
	IsFull, Takes bool
	// Expired has the snapshots to delete, the oldest first.
	Expired []*pb.Snapshot
}

// PlanSchedule returns the plan of a bucket at the counted time elapsed. A snapshot that is in use does not expire,
// and none does while deletes are paused after the metadata was restored.
func PlanSchedule(r Reader, c *record.Cluster, bucket string, elapsed int64) (plan SchedulePlan, err error) {
	row, err := BucketRow(r, bucket)
	if err != nil || row.SnapshotSchedule == nil {
		return plan, err
	}
	snapshots, err := Snapshots(r, bucket)
	if err != nil {
		return plan, err
	}
	plan = SchedulePlan{DueMs: row.ScheduledSinceMs, EveryMs: int64(row.SnapshotSchedule.EveryMs), IsFull: len(snapshots) >= protocol.MaxSnapshots}
	own := slices.DeleteFunc(snapshots, func(s *pb.Snapshot) bool { return s.ScheduledMs == nil })
	if len(own) > 0 {
		next := periodOf(own[len(own)-1], row, plan.EveryMs) + 1
		plan.DueMs += max(next, 0) * plan.EveryMs
	}
	if plan.Takes = plan.DueMs <= elapsed && !plan.IsFull; IsPaused(c, PausedNames) {
		return plan, nil
	}
	for i, isKept := range applyKeepRules(row, own) {
		if isKept {
			continue
		}
		use, err := findSnapshotUse(r, bucket, own[i])
		if err != nil {
			return plan, err
		}
		if use == "" {
			plan.Expired = append(plan.Expired, own[i])
		}
	}
	return plan, nil
}

// applyKeepRules says for each of the snapshots, oldest first, whether a rule keeps it. A rule keeps the first
// snapshot of each of the last periods that have one. The newest snapshot always stays.
func applyKeepRules(row *record.Bucket, snapshots []*pb.Snapshot) []bool {
	s, kept := row.SnapshotSchedule, make([]bool, len(snapshots))
	for i := max(len(kept)-max(int(s.Last), 1), 0); i < len(kept); i++ {
		kept[i] = true
	}
	keepFirsts := func(count uint32, period time.Duration) {
		for i := len(snapshots) - 1; i >= 0 && count > 0; i-- {
			if i == 0 || periodOf(snapshots[i-1], row, period.Milliseconds()) != periodOf(snapshots[i], row, period.Milliseconds()) {
				kept[i] = true
				count--
			}
		}
	}
	keepFirsts(s.Hourly, time.Hour)
	keepFirsts(s.Daily, 24*time.Hour)
	keepFirsts(s.Weekly, 7*24*time.Hour)
	return kept
}

// periodOf returns the number of the period in which a snapshot was taken. It is negative for the snapshots of an
// earlier schedule.
func periodOf(s *pb.Snapshot, row *record.Bucket, periodMs int64) int64 {
	since := s.GetScheduledMs() - row.ScheduledSinceMs
	if since < 0 {
		since -= periodMs - 1
	}
	return since / periodMs
}

// ScheduledBuckets returns the buckets that have a snapshot schedule. Without one, it reads no bucket's row.
func ScheduledBuckets(r Reader, c *record.Cluster) (names []string, err error) {
	if c.GetScheduledBuckets() == 0 {
		return nil, nil
	}
	err = scanRows(r, []byte{tableBuckets}, func(key []byte, row *record.Bucket) bool {
		if row.SnapshotSchedule != nil {
			names = append(names, string(key[1:]))
		}
		return uint64(len(names)) < uint64(c.ScheduledBuckets)
	})
	return names, err
}

// FullSchedules returns the buckets whose schedule takes no snapshots, because they have protocol.MaxSnapshots.
func FullSchedules(r Reader) (full []string, err error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	names, err := ScheduledBuckets(r, cluster)
	for _, bucket := range names {
		timeline, failed := readTimeline(r, bucket)
		if err = cmp.Or(err, failed); timeline.Snapshots >= protocol.MaxSnapshots {
			full = append(full, bucket)
		}
	}
	return full, err
}
