package s3

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/network/clientaddress"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The metaservers normally authorize requests (access_delegate.go). The gateway itself checks ACLs in two cases: the
// bucket's settings are still in the legacy format, which the metaservers cannot read, or the gateway may not act on
// behalf of its clients. Then the access keys of the bucket's owner may do everything, and all others need an ACL
// grant.

const expectedOwnerHeader = "X-Amz-Expected-Bucket-Owner"

// need is the ACL permission that an operation requires.
type need struct{ level, permission string }

var (
	readObject = need{object, protocol.PermissionRead}
	// ownObject cannot be granted: only the owners of the object and of the bucket have it.
	ownObject   = need{level: object}
	readBucket  = need{bucket, protocol.PermissionRead}
	writeBucket = need{bucket, protocol.PermissionWrite}
)

// accessRules are the settings of a bucket that decide about access.
type accessRules struct {
	acl   client.ACL
	block publicAccessBlock
	// enforced and preferred are the object ownerships BucketOwnerEnforced and BucketOwnerPreferred.
	enforced, preferred bool
}

func (g *Gateway) findAccessRules(ctx context.Context, bucket string) (rules accessRules, err error) {
	b, err := g.findBucket(ctx, bucket, pb.SettingKind_SETTING_KIND_ACL, pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, pb.SettingKind_SETTING_KIND_OWNERSHIP)
	if err == nil {
		rules.acl, err = aclOfBucket(b)
	}
	if err == nil {
		rules.block, _, err = bucketBlock.of(b)
	}
	ownership, _ := b.Setting(pb.SettingKind_SETTING_KIND_OWNERSHIP)
	rules.enforced = string(ownership.Value) == protocol.BucketOwnerEnforced
	rules.preferred = string(ownership.Value) == protocol.BucketOwnerPreferred
	return rules, err
}

// caller returns the owner of the request's key, or an empty string if it has no key.
func (q *request) caller() string {
	if q.anonymous {
		return ""
	}
	return cmp.Or(q.key.Owner, protocol.DefaultOwner)
}

// authorize loads the bucket's metadata into q.row, and refuses a request that is already known to be forbidden. h
// holds the request's headers, or the equivalent fields of a form upload.
func (q *request) authorize(h http.Header) error {
	q.beginLoad()
	if q.operation.effects == (effects{}) {
		return protocol.Errorf(protocol.Internal, "the operation %s does not say what it reveals or changes", q.operation.name)
	}
	if err := q.checkScope(); err != nil {
		return err
	}
	if err := q.delegateToClient(h); err != nil {
		return err
	}
	if q.bucket == "" || q.operation.name == "CreateBucket" {
		if q.anonymous {
			return refuse("AccessDenied", "the request is not signed")
		}
		return nil
	}
	if err := q.holdName(); err != nil {
		return err
	}
	known, _ := q.gateway.rows.Find(q.bucket)
	refusal := q.findRow()
	if q.delegate != nil && errors.Is(refusal, client.ErrUnauthorized) && q.caller() != protocol.DefaultOwner {
		// A legacy ACL, which the metaservers cannot see, may allow the request.
		var err error
		if q.row, err = q.gateway.findBucket(asGateway(q.ctx()), q.bucket); err != nil || isCreated(q.row) && isCreated(known) {
			return refusal
		}
		if isCreated(q.row) { // It may have been adopted since the refusal.
			if refusal = q.readRow(); refusal != nil {
				return refusal
			}
		}
	} else if refusal != nil {
		return refusal
	}
	if wanted := cmp.Or(first(h, expectedOwnerHeader), first(q.http.Header, expectedOwnerHeader)); wanted != "" {
		if err := q.freshRow(); err != nil {
			return err
		}
		if !namesOwnerOf(wanted, q.row) {
			return refuse("AccessDenied", "the bucket's owner differs from x-amz-expected-bucket-owner")
		}
	}
	err := q.checkGrant(q.bucket, q.name, q.operation.need)
	if err == nil && refusal != nil && q.delegate != nil {
		err = q.readRow()
	}
	if err != nil {
		return err
	}
	return q.refuseChangeOfSnapshot()
}

// namesOwnerOf reports whether account is the name or the account number of a bucket's owner. Programs take the number from STS.
func namesOwnerOf(account string, row client.Bucket) bool {
	return access.ARN{Account: account}.IsOf(ownerOfBucket(row))
}

