package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// FindSnapshot returns the snapshot of this name, or nil.
func FindSnapshot(r Reader, bucket, name string) (*pb.Snapshot, error) {
	s := &pb.Snapshot{}
	if found, err := load(r, keySnapshot(bucket, name), s); err != nil || !found {
		return nil, err
	}
	return s, nil
}

func noSnapshotError(bucket, name string) error {
	return protocol.Errorf(protocol.NotFound, "bucket %s has no snapshot %s; `ashlar snapshot list %s` shows those that it has",
		bucket, protocol.Quote(name), bucket)
}

// Snapshots returns the snapshots of a bucket by version, the oldest first, and then by name.
func Snapshots(r Reader, bucket string) (all []*pb.Snapshot, err error) {
	err = scanRows(r, keySnapshot(bucket, ""), func(_ []byte, s *pb.Snapshot) bool {
		all = append(all, s)
		return true
	})
	slices.SortStableFunc(all, func(x, y *pb.Snapshot) int { return VersionFromPB(x.At).Compare(VersionFromPB(y.At)) })
	return all, err
}

// ListSnapshots returns a bucket's oldest readable version (horizon), and either all its snapshots or the requested
// one. The bucket need not exist.
func ListSnapshots(r Reader, q *pb.SnapshotListRequest) (*pb.SnapshotListAnswer, error) {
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
	horizon, err := readHorizon(r, cluster, q.Bucket)
	if err != nil {
		return nil, err
	}
	answer := &pb.SnapshotListAnswer{Horizon: horizon.GetVersion(), HorizonUnixMs: horizon.GetUnixMs(), Version: VersionToPB(PresentVersion(cluster))}
	if q.Name == "" {
		if answer.VersionsSinceUnixMs, err = readVersionsSince(r, cluster, q.Bucket); err != nil {
			return nil, err
		}
		answer.Snapshots, err = Snapshots(r, q.Bucket)
		return answer, cmp.Or(err, markWebsite(r, q.Bucket, answer.Snapshots))
	}
	s, err := FindSnapshot(r, q.Bucket, q.Name)
	if s == nil {
		return nil, cmp.Or(err, noSnapshotError(q.Bucket, q.Name))
	}
	answer.Snapshots = []*pb.Snapshot{s}
	return answer, markWebsite(r, q.Bucket, answer.Snapshots)
}

// describeNearSnapshots returns a sentence, with a leading space, that names the snapshots taken last before a time and first
// after it. It is empty if the bucket has none.
func describeNearSnapshots(r Reader, bucket string, unixMs int64) (string, error) {
	all, err := Snapshots(r, bucket)
	if len(all) == 0 {
		return "", err
	}
	slices.SortStableFunc(all, func(x, y *pb.Snapshot) int { return cmp.Compare(x.CreatedUnixMs, y.CreatedUnixMs) })
	next, _ := slices.BinarySearchFunc(all, unixMs, func(s *pb.Snapshot, t int64) int { return cmp.Compare(s.CreatedUnixMs, t) })
	var near []string
	for _, s := range all[max(next-1, 0):min(next+1, len(all))] {
		near = append(near, s.Name+", taken at "+text.Moment(pointintime.At(s.CreatedUnixMs).Version()))
	}
	return " You can name the nearest snapshot instead: " + strings.Join(near, ", or ") + ".", err
}

// DueSpans returns the next TrimPast command, which discards object history entries (spans) that are no longer needed,
// or nil if none are due. elapsed is the monotonic time recorded in the log. The entries of deleted snapshots come
// first, because they free space.
func DueSpans(r Reader, elapsed int64) (*record.TrimPast, error) {
	q := &record.TrimPast{}
	released, err := readKeys(r, []byte{tableSpanWaits, releasedPin}, prefixEnd([]byte{tableSpanWaits, releasedPin}), 1)
	if err != nil {
		return nil, err
	}
	lower, upper, size := keyWaitsForTime(0), keyWaitsForTime(max(elapsed, 0)+1), len(keyWaitsForTime(0))
	if len(released) > 0 {
		bucket, version, _ := bytes.Cut(released[0][2:], []byte{0})
		pin, err := protocol.VersionFromBytes(version)
		if err != nil {
			return nil, protocol.Errorf(protocol.Corrupt, "the key %x of a deleted snapshot is damaged", released[0])
		}
		q.Released = &record.ReleasedPin{Bucket: string(bucket), At: VersionToPB(pin)}
		lower = keyAboutPin(waitForPin, string(bucket), pin)
		upper, size = prefixEnd(lower), len(lower)
	}
	keys, err := readKeys(r, lower, upper, protocol.MaxTrashBatch)
	if err != nil || len(keys)+len(released) == 0 {
		return nil, err
	}
	if len(keys) == protocol.MaxTrashBatch {
		q.Released = nil
	}
	for _, key := range keys {
		bucket, name, begun, err := splitVersionKey(key[min(size, len(key))-1:])
		if err != nil {
			return nil, err
		}
		q.Spans = append(q.Spans, &record.SpanItem{Bucket: bucket, Name: name, Version: VersionToPB(begun)})
	}
	return q, nil
}
