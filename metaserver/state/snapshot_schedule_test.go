package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const hourMs = 60 * 60 * 1000

func runScheduleCommand(bucket string) *record.Command {
	return &record.Command{Body: &record.Command_RunSchedule{RunSchedule: &record.RunSchedule{Bucket: bucket}}}
}

// newScheduled returns the bucket docs with a schedule, at the counted time 0.
func newScheduled(t *testing.T, s *pb.SnapshotSchedule) bucketTest {
	b := newBucketTest(t)
	b.mustApply(stamp(createBucketCommand("docs", &pb.BucketChange{SnapshotSchedule: s})))
	return b
}

// runScheduleAt runs the schedule after so many counted hours, whatever the clock says.
func (b bucketTest) runScheduleAt(hour int, unixMs int64) *record.ScheduleResult {
	b.tb.Helper()
	c := runScheduleCommand("docs")
	c.LedMs, c.NowUnixMs = uint64(hour)*hourMs, unixMs
	return b.mustApply(stamp(c)).GetSchedule()
}

// wantSnapshots takes the hour of each scheduled snapshot, and the name of each other one.
func (b bucketTest) wantSnapshots(want ...any) {
	b.tb.Helper()
	all, err := state.Snapshots(b.table, "docs")
	var got []any
	for _, s := range all {
		if s.ScheduledMs == nil {
			got = append(got, s.Name)
		} else {
			got = append(got, int(*s.ScheduledMs/hourMs))
		}
	}
	if err != nil || !slices.Equal(got, want) {
		b.tb.Fatalf("the snapshots are %v, not %v: %v", got, want, err)
	}
}

// TestKeepRulesTrustNoClock: the same snapshots stay if the clock stands still, or jumps by years.
func TestKeepRulesTrustNoClock(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, clock := range map[string]func(hour int64) int64{
		"right": func(hour int64) int64 { return hour * hourMs },
		"still": func(int64) int64 { return 0 },
		"wild":  func(hour int64) int64 { return (hour%7 - 3) * 100_000 * hourMs },
	} {
		t.Run(name, func(t *testing.T) {
			b := newScheduled(t, &pb.SnapshotSchedule{EveryMs: 4 * hourMs, Last: 2, Daily: 3, Weekly: 2})
			b.mustApply(stamp(createSnapshotCommand("docs", "mine", nil)))
			for hour := 0; hour <= 18*24+14; hour += 2 {
				if r := b.runScheduleAt(hour, clock(int64(hour))); r.Taken != (hour%4 == 0) {
					t.Fatalf("hour %d: %v", hour, r)
				}
			}
			b.wantSnapshots("mine", 7*24, 14*24, 16*24, 17*24, 18*24, 18*24+8, 18*24+12)
		})
	}
}

// TestKeepRulesCountSnapshots: a long gap expires one snapshot, not all. One that is published stays until it no longer is.
func TestKeepRulesCountSnapshots(t *testing.T) {
	b := newScheduled(t, &pb.SnapshotSchedule{EveryMs: hourMs, Hourly: 3})
	for _, hour := range []int{0, 1, 2, 1000} {
		b.runScheduleAt(hour, int64(hour)*hourMs)
	}
	b.wantSnapshots(1, 2, 1000)
	b.mustApply(stamp(createBucketCommand("shown", showing("docs", "auto-19700101T010000Z"))))
	b.runScheduleAt(1001, 0)
	b.runScheduleAt(1002, 0)
	b.wantSnapshots(1, 1000, 1001, 1002)
	b.mustApply(stamp(deleteBucketCommand("shown")))
	b.runScheduleAt(1002, 0)
	b.wantSnapshots(1000, 1001, 1002)

	b.mustApply(stamp(updateBucketCommand("docs", &pb.BucketChange{SnapshotSchedule: &pb.SnapshotSchedule{}})))
	b.runScheduleAt(2000, 0)
	b.wantSnapshots(1000, 1001, 1002)
}

// TestScheduleWaitsDuringAPause: after the metadata was restored, snapshots are taken and none is deleted.
func TestScheduleWaitsDuringAPause(t *testing.T) {
	b := newScheduled(t, &pb.SnapshotSchedule{EveryMs: hourMs, Last: 1})
	pause := func(classes uint32) {
		c, err := state.ClusterRow(b.table)
		if err != nil {
			t.Fatal(err)
		}
		c.Settings.PausedClasses = classes
		b.mustApply(stamp(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: c.Settings, IfVersion: c.SettingsVersion}}}))
	}
	pause(1 << state.PausedNames)
	for hour := range 12 {
		if r := b.runScheduleAt(hour, 0); !r.Taken || r.Pruned > 0 {
			t.Fatalf("hour %d: %v", hour, r)
		}
	}
	pause(0)
	for b.runScheduleAt(11, 0).Pruned > 0 {
	}
	b.wantSnapshots(11)
}

func TestScheduleOfAFullBucket(t *testing.T) {
	b := newScheduled(t, &pb.SnapshotSchedule{EveryMs: hourMs, Last: 1})
	for _, s := range []*pb.SnapshotSchedule{{EveryMs: hourMs}, {Last: 1}, {EveryMs: 1, Last: 1}, {EveryMs: hourMs, Last: 1 << 31, Daily: 1<<31 + 1}} {
		b.refuses(protocol.InvalidArgument, stamp(updateBucketCommand("docs", &pb.BucketChange{SnapshotSchedule: s})))
	}
	b.unchecked = true
	for i := range protocol.MaxSnapshots {
		b.mustApply(stamp(createSnapshotCommand("docs", fmt.Sprint("s", i), nil)))
	}
	if full, err := state.FullSchedules(b.table); b.runScheduleAt(0, 0).Taken || len(full) != 1 {
		t.Fatal(full, err)
	}
	b.mustApply(stamp(deleteSnapshotCommand("docs", "s0")))
	if !b.runScheduleAt(0, 0).Taken {
		t.Error("the schedule has not gone on")
	}
}
