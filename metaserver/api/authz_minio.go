package api

import (
	"slices"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// followsMinIO reports whether MinIO's rules of access apply to the caller in a bucket with this policy, which may be
// nil. The cluster or a gateway can ask for them. Imported users and bucket policies have them on every server.
func (d *decider) followsMinIO(policy *access.Policy) bool {
	c := &d.caller
	return d.api.hasMinIOAccess(d.cluster) || slices.Contains(c.Facts, miniopolicy.FactOfRules) ||
		c.Actor != nil && c.Actor.IsFromMinIO || c.IsAnonymous() && policy.ID() == miniopolicy.Imported
}

// checkImportedPolicyKept refuses to drop an imported policy while only that keeps the public ACLs of objects without
// effect: MinIO's applications send public-read for data that has always been private.
func (d *decider) checkImportedPolicyKept(before, after *access.Bucket) error {
	isDropped := before.Policy.ID() == miniopolicy.Imported && after.Policy.ID() != miniopolicy.Imported
	ignoresACLs := after.IgnorePublicACLs || after.Ownership == protocol.BucketOwnerEnforced || d.api.hasMinIOAccess(d.cluster)
	if !isDropped || ignoresACLs {
		return nil
	}
	return protocol.Errorf(protocol.InvalidArgument, "without a policy that has the Id %q, objects with a public ACL would become public; keep that Id, or "+
		"first set IgnorePublicAcls in the bucket's public access block, for example with `aws s3api put-public-access-block`", miniopolicy.Imported)
}

// warnOfIgnoredACL logs the first new ACL that --minio-access keeps from giving access. Such an ACL is not refused, because
// replication and restores must keep it.
func (d *decider) warnOfIgnoredACL(bucket, owner string, entries []access.ACLEntry) {
	isOther := func(e access.ACLEntry) bool { return e.Grantee != owner && e.Grantee != d.caller.Owner }
	if d.api.hasMinIOAccess(d.cluster) && slices.ContainsFunc(entries, isOther) {
		d.api.ignoredACLWarning.Do(func() {
			d.api.cfg.Logger.Warn("a client sets ACLs, which have no effect with --minio-access; give access with a bucket policy", "bucket", bucket)
		})
	}
}

// isHiddenInMinIO reports whether MinIO's rules keep a bucket out of the caller's list of buckets.
func (d *decider) isHiddenInMinIO(bucket string) bool {
	return d.caller.IsUserOrRole() && d.followsMinIO(nil) && !miniopolicy.ShowsBucket(&d.caller.Principal, bucket)
}

// mayLearnOfMissing reports whether a caller who may not make the request r is told that its object does not exist.
func (d *decider) mayLearnOfMissing(r access.Request, rules *access.Bucket) bool {
	if (d.caller.IsUserOrRole() || d.caller.IsAnonymous()) && d.followsMinIO(rules.Policy) {
		return false
	}
	return d.evaluate(access.Request{Action: access.ListBucket, Bucket: r.Bucket, Name: r.Name}, rules, nil).Allowed
}
