package miniopolicy

import (
	"slices"

	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const noBucketList = "minio-no-list-of-buckets"

// Restrictions returns the inline policies that keep the holder of these policies from having more rights than in MinIO.
func Restrictions(policies []*Translation, acceptsWider bool) (inline []*pb.InlinePolicy) {
	if hidesBuckets(policies...) {
		inline = []*pb.InlinePolicy{{Name: noBucketList, Document: DenyListOfBuckets()}}
	}
	if !acceptsWider {
		inline = append(inline, denyAddedRights(policies)...)
	}
	return inline
}

// Inspect reads a policy that is translated already, for Restrictions.
func Inspect(text string) (*Translation, error) {
	d, err := parseDocument([]byte(text))
	if err != nil {
		return nil, err
	}
	t := &Translation{statements: d.Statement, Text: text}
	if t.Policy, err = parseHere(text); err != nil {
		return nil, err
	}
	for _, s := range d.Statement {
		if s.Effect != allow {
			continue
		}
		again := &translator{acceptsWider: true, source: s}
		again.translateStatement()
		t.hasAllow, t.showsBuckets = true, t.showsBuckets || again.showsBuckets
		if again.names("PutObject") && !again.names("PutObjectAcl") {
			t.uploadsWithoutACL = append(t.uploadsWithoutACL, s.widestResources()...)
		}
	}
	return t, nil
}

// IsRestriction reports whether p has one of the names that Restrictions uses.
func IsRestriction(p *pb.InlinePolicy) bool {
	return p.Name == noBucketList || p.Name == NoSnapshots || p.Name == NoUploadACLs
}

// DenyListOfBuckets returns a policy that only denies ListBuckets.
func DenyListOfBuckets() string { return render(noListOfBuckets) }

// TranslateLimit is Translate for the policy of a service account. The result includes its restrictions, and is never empty.
func TranslateLimit(source []byte, user string, acceptsWider bool) (*Translation, error) {
	t, err := Translate(source, user, acceptsWider)
	if err != nil {
		return nil, err
	}
	if t.Policy == nil { // without a limit, the key would have all rights of its user
		t.statements = []statement{{Effect: deny, Action: texts{"s3:*"}, Resource: texts{resourcePrefix + "*"}}}
	}
	if hidesBuckets(t) {
		t.statements = append(t.statements, noListOfBuckets)
	}
	if !acceptsWider {
		t.statements = append(t.statements, denyUploadACLs(t)...)
	}
	return t, t.finish()
}

// NoSnapshots and NoUploadACLs name the inline policies that deny two rights which Ashlar implies and MinIO does not:
// s3:* includes snapshots, and s3:PutObject includes setting the new object's ACL.
const NoSnapshots, NoUploadACLs = "minio-no-snapshots", "minio-no-upload-acls"

// denyAddedRights returns inline policies that deny what the given policies would allow in Ashlar but not in MinIO:
// snapshots, and setting ACLs on upload.
func denyAddedRights(policies []*Translation) (inline []*pb.InlinePolicy) {
	hasSnapshots := func(t *Translation) bool {
		return slices.ContainsFunc(ownActions, func(a access.Action) bool { return t.Policy.MayAllow(&access.Principal{}, a) })
	}
	if slices.ContainsFunc(policies, hasSnapshots) {
		s := statement{Effect: deny, Resource: texts{resourcePrefix + "*"}}
		for _, a := range ownActions {
			s.Action = append(s.Action, a.String())
		}
		inline = append(inline, &pb.InlinePolicy{Name: NoSnapshots, Document: render(s)})
	}
	if s := denyUploadACLs(policies...); s != nil {
		inline = append(inline, &pb.InlinePolicy{Name: NoUploadACLs, Document: render(s...)})
	}
	return inline
}

// maxUploadResources bounds the resources listed in a generated Deny of upload ACLs. With more, the Deny applies to all
// resources.
const maxUploadResources = 8

// denyUploadACLs returns statements that deny setting an ACL on upload. It exempts the statements that allow changing
// ACLs, because their holder could also publish objects in MinIO, through a bucket policy.
func denyUploadACLs(policies ...*Translation) []statement {
	var resources []string
	for _, t := range policies {
		resources = append(resources, t.uploadsWithoutACL...)
	}
	if resources = sortedSet(resources); len(resources) == 0 {
		return nil
	} else if len(resources) > maxUploadResources {
		resources = []string{resourcePrefix + "*"}
	}
	return []statement{{Effect: deny, Action: texts{access.PutObjectACL.String()}, Resource: resources}}
}

// widestResources returns patterns that match at least what s does.
func (s statement) widestResources() []string {
	if s.NotResource != nil {
		return []string{resourcePrefix + "*"}
	}
	return s.Resource
}

var noListOfBuckets = statement{Effect: deny, Action: texts{access.ListAllMyBuckets.String()}, Resource: texts{resourcePrefix + "*"}}

// hidesBuckets reports whether these policies need an added Deny to hide bucket names from their holder, as MinIO does.
// In Ashlar, ListBuckets needs no Allow, and shows every bucket in which the holder has some permission.
func hidesBuckets(policies ...*Translation) bool {
	return slices.ContainsFunc(policies, func(t *Translation) bool { return t.hasAllow }) &&
		!slices.ContainsFunc(policies, func(t *Translation) bool { return t.showsBuckets })
}
