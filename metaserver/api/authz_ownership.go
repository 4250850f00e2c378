package api

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This file applies a bucket's object ownership and public access block to new objects and ACLs.

// ownerControls is the only canned ACL that a bucket without ACLs accepts.
const ownerControls = "bucket-owner-full-control"

// chooseOwner determines the owner of a newly committed object with the attributes at, and passes it to the state
// machine.
func (d *decider) chooseOwner(q *pb.CommitRequest, at *pb.Attributes, rules *access.Bucket) {
	c, owner := &d.caller, ""
	givesControl := slices.Contains(state.AccessOf(at).ACL, access.ACLEntry{Grantee: rules.Owner, Permission: protocol.PermissionAll}) ||
		slices.Contains(c.Facts.Values(access.KeyACL), ownerControls)
	isSame := q.GetLabels().GetOrigin() != nil || q.GetRemoves().GetBucket() == q.GetBucket() && q.GetRemoves().GetName() == q.GetAttributesFrom().GetName()
	switch {
	case rules.Ownership == protocol.BucketOwnerEnforced, rules.Ownership == protocol.BucketOwnerPreferred && givesControl:
	case at.GetOwner() == "" && (isSame || c.Owner == rules.Owner || c.IsAnonymous() || c.via == nil && c.IsOperator()):
		return
	case at.GetOwner() != "" && d.mayNameOwners():
		return
	case c.Owner != rules.Owner:
		owner = c.Owner
	}
	d.check.ObjectOwner = &owner
}

// mayNameOwners reports whether the caller may create buckets and objects for other owners. This requires write access
// to protocol.GatewayBucket.
func (d *decider) mayNameOwners() bool {
	q := access.Request{Action: access.PutObject, Bucket: protocol.GatewayBucket, IsPrefix: true}
	return d.caller.via == nil && access.Decide(&d.caller.Principal, q, &access.Bucket{Owner: protocol.DefaultOwner}, nil).Allowed
}

// factsOfACL returns the closest canned ACL as a policy condition value, so that a policy that denies public ACLs also
// applies to the native API.
func (d *decider) factsOfACL(acl *pb.ACL, rules *access.Bucket) access.Facts {
	if acl == nil {
		return nil
	}
	entries := state.AccessOf(&pb.Attributes{Acl: acl}).ACL
	has := func(grantee string, permissions ...string) bool {
		return slices.ContainsFunc(entries, func(e access.ACLEntry) bool {
			return e.Grantee == grantee && (permissions == nil || slices.Contains(permissions, e.Permission))
		})
	}
	canned := "private"
	switch {
	case has(protocol.Everybody, protocol.PermissionWrite, protocol.PermissionAll):
		canned = "public-read-write"
	case has(protocol.Everybody):
		canned = "public-read"
	case has(protocol.AnyKey):
		canned = "authenticated-read"
	case d.caller.Owner == rules.Owner:
	case has(rules.Owner, protocol.PermissionAll):
		canned = ownerControls
	case has(rules.Owner):
		canned = "bucket-owner-read"
	}
	return access.Facts{{Key: access.KeyACL, Value: canned}}
}

// checkACL refuses a new ACL, which may be nil, if the rules of its bucket do not accept it.
func (d *decider) checkACL(bucket string, rules *access.Bucket, acl *pb.ACL) error {
	entries := state.AccessOf(&pb.Attributes{Acl: acl}).ACL
	if rules.Ownership == protocol.BucketOwnerEnforced {
		isOther := func(e access.ACLEntry) bool { return e.Grantee != rules.Owner && e.Grantee != d.caller.Owner }
		canned := d.caller.Facts.Values(access.KeyACL)
		// The bucket's owner may still send the canned ACL private, as many clients do by default.
		if slices.ContainsFunc(entries, isOther) || canned != nil && canned[0] != ownerControls && d.caller.Owner != rules.Owner && !d.caller.IsAnonymous() {
			return protocol.Errorf(protocol.ACLsDisabled, "bucket %s does not accept ACLs, because its object ownership is %s; use a bucket policy",
				bucket, rules.Ownership)
		}
	}
	if rules.BlockPublicACLs && slices.ContainsFunc(entries, access.ACLEntry.IsPublic) {
		return protocol.RefusedGrant.Errorf("the ACL is public, and the public access block of bucket %s has BlockPublicAcls", bucket)
	}
	d.warnOfIgnoredACL(bucket, rules.Owner, entries)
	return nil
}
