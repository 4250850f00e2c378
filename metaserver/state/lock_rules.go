package state

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/retention"
)

// Object lock prevents the deletion of an object version. The retain-until date is converted to a duration once, when
// it is set. The version can be deleted only when that duration has passed in the log's monotonic elapsed time
// (core_elapsed.go), and the proposer's wall clock has passed the date too. So a wrong clock can only keep data longer.
//
// A bucket with object lock has versioning enabled permanently. So overwrites and deletes by name only make a version
// noncurrent, and only releaseVersion has to check locks. lock_lastcopies.go protects the blocks.

// lockField is the entry of bucketFields for object lock. It must come after the entry for versioning.
var lockField = bucketField{
	validate: func(_ string, c *pb.BucketChange) error { return retention.CheckDefault(c.DefaultRetention) },
	describe: func(f *request, c *pb.BucketChange) {
		if c.ObjectLock {
			f.addNumber(50)
		}
		if d := c.DefaultRetention; d != nil {
			f.addNumber(51).addText(retention.DefaultText(d))
		}
	},
	change: changeObjectLock,
	reset:  func(row *record.Bucket) { row.ObjectLock, row.DefaultRetention = false, nil },
	show: func(row *record.Bucket, info *pb.BucketInfo) {
		info.ObjectLock, info.DefaultRetention = row.ObjectLock, row.DefaultRetention
	},
}

func changeObjectLock(a *applier, bucket string, row *record.Bucket, c *pb.BucketChange) (changed []string, err error) {
	switch enabled := row.Versioning == pb.Versioning_VERSIONING_ENABLED; {
	case row.ObjectLock && !enabled && a.m.enforces(LockKeepsVersioning):
		return nil, protocol.Errorf(protocol.NeedsVersioning, "bucket %s has object lock, so its versioning cannot be suspended", bucket)
	case c.ObjectLock && !enabled:
		return nil, protocol.Errorf(protocol.NeedsVersioning, "object lock needs versioning; enable that for bucket %s first", bucket)
	case c.ObjectLock && !row.ObjectLock:
		row.ObjectLock, changed = true, append(changed, "object lock")
	}
	d := c.DefaultRetention
	if d == nil || retention.DefaultText(d) == retention.DefaultText(row.DefaultRetention) {
		return changed, nil
	}
	if !row.ObjectLock {
		return nil, noObjectLockError(bucket)
	}
	if row.DefaultRetention = nil; d.Mode != pb.LockMode_LOCK_MODE_NONE {
		row.DefaultRetention = &pb.DefaultRetention{Mode: d.Mode, Days: d.Days, Years: d.Years}
	}
	return append(changed, "default retention "+retention.DefaultText(d)), nil
}

func noObjectLockError(bucket string) error {
	return protocol.Errorf(protocol.NoObjectLock, "bucket %s does not have object lock; `ashlar bucket set %s --lock` turns it on", bucket, bucket)
}

func (f *request) addLockChange(c *pb.LockChange) *request {
	if c == nil {
		return f
	}
	r := c.Retention
	return f.addNumber(52).addFlag(r != nil).addNumber(uint64(r.GetMode())).addNumber(uint64(r.GetRetainUntilUnixMs())).
		addFlag(c.LegalHold != nil).addFlag(c.GetLegalHold())
}

// attachLock gives the object of a commit the lock that the request asks for.
func (a *applier) attachLock(object *record.Object, q *pb.CommitRequest) (err error) {
	if q.Lock == nil {
		return nil
	}
	if !a.bucketRow(q.Bucket).ObjectLock {
		return noObjectLockError(q.Bucket)
	}
	object.Lock, err = a.changedLock(nil, q.Lock, q.Name, false)
	return err
}

// lockNewVersion gives a new object version the default retention of its bucket, unless it has one of its own
// or is imported.
func (a *applier) lockNewVersion(bucket string, o *record.Object) {
	if a.cluster.Locks.GetBuckets() == 0 {
		return
	}
	if d := a.bucketRow(bucket).DefaultRetention; d != nil && o.Imported == nil &&
		o.Lock.GetMode() == pb.LockMode_LOCK_MODE_NONE && a.m.enforces(DefaultRetention) {
		keep := uint64(retention.DefaultMs(d))
		o.Lock = &record.Lock{
			Mode: d.Mode, DueUnixMs: min(AddWait(a.nowUnixMs, keep), retention.MaxUnixMs), DueElapsedMs: AddWait(a.elapsed(), keep),
			LegalHold: o.Lock.GetLegalHold(),
		}
	}
	a.noteLockDue(o.Lock)
}

func (a *applier) elapsed() int64 { return int64(a.cluster.ElapsedMs) }