// checkGrant fails unless the caller has the permission need in the bucket, or the metaservers will check it.
func (q *request) checkGrant(bucketName, name string, n need) error {
	row, err := q.rowOf(bucketName)
	if err != nil || q.caller() == ownerOfBucket(row) || q.delegate != nil && isCreated(row) {
		return err
	}
	err = q.checkOwnACLs(bucketName, name, n)
	switch {
	case q.delegate == nil || q.caller() == protocol.DefaultOwner: // For these keys, the metaservers know only their grants.
		if errors.Is(err, client.ErrUnauthorized) {
			return refuseStranger()
		}
		return err
	case errors.Is(err, client.ErrUnauthorized): // The bucket has no legacy ACL; it may have just been migrated.
		return nil
	case err != nil && q.ticket != nil && asS3(err).Code == "AccessDenied": // One of its grants may name the bucket.
		return nil
	case err != nil:
		return err
	}
	return q.honourOldACL(bucketName)
}

// honourOldACL lets a request proceed that only a legacy-format ACL allows, which the metaservers cannot read. A
// gateway with operator rights proceeds under its own identity. Any other gateway must first migrate the bucket's
// settings, so that the metaservers see the ACL.
func (q *request) honourOldACL(bucket string) error {
	s, err := q.gateway.privileges.find(asGateway(q.ctx()), q.gateway.client)
	if err != nil {
		return err
	}
	if s.isOperator && q.ticket == nil && !isCreated(q.row) && !q.mayCopyFromCreated() {
		q.delegate.end()
		q.delegate, *q.http = nil, *q.http.WithContext(clientaddress.With(q.ctx(), q.address()))
		return nil
	}
	if err := q.gateway.adopt(q.ctx(), bucket); err != nil {
		return err
	}
	q.sourceRow = nil
	return q.readRow()
}

// mayCopyFromCreated reports whether the source bucket of a copy may have a policy, which must be evaluated for the
// client.
func (q *request) mayCopyFromCreated() bool {
	bucket, _, _, err := parseCopySource(first(q.http.Header, copySource))
	if err != nil {
		return false
	}
	row, err := q.gateway.describeBucket(asGateway(q.ctx()), bucket)
	return err != nil || isCreated(row)
}

// checkOwnACLs fails unless an ACL grants the permission n. If an object's ACL grants it, the object's version is
// recorded, because the next version may have another ACL.
func (q *request) checkOwnACLs(bucketName, name string, n need) error {
	ctx := asGateway(q.ctx())
	denied := refuseStranger()
	if n.level == "" {
		return denied
	}
	rules, err := q.gateway.findAccessRules(ctx, bucketName)
	if err != nil {
		return err
	}
	if n.level == bucket {
		if q.isGranted(rules.acl, n.permission, rules) {
			return nil
		}
		return denied
	}
	o, err := q.stat(ctx, bucketName, name, q.wantedID())
	if errors.Is(err, client.ErrNotFound) {
		// Only a caller who may list the bucket learns that an object is missing.
		if q.isGranted(rules.acl, protocol.PermissionRead, rules) {
			return cmp.Or[error](q.explainMissingVersion(err), refuse("NoSuchKey", "there is no such object"))
		}
		return denied
	}
	if err == nil {
		o, err = q.withAttributesIn(ctx, o)
	}
	if err != nil {
		return err
	}
	q.allowed = o.Version
	if o.Owner != "" && o.Owner == q.caller() && !rules.enforced || q.isGranted(o.ACL, n.permission, rules) {
		return nil
	}
	return denied
}

// isGranted reports whether the list allows permission to the caller.
func (q *request) isGranted(acl client.ACL, permission string, rules accessRules) bool {
	if permission == "" || rules.enforced || q.ignoresACLs() {
		return false
	}
	for _, g := range acl {
		if g.Permission != permission && g.Permission != protocol.PermissionAll {
			continue
		}
		switch g.Grantee {
		case protocol.Everybody:
			if q.gateway.cfg.AllowPublic && !rules.block.IgnorePublicAcls {
				return true
			}
		case protocol.AnyKey:
			if !q.anonymous && !rules.block.IgnorePublicAcls {
				return true
			}
		case q.caller():
			return true
		}
	}
	return false
}

// checkAllowed fails if o is not the version that the caller was allowed to read.
func (q *request) checkAllowed(o client.Object) error {
	if !q.allowed.IsZero() && o.Version != q.allowed {
		return refuseReplaced()
	}
	return nil
}

func refuseStranger() error {
	return refuse("AccessDenied", "the bucket belongs to another owner, who has not allowed this in a policy or an access control list")
}

func refuseReplaced() error {
	return refuse("ServiceUnavailable", "the object was replaced at the same time; try again")
}
