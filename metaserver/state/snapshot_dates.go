package state

import (
	"encoding/binary"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Users give a point in time as a date, but reads need a log version, so an index maps dates to versions. In each
// second, the first change to any bucket with a trash records the preceding version. So does the first change in each
// minute and in each hour, and these rows reach further back. Other buckets record nothing, so the index is not valid
// for them. The dates come from the proposers' clocks, and only select a version to read.

// resolutionsMs are the resolutions of the date-to-version index, finest first. Their positions in this array are
// stored in keys, and must not change.
var resolutionsMs = [...]int64{1000, 60 * 1000, 60 * 60 * 1000}

// maxDates bounds the date-to-version index's rows per resolution. That covers at least a day by seconds, 60 days by
// minutes and 10 years by hours.
const maxDates = 88_000

// rowsOfDate is the most rows that one update of the date-to-version index touches.
const rowsOfDate = 2 * len(resolutionsMs)

func keyDate(resolution int, number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{tableDates, byte(resolution)}, number)
}

// beginDates initializes the date-to-version index, if needed, and requests an entry in it. It runs when a bucket's
// trash begins to keep history.
func (a *applier) beginDates() {
	a.needsDate = true
	if past := a.ensurePast(); len(past.Dates) == 0 {
		past.Dates = make([]uint64, len(resolutionsMs))
	}
}

// askForDate requests an entry in the date index if the bucket has a trash. It runs when a name gains or loses its
// current object, and when attributes change.
func (a *applier) askForDate(bucket string) {
	if !a.needsDate && len(a.cluster.Past.GetDates()) > 0 {
		a.needsDate = a.peekBucketRow(bucket).TrashKeepMs > 0 || a.hasPausedHorizon(bucket)
	}
}

// noteDate updates the date index after each command, if requested. before is the log version before the command.
func (a *applier) noteDate(before protocol.Version) {
	if !a.needsDate {
		return
	}
	a.needsDate = false
	past := a.cluster.Past
	for i, unit := range resolutionsMs {
		if past.Dates[i] > 0 && a.nowUnixMs/unit == past.DatedUnixMs/unit {
			break
		}
		a.store(keyDate(i, past.Dates[i]), &record.Moment{Version: VersionToPB(before), UnixMs: a.nowUnixMs})
		if past.Dates[i] >= maxDates {
			a.delete(keyDate(i, past.Dates[i]-maxDates))
		}
		past.Dates[i]++
	}
	past.DatedUnixMs = a.nowUnixMs
}

// PastVersion returns the version at which a bucket can be read as it was at a date: a log version if its trash covers the
// date, and otherwise one that makes reads use its object versions (version_readpast.go).
func PastVersion(r Reader, q *pb.PastVersionRequest) (*pb.PastVersionAnswer, error) {
	if err := validateCreatable(q.Bucket); err != nil {
		return nil, err
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	if err := readingApplier(r, cluster).guardLevel(3); err != nil {
		return nil, err
	}
	row, err := BucketRow(r, q.Bucket)
	if err != nil {
		return nil, err
	}
	if row.TrashKeepMs > 0 {
		if answer, err := resolveByTrash(r, cluster, q); answer != nil || err != nil {
			return answer, err
		}
	}
	if HasVersioning(row) {
		return resolveByVersions(r, cluster, q)
	}
	snapshots, err := describeNearSnapshots(r, q.Bucket, q.UnixMs)
	switch {
	case err != nil:
		return nil, err
	case row.TrashKeepMs > 0:
		return nil, protocol.Errorf(protocol.BeyondHorizon,
			"the trash of bucket %s does not go back to that time.%s `ashlar snapshot list %[1]s` shows how far it does", q.Bucket, snapshots)
	}
	return nil, protocol.Errorf(protocol.BeyondHorizon,
		"bucket %s has neither versioning nor a trash, so it keeps no history except its snapshots.%s `ashlar bucket set %[1]s --trash 7d` keeps every moment from now on",
		q.Bucket, snapshots)
}

// resolveByTrash returns nil unless the trash covers the date. It rounds the date down to the finest resolution that reaches
// back so far.
func resolveByTrash(r Reader, cluster *record.Cluster, q *pb.PastVersionRequest) (*pb.PastVersionAnswer, error) {
	horizon, err := readHorizon(r, cluster, q.Bucket)
	if err != nil {
		return nil, err
	}
	present := VersionToPB(PresentVersion(cluster))
	for i, unit := range resolutionsMs {
		date := q.UnixMs - q.UnixMs%unit
		at, err := findVersionAt(r, i, date, present)
		if err != nil {
			return nil, err
		}
		if at == nil {
			continue
		}
		// Reject a version older than the trash's history, even if a snapshot of it exists. Changes made while the
		// bucket had no trash are not in the date index, so it may be the wrong version for the date.
		if VersionFromPB(at).Less(VersionFromPB(horizon.GetVersion())) {
			break
		}
		incomplete, err := listLostTimes(cluster, unit).admit(r, q, pointintime.At(date))
		if err != nil {
			return nil, err
		}
		return &pb.PastVersionAnswer{At: at, UnixMs: date, Version: present, Incomplete: incomplete}, nil
	}
	return nil, nil
}

// findVersionAt returns the log version just before the first indexed change at or after a date, or nil if the index at
// this resolution does not reach back that far.
//
// A leader's clock may have been wrong for a while, so the indexed dates may be out of order. findVersionAt splits the
// rows into before and after at the point that misclassifies the fewest, and takes the earliest such point.
func findVersionAt(r Reader, resolution int, date int64, present *pb.Version) (at *pb.Version, err error) {
	score, best, isCut := 0, 0, false
	err = scanRows(r, []byte{tableDates, byte(resolution)}, func(_ []byte, m *record.Moment) bool {
		if isCut {
			at, isCut = m.Version, false
		}
		if m.UnixMs >= date {
			score--
		} else if score++; score > best {
			at, best, isCut = present, score, true
		}
		return true
	})
	return at, err
}