// changedLock returns the result of applying c to an object's lock, or nil if neither a retention nor a legal hold
// remains.
func (a *applier) changedLock(old *record.Lock, c *pb.LockChange, name string, bypass bool) (*record.Lock, error) {
	old = cmp.Or(old, &record.Lock{})
	next := &record.Lock{Mode: old.Mode, DueUnixMs: old.DueUnixMs, DueElapsedMs: old.DueElapsedMs}
	if c.Retention != nil {
		var err error
		if next, err = a.convertRetention(c.Retention); err != nil {
			return nil, err
		}
		switch left := a.retentionLeft(old); {
		case left == 0:
		case next.Mode == old.Mode && next.DueUnixMs >= old.DueUnixMs:
			// Never move the elapsed-time deadline earlier. The old date may have been set by a clock that was behind,
			// so a later date does not imply a later deadline.
			if a.m.enforces(ExtensionKeepsDue) {
				next.DueElapsedMs = max(next.DueElapsedMs, old.DueElapsedMs)
			}
		case !a.yields(old, bypass) && a.m.enforces(RetentionOnlyGrows):
			return nil, retention.RefusalError(protocol.Quote(name), &pb.LockRefusal{
				Lock: &pb.ObjectLock{Mode: old.Mode, RetainUntilUnixMs: old.DueUnixMs}, LeftMs: left,
			})
		}
	}
	if next.LegalHold = old.LegalHold; c.LegalHold != nil {
		next.LegalHold = *c.LegalHold
	}
	if next.Mode == pb.LockMode_LOCK_MODE_NONE && !next.LegalHold {
		return nil, nil
	}
	return next, nil
}

// convertRetention converts a retain-until date to a deadline in the log's monotonic elapsed time. It cannot rely on
// the leader's clock alone: if that clock were ahead, the retention would expire at once.
func (a *applier) convertRetention(r *pb.Retention) (*record.Lock, error) {
	if r.Mode == pb.LockMode_LOCK_MODE_NONE {
		return &record.Lock{}, nil
	}
	now := max(a.nowUnixMs, 0)
	if r.AskedUnixMs-now > retention.MaxSkewMs {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"the client's clock says %s and the leader's %s, so the retention would last too long; correct the clock that is wrong",
			retention.DateText(r.AskedUnixMs), retention.DateText(now))
	}
	if a.m.enforces(LockFromEarlierClock) {
		now = min(now, r.AskedUnixMs)
	}
	return &record.Lock{Mode: r.Mode, DueUnixMs: r.RetainUntilUnixMs, DueElapsedMs: AddWait(a.elapsed(), uint64(max(r.RetainUntilUnixMs-now, 0)))}, nil
}

// retentionLeft returns how many milliseconds a retention still lasts.
func (a *applier) retentionLeft(l *record.Lock) int64 {
	elapsed, now := a.elapsed(), a.nowUnixMs
	if !a.m.enforces(LockCountsTime) {
		elapsed = maxElapsedMs
	}
	if !a.m.enforces(LockKeepsDate) {
		now = retention.MaxUnixMs
	}
	return retentionLeft(l, elapsed, now)
}

func retentionLeft(l *record.Lock, elapsed, nowUnixMs int64) int64 {
	return max(l.GetDueElapsedMs()-max(elapsed, 0), l.GetDueUnixMs()-max(nowUnixMs, 0), 0)
}

// yields reports whether a request may bypass an active retention.
func (a *applier) yields(l *record.Lock, bypass bool) bool {
	return bypass && (l.GetMode() == pb.LockMode_LOCK_MODE_GOVERNANCE || !a.m.enforces(ComplianceNeverYields))
}

// findLockRefusal returns why object lock forbids deleting an object version, or nil if it may be deleted.
func (a *applier) findLockRefusal(v *Stored, bypass bool) *pb.LockRefusal {
	restored := a.cluster.Locks.GetRestored() && !v.DeleteMarker && a.bucketRow(v.Bucket).ObjectLock
	if v.Lock == nil && !restored || !a.m.enforces(LockHolds) {
		return nil
	}
	left := a.retentionLeft(v.Lock)
	if !restored && !v.Lock.GetLegalHold() && (left == 0 || a.yields(v.Lock, bypass)) {
		return nil
	}
	return &pb.LockRefusal{Lock: lockInfo(v.Lock), LeftMs: left, Restored: restored}
}

// guardLock returns the error Locked if object lock forbids deleting an object version.
func (a *applier) guardLock(v *Stored, bypass bool) error {
	if refusal := a.findLockRefusal(v, bypass); refusal != nil {
		return retention.RefusalError(protocol.Quote(v.Name), refusal)
	}
	return nil
}

// IsLocked reports whether object lock forbids deleting the object version o, given the log's elapsed time and the wall
// clock time.
func IsLocked(c *record.Cluster, bucket *record.Bucket, o *record.Object, elapsed, nowUnixMs int64) bool {
	return o.Lock.GetLegalHold() || retentionLeft(o.Lock, elapsed, nowUnixMs) > 0 || c.GetLocks().GetRestored() && bucket.GetObjectLock() && !o.DeleteMarker
}

func lockInfo(l *record.Lock) *pb.ObjectLock {
	if l == nil {
		return nil
	}
	return &pb.ObjectLock{Mode: l.Mode, RetainUntilUnixMs: l.DueUnixMs, LegalHold: l.LegalHold}
}
