package state

import (
	"slices"

	"github.com/ashlar/ashlar/protocol/pb"
)

// checkDeletedBuckets checks that the deleted buckets of a name follow each other, and count exactly their objects in the trash.
func checkDeletedBuckets(w *world) error {
	seen := 0
	for _, b := range w.buckets {
		bucket, next, sum := string(b.key), PresentVersion(w.cluster), uint64(0)
		for _, d := range rowsWithPrefix(w.past.deleted, keyDeletedBuckets(bucket)[1:]) {
			begun, ended, count := VersionFromPB(d.row.Tenure.GetBegun()), VersionFromPB(d.row.Tenure.GetEnded()), uint64(0)
			for _, t := range rowsWithPrefix(w.trash, keyTrashName(bucket, "")[1:]) {
				if left := VersionFromPB(t.row.Ended); !left.Less(begun) && left.Less(ended) {
					count++
				}
			}
			switch {
			case !slices.Equal(d.key, keyDeletedBucket(bucket, begun)[1:]) || next.Less(ended) || d.row.Row == nil:
				return brokenInvariant("deleted buckets", "%s had its name from %s until %s, and the next one from %s", bucket, begun, ended, next)
			case count == 0 || count != d.row.Trashed:
				return brokenInvariant("deleted buckets", "%s, deleted at %s, counts %d objects in the trash, and has %d", bucket, ended, d.row.Trashed, count)
			}
			if err := validateSettingChanges(bucket, &pb.BucketChange{Settings: d.row.Settings}); err != nil {
				return brokenInvariant("deleted buckets", "%s, deleted at %s: %v", bucket, ended, err)
			}
			next, sum, seen = begun, sum+count, seen+1
		}
		if sum != b.row.FormerTrashed || b.row.Returned != nil && !IsCreated(b.row) || len(b.row.Returned.GetTenures()) > maxTenures {
			return brokenInvariant("deleted buckets", "those of %s have %d objects in the trash, and its row is %v", bucket, sum, b.row)
		}
	}
	if seen != len(w.past.deleted) {
		return brokenInvariant("deleted buckets", "%d belong to no name", len(w.past.deleted)-seen)
	}
	return nil
}
