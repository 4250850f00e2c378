package state

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An owner's quota follows the rule of a bucket's: a command is refused if it would both grow the owner's usage and
// leave it above the quota. So deletes, and moves between the buckets of one owner that keep no copy, always work.

// quotaOfOwner returns the limit of an owner if it includes a quota, or nil.
func (a *applier) quotaOfOwner(owner string) *pb.Limit {
	if !a.cluster.OwnersCounted || a.cluster.Limits == 0 || owner == "" {
		return nil
	}
	if limit := a.findLimit(identities.OwnerLimit(owner)).GetLimit(); identities.HasQuota(limit) {
		return limit
	}
	return nil
}

// ownerHasQuota reports whether a write to a bucket may exceed the quota of its owner.
func ownerHasQuota(r Reader, c *record.Cluster, bucket string) (bool, error) {
	if !c.OwnersCounted {
		return false, nil
	}
	a := readingApplier(r, c)
	quota := a.quotaOfOwner(a.chargeOf(bucket).owner)
	return quota.GetQuotaBytes() > 0 || quota.GetQuotaObjects() > 0, a.err
}

// growthFor returns how much an owner's usage grows if the bucket is created for it, or given to it.
func (c bucketCharge) growthFor(owner string) ownerUsage {
	if c.owner == owner {
		return ownerUsage{buckets: 1 - c.buckets}
	}
	return ownerUsage{c.amount, 1}
}

// guardNewOwner refuses to create a bucket for an owner, or to give it one, unless the bucket fits the owner's quota
// together with more. An empty owner is the default one.
func (a *applier) guardNewOwner(bucket, owner string, more amount) error {
	owner = cmp.Or(owner, protocol.DefaultOwner)
	quota := a.quotaOfOwner(owner)
	if quota == nil {
		return nil
	}
	growth := a.chargeOf(bucket).growthFor(owner)
	growth.amount.add(more, 1)
	return a.guardOwnerGrowth(owner, quota, growth)
}

// guardOwnerQuota refuses a write that does not fit the quota of the owner of the bucket that it is charged to.
func (a *applier) guardOwnerQuota(w write, bucket string) error {
	if !a.cluster.OwnersCounted || a.cluster.Limits == 0 {
		return nil
	}
	if marked, found := strings.CutPrefix(w.name, markerPrefix); found && w.bucket == protocol.GatewayBucket {
		return a.guardNewOwner(marked, w.markerOwner, amount{})
	}
	owner, growth, err := a.findChargedOwner(w, bucket)
	quota := a.quotaOfOwner(owner)
	if err != nil || quota == nil {
		return err
	}
	if w.allowance != withinQuota {
		limit := w.allowance.limit(amount{quota.QuotaObjects, quota.QuotaBytes})
		quota = &pb.Limit{QuotaObjects: limit.objects, QuotaBytes: limit.bytes, QuotaBuckets: quota.QuotaBuckets}
	}
	most := growth
	if most.amount.add(amount{1, w.size}, 1); bucket == w.bucket && a.guardOwnerGrowth(owner, quota, most) == nil {
		return nil
	}
	for _, c := range a.tryWrite(w).usageChanges {
		if c.bucket == bucket || a.chargeOf(c.bucket).owner == owner {
			growth.amount.add(c.total(), 1)
		}
	}
	return a.guardOwnerGrowth(owner, quota, growth)
}

// findChargedOwner returns the owner that a write to bucket is charged to, and how much that owner's usage grows if the
// write creates the bucket.
func (a *applier) findChargedOwner(w write, bucket string) (owner string, creation ownerUsage, err error) {
	charge := a.chargeOf(bucket)
	if charge.owner == "" || charge.buckets != 0 || bucket != w.bucket {
		return charge.owner, ownerUsage{}, nil
	}
	// A write that creates its bucket implicitly creates it for the default owner, outside the writer's quota.
	writer := cmp.Or(w.jobOwner, a.callerOwner())
	if w.returnsTo == "" && writer != protocol.DefaultOwner && a.quotaOfOwner(writer) != nil {
		return "", ownerUsage{}, protocol.Errorf(protocol.QuotaExceeded,
			"the owner %s has a quota, so it must create a bucket before it writes to it; run `ashlar bucket create %s`",
			protocol.Quote(writer), bucket)
	}
	owner = cmp.Or(w.returnsTo, protocol.DefaultOwner)
	return owner, charge.growthFor(owner), nil
}

// outgrowsOwnerQuota reports whether an object of this size could never fit the quota of the bucket's owner.
func (a *applier) outgrowsOwnerQuota(bucket string, size uint64) bool {
	if !a.cluster.OwnersCounted {
		return false
	}
	a.storeOwnerUsage()
	charge := a.chargeOf(bucket)
	owner := charge.owner
	if owner != "" && charge.buckets == 0 && a.quotaOfOwner(a.callerOwner()) != nil {
		owner = a.callerOwner() // It must create the bucket before the commit.
	}
	quota := a.quotaOfOwner(owner).GetQuotaBytes()
	return quota > 0 && size > max(quota, a.loadOwnerUsage(owner).bytes)
}

// guardOwnerGrowth returns QuotaExceeded if growth does not fit. The error omits the usage, which includes buckets that
// the caller may not see. For a caller of another owner, it also omits the size of the quota.
func (a *applier) guardOwnerGrowth(owner string, quota *pb.Limit, growth ownerUsage) error {
	a.storeOwnerUsage()
	const freeData = "delete objects, noncurrent versions or snapshots, empty the trash"
	var unit, size, more, remedy, flag string
	switch used := a.loadOwnerUsage(owner); {
	case exceeds(quota.QuotaBuckets, used.buckets, growth.buckets):
		unit, remedy, flag = "buckets", "delete a bucket", "--quota-buckets"
		size, more = text.Count(quota.QuotaBuckets, "bucket"), fmt.Sprint(growth.buckets)
	case exceeds(quota.QuotaBytes, used.bytes, growth.bytes):
		unit, remedy, flag = "bytes", freeData, "--quota"
		size, more = text.Size(quota.QuotaBytes), text.Size(growth.bytes)
	case exceeds(quota.QuotaObjects, used.objects, growth.objects):
		unit, remedy, flag = "objects", freeData, "--quota-objects"
		size, more = text.Count(quota.QuotaObjects, "object"), fmt.Sprint(growth.objects)
	default:
		return nil
	}
	described := "on " + unit
	if a.asked.access != nil && a.callerOwner() == owner {
		described = "of " + size
	}
	return protocol.Errorf(protocol.QuotaExceeded,
		"the owner %s has a total quota %s, and %s more would not fit; %s, or ask an operator to raise it with `ashlar limit set --owner %[1]s %[5]s`",
		protocol.Quote(owner), described, more, remedy, flag)
}
