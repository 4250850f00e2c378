package client

import (
	"math"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// SnapshotRef names a snapshot of a bucket.
type SnapshotRef struct {
	Bucket   string `json:"bucket"`
	Snapshot string `json:"snapshot"`
}

func (r SnapshotRef) toWire() *pb.SnapshotRef {
	if r == (SnapshotRef{}) {
		return nil
	}
	return &pb.SnapshotRef{Bucket: r.Bucket, Name: r.Snapshot}
}

// SnapshotSchedule makes the cluster take snapshots of a bucket, and delete those of them that no rule keeps.
// The zero value is no schedule. Time counts from when the schedule was turned on, and only while the cluster runs.
type SnapshotSchedule struct {
	// Every is the interval between snapshots, at least protocol.MinSnapshotEvery. The first snapshot is taken at once.
	Every time.Duration
	// Last is how many of the newest snapshots are kept. Hourly keeps the first snapshot of each of the last N hours
	// that have one; Daily and Weekly do the same for days and weeks. The newest snapshot is always kept.
	Last, Hourly, Daily, Weekly int
}

// Check returns ErrInvalidArgument unless a bucket can have the schedule.
func (s SnapshotSchedule) Check() error {
	w := s.toWire()
	return protocol.CheckSnapshotSchedule(w.GetEveryMs(), w.GetLast(), w.GetHourly(), w.GetDaily(), w.GetWeekly())
}

// toWire turns out-of-range values into numbers that the check refuses.
func (s *SnapshotSchedule) toWire() *pb.SnapshotSchedule {
	if s == nil {
		return nil
	}
	count := func(n int) uint32 { return uint32(min(uint64(n), math.MaxUint32)) }
	return &pb.SnapshotSchedule{
		EveryMs: uint64(s.Every.Milliseconds()), Last: count(s.Last), Hourly: count(s.Hourly), Daily: count(s.Daily), Weekly: count(s.Weekly),
	}
}

func scheduleFromWire(s *pb.SnapshotSchedule) SnapshotSchedule {
	return SnapshotSchedule{
		Every: time.Duration(s.GetEveryMs()) * time.Millisecond, Last: int(s.GetLast()),
		Hourly: int(s.GetHourly()), Daily: int(s.GetDaily()), Weekly: int(s.GetWeekly()),
	}
}
