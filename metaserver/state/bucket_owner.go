package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket that gets a new owner is closed to the previous one. An ACL has an entry for its owner, so the bucket's ACL is
// rewritten. The objects can be too many for that, so the row lists the previous owners, whose full control of an object
// then has no effect, also in the copies of the bucket.
// The proposer checks the policy, because apply parses none.

// OwnersLevel is the feature level from which nothing passes from one owner of a bucket to the next, and reserved names
// pass from one cluster to another.
const OwnersLevel = 11

// maxPreviousOwners bounds the different owners that a bucket has had before its present one.
const maxPreviousOwners = 32

// BucketOwner returns who owns a created bucket.
func BucketOwner(row *record.Bucket) string { return cmp.Or(row.GetOwner(), protocol.DefaultOwner) }

func changeOwner(a *applier, bucket string, row *record.Bucket, c *pb.BucketChange) ([]string, error) {
	owner := BucketOwner(row)
	if c.Owner != nil {
		owner = cmp.Or(*c.Owner, protocol.DefaultOwner)
	}
	if err := a.notePreviousOwners(bucket, row, c, owner); err != nil || owner == BucketOwner(row) {
		return nil, err
	}
	if row.Owner = owner; owner == protocol.DefaultOwner {
		row.Owner = ""
	}
	a.markAccessChanged(row)
	return []string{"owner " + owner}, nil
}

// notePreviousOwners lists in row who has had the bucket before owner, here or at its source.
func (a *applier) notePreviousOwners(bucket string, row *record.Bucket, c *pb.BucketChange, owner string) error {
	if a.level() < OwnersLevel {
		return nil
	}
	previous := slices.Concat(row.PreviousOwners, standbyOf(c.Settings...).GetSource().GetPreviousOwners())
	if HasSetting(row, kindStandby) { // It may have been stored at a lower feature level.
		stored, err := BucketSetting(a, bucket, kindStandby)
		a.noteError(err)
		previous = append(previous, standbyOf(&pb.BucketSetting{Kind: kindStandby, Value: stored.GetValue()}).GetSource().GetPreviousOwners()...)
	}
	if owner != BucketOwner(row) && IsCreated(a.bucketRow(bucket)) {
		if err := a.guardHandover(bucket, row, owner); err != nil {
			return err
		}
		previous = append(previous, BucketOwner(row))
	}
	slices.Sort(previous)
	row.PreviousOwners = slices.DeleteFunc(slices.Compact(previous), func(o string) bool { return o == owner || o == protocol.ImportOwner })
	if len(row.PreviousOwners) > maxPreviousOwners && owner != protocol.ImportOwner {
		return protocol.Errorf(protocol.LimitExceeded,
			"bucket %s has had %d other owners, which is the limit; run `ashlar bucket fork %[1]s NEW --owner %[3]s`", bucket, maxPreviousOwners, owner)
	}
	return nil
}

// guardHandover keeps a bucket and its published snapshots with one owner. An import only holds the bucket for a while.
func (a *applier) guardHandover(bucket string, row *record.Bucket, owner string) error {
	if row.Shows != nil && BucketOwner(a.bucketRow(row.Shows.Bucket)) != owner {
		return protocol.Errorf(protocol.PreconditionFailed,
			"bucket %s is a published snapshot, and must have the owner of bucket %s; share it with `ashlar bucket set %[1]s --policy FILE`",
			bucket, row.Shows.Bucket)
	}
	if a.cluster.PublishedBuckets == 0 || owner == protocol.ImportOwner {
		return nil
	}
	all, err := Snapshots(a, bucket)
	a.noteError(err)
	for _, s := range all {
		if s.PublishedAs != "" && BucketOwner(a.bucketRow(s.PublishedAs)) != owner {
			return protocol.Errorf(protocol.PreconditionFailed,
				"the present owner would still read bucket %s in its published snapshot %s; run `ashlar bucket rm %s`, change the owner, and publish again",
				bucket, s.Name, s.PublishedAs)
		}
	}
	return nil
}

// handOverACL gives the previous owner's entries in the bucket's ACL to the new owner. It runs after the settings of c are
// stored, and before row is. An ACL that c takes over from another cluster stays as it was there.
func (a *applier) handOverACL(bucket string, row *record.Bucket, c *pb.BucketChange) {
	const kindACL = pb.SettingKind_SETTING_KIND_ACL
	names := func(kind pb.SettingKind) bool {
		return slices.ContainsFunc(c.GetSettings(), func(s *pb.BucketSetting) bool { return s.Kind == kind })
	}
	if len(row.PreviousOwners) == 0 || !HasSetting(row, kindACL) {
		return
	}
	previous, isCopied := BucketOwner(a.bucketRow(bucket)), names(kindACL) && names(kindStandby)
	if previous == BucketOwner(row) || isCopied {
		return
	}
	var acl pb.ACL
	stored, err := BucketSetting(a, bucket, kindACL)
	a.noteError(err)
	a.noteError(acl.UnmarshalVT(stored.GetValue()))
	for _, e := range acl.Entries {
		if e.Grantee == previous {
			e.Grantee = BucketOwner(row)
		}
	}
	value, err := acl.MarshalVT()
	a.noteError(err)
	// With a longer name, the largest ACLs no longer fit. They end, which gives nobody access.
	next := &pb.BucketSetting{Kind: kindACL, Value: value}
	if validateSetting(bucket, next) != nil {
		next = &pb.BucketSetting{Kind: kindACL, Remove: true}
	}
	a.storeSetting(bucket, row, next)
}

// isLeftByOther reports whether a name has the settings of a deleted bucket that belonged to somebody other than owner.
func isLeftByOther(row *record.Bucket, owner string) bool {
	return row.SettingsLeftBy != "" && row.SettingsLeftBy != cmp.Or(owner, protocol.DefaultOwner)
}

// dropSettingsOfOtherOwner removes from the row of a new bucket what the deleted bucket of another owner has left to the name.
func (a *applier) dropSettingsOfOtherOwner(bucket string, row *record.Bucket, c *pb.BucketChange) {
	if !isLeftByOther(row, c.GetOwner()) {
		return
	}
	row.TrashKeepMs, row.QuotaBytes, row.QuotaObjects = 0, 0, 0
	if !a.isConverting(bucket) { // A conversion keeps its target until it ends.
		copyRedundancy(row, &record.Bucket{})
	}
}

// wouldInherit reports whether the next object would make an implicit bucket with another owner's trash period or quota.
// While that owner's objects are in the trash, the name is still that owner's.
func (a *applier) wouldInherit(bucket string) bool {
	row := a.peekBucketRow(bucket)
	hasSettings := row.TrashKeepMs > 0 || hasQuota(row)
	return hasSettings && isLeftByOther(row, protocol.DefaultOwner) && row.FormerOwner == "" && a.isAbsent(bucket)
}

// beginImplicitBucket runs before a new name gets an object. The redundancy stays, because that object is written for it, and a
// deleted bucket leaves none that is weaker than the cluster's.
func (a *applier) beginImplicitBucket(bucket string) {
	if a.level() < OwnersLevel || !a.wouldInherit(bucket) {
		return
	}
	row := a.bucketRow(bucket)
	hadTrash := row.TrashKeepMs > 0
	row.TrashKeepMs, row.QuotaBytes, row.QuotaObjects = 0, 0, 0
	a.storeBucket(bucket, row)
	if hadTrash {
		a.switchHorizon(bucket, false)
	}
}
