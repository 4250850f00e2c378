package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/retention"
)

// checkLocks checks that buckets with object lock have versioning enabled, and that the cluster's row counts them.
// Only their object versions have locks, and none is due later than the cluster's row says.
func checkLocks(w *world) error {
	locks, buckets := w.cluster.Locks, uint32(0)
	for _, b := range w.buckets {
		if b.row.ObjectLock {
			buckets++
		}
		if b.row.ObjectLock && b.row.Versioning != pb.Versioning_VERSIONING_ENABLED || !b.row.ObjectLock && b.row.DefaultRetention != nil || retention.CheckDefault(b.row.DefaultRetention) != nil {
			return brokenInvariant("locks", "the row of bucket %s is %v", b.key, b.row)
		}
	}
	if buckets != locks.GetBuckets() || locks != nil && locks.First == nil || locks.GetRestored() && w.cluster.Settings.PausedClasses&HeldByRestore == 0 {
		return brokenInvariant("locks", "%d buckets have object lock, and the cluster's row says %v", buckets, locks)
	}
	for _, o := range slices.Concat(w.objects, w.history) {
		if l := o.row.Lock; l != nil {
			row, _ := findRow(w.buckets, o.key[:max(slices.Index(o.key, 0), 0)])
			if !row.GetObjectLock() || o.row.DeleteMarker || l.DueElapsedMs > locks.DueElapsedMs || (l.Mode == pb.LockMode_LOCK_MODE_NONE) != (l.DueElapsedMs == 0) {
				return brokenInvariant("locks", "%q has the lock %v", o.key, l)
			}
		}
	}
	if at := slices.IndexFunc(w.trash, func(t keyed[*record.Trashed]) bool { return t.row.Object.GetLock() != nil }); at >= 0 {
		return brokenInvariant("locks", "%q is in the trash and has a lock", w.trash[at].key)
	}
	return nil
}
