package s3

import (
	"net/http"
	"strings"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// MinIO accepts any ACL with a new object or bucket, and ignores it. So its applications send public-read for data that
// has always been private.

const grantHeaders = "X-Amz-Grant-"

// ignoresACLs reports whether MinIO's rules apply. A ticket says so for its key, and the gateway's privileges for the
// whole cluster.
func (q *request) ignoresACLs() bool {
	switch {
	case q.gateway.cfg.MinIOAccess || q.hasImportedPolicy:
		return true
	case q.ticket != nil:
		return q.ticket.minioAccess
	}
	known := q.gateway.privileges.last.Load()
	return known != nil && known.minioAccess
}

// findImportedPolicy checks whether an anonymous request goes to a bucket whose policy is from MinIO. That costs a call, so
// it is done only for requests that the gateway would treat differently.
func (q *request) findImportedPolicy() error {
	if !q.anonymous || q.bucket == "" || !isForm(q.http) && !q.sendsACL() {
		return nil
	}
	if _, err := q.gateway.privileges.find(asGateway(q.ctx()), q.gateway.client); err != nil || q.ignoresACLs() {
		return err
	}
	b, err := q.gateway.describeBucket(asGateway(q.ctx()), q.bucket, policySetting)
	if s, found := b.Setting(policySetting); found {
		policy, _ := access.ParseBucketPolicy(s.Value, q.bucket) // The metaservers decide about one that cannot be read.
		q.hasImportedPolicy = policy.ID() == miniopolicy.Imported
	}
	if err != nil && statusOf(asS3(err)) < http.StatusInternalServerError { // Authorization refuses it without revealing more.
		return nil
	}
	return err
}

func (q *request) sendsACL() bool {
	for name := range q.http.Header {
		if name == aclHeader || strings.HasPrefix(name, grantHeaders) {
			return true
		}
	}
	return q.http.Method == http.MethodPut && q.query.Has("acl")
}

// checkUnsignedForm refuses a form without a signature where MinIO does. Any web page could make its visitors send one.
func (q *request) checkUnsignedForm() error {
	if err := q.findImportedPolicy(); err != nil || !q.anonymous || !q.ignoresACLs() {
		return err
	}
	return refuse("AccessDenied", "MinIO's rules of access apply, so a form must be signed; without a key, upload with PUT")
}

// askedACL returns the name of the canned ACL that a new object or bucket gets, or "".
func (q *request) askedACL() string {
	if q.ignoresACLs() {
		return ""
	}
	return first(q.http.Header, aclHeader)
}

func (q *request) ignoresHeader(name string) bool {
	return q.ignoresACLs() && strings.HasPrefix(name, grantHeaders)
}

// checkIgnoredACL refuses the requests to set an ACL that MinIO refuses. It takes all others to mean private.
func checkIgnoredACL(h http.Header, body xmlACL) error {
	if name := first(h, aclHeader); name == "private" || name == "" && len(body.Grants) > 0 && body.Grants[0].Permission == protocol.PermissionAll {
		return nil
	}
	return refuse("NotImplemented", "MinIO's rules of access apply, so only the ACL private can be set; give access with a policy")
}

// factsOfMinIO appends what the metaservers need to apply MinIO's rules.
func (q *request) factsOfMinIO(facts access.Facts) access.Facts {
	if q.gateway.cfg.MinIOAccess {
		facts = append(facts, miniopolicy.FactOfRules)
	}
	if (q.operation.action.IsListing() || q.operation.action == access.HeadBucket) && !q.query.Has("prefix") {
		facts = append(facts, miniopolicy.FactOfNoPrefix)
	}
	return facts
}
