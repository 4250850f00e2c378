package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// Each owner has a row with the sum of its buckets' usage, so a write checks the owner's quota at constant cost. The
// rows are first computed when the cluster gets its first such quota, by a scan over the bucket names (countOwners).
// Until then, writes pay nothing for them.
//
// Before a command changes a bucket's usage, owner or existence, watchCharge records the bucket's charge.
// storeOwnerUsage later applies the difference. So the commands themselves need no accounting rules.

// ownerUsage is the usage of an owner, or a change of it.
type ownerUsage struct {
	amount
	buckets uint64
}

func (u *ownerUsage) add(other ownerUsage, sign uint64) {
	u.amount.add(other.amount, sign)
	u.buckets += sign * other.buckets
}

// bucketCharge is the usage that one bucket name adds to an owner. The cluster's own buckets have no owner.
type bucketCharge struct {
	bucket, owner string
	ownerUsage
}

// chargeOf returns the current charge of a bucket name. The trash of a deleted bucket is charged to its former owner.
func (a *applier) chargeOf(bucket string) bucketCharge {
	if bucket == protocol.GatewayBucket || bucket == protocol.BackupBucket || protocol.CheckBucket(bucket) != nil {
		return bucketCharge{bucket: bucket}
	}
	used, row := a.usageOf(bucket), a.peekBucketRow(bucket)
	owner, exists := row.Owner, true
	if !IsCreated(row) {
		if marker := a.findObject(keyMarker(bucket)); marker != nil {
			owner = oldOwner(marker)
		} else if !row.Frozen && used[usageCurrent].objects == 0 {
			owner, exists = row.FormerOwner, false
		}
	}
	return bucketCharge{bucket, cmp.Or(owner, protocol.DefaultOwner), ownerUsage{used.total(), numberOf(exists)}}
}

func isInOwnerUsage(c *record.Cluster, bucket string) bool {
	return bucket != "" && (c.OwnersCounted || bucket <= c.OwnersCursor)
}

// watchCharge must run before any change that may alter the charge of a bucket.
func (a *applier) watchCharge(bucket string) {
	if isInOwnerUsage(a.cluster, bucket) && !slices.ContainsFunc(a.charges, func(c bucketCharge) bool { return c.bucket == bucket }) {
		a.charges = append(a.charges, a.chargeOf(bucket))
	}
}

// storeOwnerUsage brings the rows of owners up to date with the changes of the log entry so far.
func (a *applier) storeOwnerUsage() {
	for _, before := range a.charges {
		after := a.chargeOf(before.bucket)
		if after.owner == before.owner {
			after.add(before.ownerUsage, ^uint64(0))
		} else {
			a.chargeOwner(before, ^uint64(0))
		}
		a.chargeOwner(after, 1)
	}
	a.charges = a.charges[:0]
}

func keyOwnerUsage(owner string) []byte { return keyInTable(tableOwnerUsage, []byte(owner)) }

func (a *applier) loadOwnerUsage(owner string) ownerUsage {
	row := &record.OwnerUsage{}
	a.load(keyOwnerUsage(owner), row)
	return ownerUsageFromRow(row)
}

func ownerUsageFromRow(row *record.OwnerUsage) ownerUsage {
	return ownerUsage{amount{row.Objects, row.Bytes}, row.Buckets}
}

func (a *applier) chargeOwner(c bucketCharge, sign uint64) {
	if c.ownerUsage == (ownerUsage{}) {
		return
	}
	u := a.loadOwnerUsage(c.owner)
	if u.add(c.ownerUsage, sign); u == (ownerUsage{}) {
		a.delete(keyOwnerUsage(c.owner))
	} else {
		a.store(keyOwnerUsage(c.owner), &record.OwnerUsage{Bytes: u.bytes, Objects: u.objects, Buckets: u.buckets})
	}
}

func validateCountOwners(q *record.CountOwners) error {
	if q.Count < 1 || q.Count > protocol.MaxListPage {
		return protocol.Errorf(protocol.InvalidArgument, "a step must count 1 to %d buckets, not %d", protocol.MaxListPage, q.Count)
	}
	return nil
}

// countOwners adds the next buckets to the usage of their owners. The command carries no cursor, so a duplicate simply
// processes the next batch.
func (a *applier) countOwners(q *record.CountOwners) *record.Result {
	switch {
	case a.cluster.OwnersCounted:
		return a.finishBatch(effect{ignored: 1}, false)
	case !a.cluster.UsageCounted:
		return a.refuseWith(stillCountingError())
	}
	a.storeUsage() // The scan finds some names only by their usage rows.
	names, next, err := listUsedNames(a, "", a.cluster.OwnersCursor, q.Count)
	a.noteError(err)
	for _, bucket := range names {
		a.chargeOwner(a.chargeOf(bucket), 1)
	}
	a.cluster.OwnersCounted, a.cluster.OwnersCursor = next == "", next
	return a.finishBatch(effect{applied: 1}, true)
}

// scanCharges calls fn with the charge of each bucket name that exists or has usage.
func (a *applier) scanCharges(fn func(bucketCharge)) {
	for after, more := "", true; more && a.err == nil; more = after != "" {
		names, next, err := listUsedNames(a, "", after, 0)
		a.noteError(err)
		for _, bucket := range names {
			fn(a.chargeOf(bucket))
		}
		after = next
	}
}
