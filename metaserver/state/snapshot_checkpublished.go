package state

import (
	"slices"

	"github.com/ashlar/ashlar/protocol/pb"
)

// checkPublished checks that a published snapshot and its bucket name each other, and that such a bucket has no
// objects. The cluster's row counts these buckets, and those with a valid schedule.
func checkPublished(w *world) error {
	var published, scheduled uint32
	for _, b := range w.buckets {
		if s := b.row.SnapshotSchedule; s != nil {
			if scheduled++; !IsCreated(b.row) || s.EveryMs == 0 || validateSchedule(s) != nil || b.row.Shows != nil {
				return brokenInvariant("published", "bucket %s has the schedule %v", b.key, s)
			}
		}
		ref := b.row.Shows
		if ref == nil {
			continue
		}
		published++
		s, _ := findRow(w.past.snapshots, keySnapshot(ref.Bucket, ref.Name)[1:])
		if !IsCreated(b.row) || s.GetPublishedAs() != string(b.key) || VersionFromPB(s.GetAt()) != VersionFromPB(ref.At) {
			return brokenInvariant("published", "bucket %s shows %v, which is %v", b.key, ref, s)
		}
		if len(rowsWithPrefix(w.objects, keyObject(string(b.key), "")[1:])) > 0 {
			return brokenInvariant("published", "bucket %s shows a snapshot, and has objects of its own", b.key)
		}
	}
	marked := slices.DeleteFunc(slices.Clone(w.past.snapshots), func(s keyed[*pb.Snapshot]) bool { return s.row.PublishedAs == "" })
	if published != w.cluster.PublishedBuckets || len(marked) != int(published) || scheduled != w.cluster.ScheduledBuckets {
		return brokenInvariant("published", "%d buckets show %d snapshots and %d have a schedule; the cluster's row counts %d and %d",
			published, len(marked), scheduled, w.cluster.PublishedBuckets, w.cluster.ScheduledBuckets)
	}
	return nil
}
