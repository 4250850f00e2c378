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
// then has no effect. The proposer checks the policy, because apply parses none.

// OwnersLevel is the feature level from which nothing passes from one owner of a bucket to the next, and reserved names
// pass from one cluster to another.
const OwnersLevel = 11

// maxPreviousOwners bounds the different owners that a bucket has had before its present one.
const maxPreviousOwners = 32

// BucketOwner returns who owns a created bucket.
func BucketOwner(row *record.Bucket) string { return cmp.Or(row.GetOwner(), protocol.DefaultOwner) }

func changeOwner(a *applier, bucket string, row *record.Bucket, c *pb.BucketChange) ([]string, error) {
	owner := cmp.Or(c.GetOwner(), protocol.DefaultOwner)
	if c.Owner == nil || owner == BucketOwner(row) {
		return nil, nil
	}
	if a.level() >= OwnersLevel && IsCreated(a.bucketRow(bucket)) {
		if err := a.guardHandover(bucket, row, owner); err != nil {
			return nil, err
		}
		row.PreviousOwners = append(slices.DeleteFunc(row.PreviousOwners, func(o string) bool { return o == owner }), BucketOwner(row))
	}
	if row.Owner = owner; owner == protocol.DefaultOwner {
		row.Owner = ""
	}
	a.markAccessChanged(row)
	return []string{"owner " + owner}, nil
}

// guardHandover keeps a bucket and its published snapshots with one owner.
func (a *applier) guardHandover(bucket string, row *record.Bucket, owner string) error {
	if len(row.PreviousOwners) >= maxPreviousOwners && !slices.Contains(row.PreviousOwners, owner) {
		return protocol.Errorf(protocol.LimitExceeded,
			"bucket %s has had %d other owners, which is the limit; run `ashlar bucket fork %[1]s NEW --owner %[3]s`", bucket, maxPreviousOwners, owner)
	}
	if row.Shows != nil && BucketOwner(a.bucketRow(row.Shows.Bucket)) != owner {
		return protocol.Errorf(protocol.PreconditionFailed,
			"bucket %s is a published snapshot, and must have the owner of bucket %s; share it with `ashlar bucket set %[1]s --policy FILE`",
			bucket, row.Shows.Bucket)
	}
	if a.cluster.PublishedBuckets == 0 {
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

// dropSettingsOfOtherOwner removes from the row of a new bucket what the deleted bucket of another owner has left to the name.
func (a *applier) dropSettingsOfOtherOwner(bucket string, row *record.Bucket, c *pb.BucketChange) {
	if row.SettingsLeftBy == "" || row.SettingsLeftBy == cmp.Or(c.GetOwner(), protocol.DefaultOwner) {
		return
	}
	row.TrashKeepMs, row.QuotaBytes, row.QuotaObjects = 0, 0, 0
	if !a.isConverting(bucket) { // A conversion keeps its target until it ends.
		copyRedundancy(row, &record.Bucket{})
	}
}
