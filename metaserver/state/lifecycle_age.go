package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Lifecycle rules count the age of an imported version from its import, unless the importer asks to keep its age. No present
// wall clock measures that age. The importer first reports a time that the source has reached, by the clock that has dated
// the versions, and the log's elapsed time continues from there. So a version that waits for its import ages like any other.

// noteSourceClock takes the earlier of the source's and the leader's clock, so that it takes two wrong clocks to add age.
func (a *applier) noteSourceClock(bucket string, sourceUnixMs int64) {
	if sourceUnixMs <= 0 {
		return
	}
	row := a.bucketRow(bucket)
	row.SourceClock = &record.SourceClock{UnixMs: max(min(sourceUnixMs, a.nowUnixMs), 0), ElapsedMs: a.cluster.ElapsedMs}
	a.store(keyBucket(bucket), row)
}

// readSourceClock returns a time that the source of the bucket's imports would have reached by now, or 0.
func readSourceClock(row *record.Bucket, elapsedMs int64) (unixMs int64) {
	if row.SourceClock == nil {
		return 0
	}
	return AddWait(row.SourceClock.UnixMs, uint64(max(elapsedMs-int64(row.SourceClock.ElapsedMs), 0)))
}

// ageAtImport returns the age with which the version that m describes enters the bucket.
func (a *applier) ageAtImport(row *record.Bucket, m *pb.Import) (ageMs uint64) {
	if !m.KeepsAge {
		return 0
	}
	return uint64(max(readSourceClock(row, int64(a.cluster.ElapsedMs))-m.ModifiedUnixMs, 0))
}

// replacedBy returns the record of a version's replacement. If both versions keep their age, that has happened at the source.
func (a *applier) replacedBy(v *Stored, successor *record.Object) *record.Replacement {
	replaced := a.replacedNow(v.Bucket)
	if age := successor.Imported.GetAgeMs(); age > 0 && v.Imported.GetAgeMs() > 0 {
		replaced.SourceUnixMs, replaced.AgeMs = successor.ModifiedUnixMs, age
	}
	return replaced
}

// storedAt returns the instant from which rules count the age of o. Its elapsed time may be negative.
func storedAt(c *record.Cluster, o *record.Object) Instant {
	return Instant{int64(StoredElapsedMs(c, o)) - int64(o.Imported.GetAgeMs()), o.ModifiedUnixMs}
}

// replacedAt is storedAt for the time that a version has been noncurrent.
func replacedAt(r *record.Replacement) Instant {
	if r.AgeMs == 0 {
		return Instant{int64(r.ElapsedMs), r.UnixMs}
	}
	return Instant{int64(r.ElapsedMs) - int64(r.AgeMs), r.SourceUnixMs}
}

// agesFrom returns pb.ObjectInfo.AgesFromUnixMs.
func agesFrom(c *record.Cluster, o *record.Object, now Instant) (unixMs int64) {
	const day = lifecycle.DayMs
	midnight := (now.UnixMs - (now.ElapsedMs - storedAt(c, o).ElapsedMs)) / day * day
	if c.LifecycleChanged == nil || midnight <= lifecycle.DueDate(o.ModifiedUnixMs, 0) {
		return 0
	}
	return midnight
}

// ReadLifecycleClocks returns how far time has come for the rules of a bucket, or nil if it has none.
func ReadLifecycleClocks(r Reader, bucket string, now Instant) (*pb.LifecycleClocks, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	row, err := BucketRow(r, bucket)
	if err != nil || row.Lifecycle == nil {
		return nil, err
	}
	counted := uint64(max(now.ElapsedMs-int64(row.Lifecycle.ElapsedMs), 0))
	return &pb.LifecycleClocks{
		NowUnixMs: now.UnixMs, RulesUnixMs: AddWait(row.Lifecycle.UnixMs, counted), SourceUnixMs: readSourceClock(row, now.ElapsedMs),
		Paused: IsExpiryPaused(cluster),
	}, nil
}
