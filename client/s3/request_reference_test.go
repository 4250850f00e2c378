package s3

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// SharedRoutes names, for an operation of S3, the one that the gateway serves at the same route.
var SharedRoutes = map[string]string{
	"ListObjectsV2": "ListObjects", "GetBucketLifecycle": "GetBucketLifecycleConfiguration", "GetBucketNotification": "GetBucketNotificationConfiguration",
	"PutBucketLifecycle": "PutBucketLifecycleConfiguration", "PutBucketNotification": "PutBucketNotificationConfiguration",

	"GetBucketAnalyticsConfiguration":          "ListBucketAnalyticsConfigurations",
	"GetBucketIntelligentTieringConfiguration": "ListBucketIntelligentTieringConfigurations",
	"GetBucketInventoryConfiguration":          "ListBucketInventoryConfigurations",
	"GetBucketMetricsConfiguration":            "ListBucketMetricsConfigurations",
}

const operationsIntroduction = `# S3 operations

This table lists every operation of Amazon S3, and what Ashlar's S3-compatible gateway does with it. It is generated from the gateway's own table. The gateway honours or refuses each member of their requests, except [those that it ignores](#ignored-members).

| support | meaning |
| --- | --- |
| yes | The operation works. Headers that ask for a missing feature, such as SSE-KMS, get ` + "`NotImplemented`" + `. |
| always off | The feature is missing. The response is that of S3 for a bucket in which it was never switched on. |
| no | The response is 501 ` + "`NotImplemented`" + `. |

The next columns have the verb that a [grant](../use/keys.md) needs, and the action by which a [policy](../use/policies.md) names the operation. With *any*, any grant in the bucket is enough. The forms in parentheses are for a request with a version id in a bucket with versioning. A copy also needs *read* or ` + "`s3:GetObject`" + ` on its source. Of what an operation reveals and changes, the parts in parentheses take a right of their own.

| operation | support | verb | action | reveals | changes |
| --- | --- | --- | --- | --- | --- |
`

// IgnoredMembers are those of S3's model that the gateway accepts without an effect. An element is named by the end of
// its path. In is a part of the names of the operations; empty means all.
var IgnoredMembers = []struct{ Members, In, Reason string }{
	{"x-amz-request-payer", "", "Nobody pays for requests."},
	{"x-amz-mfa", "", "No bucket has MFA delete."},
	{"x-amz-bucket-object-lock-token", "", "Object lock can be enabled without a token."},
	{"x-amz-sdk-checksum-algorithm", "", "The checksum itself is verified, and names its algorithm."},
	{"x-amz-optional-object-attributes", "", "It asks for the status of restores, and no object is archived."},
	{"x-amz-confirm-remove-self-bucket-access", "", "An operator can always remove a policy."},
	{"x-amz-skip-destination-validation", "", "No webhook gets a test event."},
	{"LocationConstraint", "", "A cluster has one region."},
	{"DisplayName @xsi:type", "Acl", "The ID or the URI identifies a grantee."},
	{"?continuation-token ?max-annotation-results x-amz-checksum-mode", "Annotation", "No object has annotations."},
	{"?continuation-token", "Configurations", "These lists are empty."},
}

const membersIntroduction = `
## Ignored members

A *member* is a header, a query parameter, an XML element or a form field of a request. A member that asks for a missing feature, such as the event hold of a retention, fails the request with an error that names it. So does an unknown XML element, and a repeated one that has one value. These members are ignored:

| member | why that is harmless |
| --- | --- |
`

// otherIgnored has what S3's model lacks, or what is ignored only in some requests. ' stands for a backquote.
const otherIgnored = `| 'Size', 'LastModified' and 'ChecksumType' of a 'Part'; 'Type' of a 'Grantee' | Programs send back what a response has told them. |
| 'x-amz-checksum-type' in an upload without a checksum algorithm | The object has no checksum that could have a type. |
| metadata and tags of a copy, without the directive 'REPLACE' | As in S3, the copy has those of its source. |
| 'x-amz-acl' and 'x-amz-grant-*' under MinIO's rules of access | As in MinIO, only policies give access. |
| form fields after the file | S3 ignores them too. A second file, a lock, encryption, a checksum, a condition or a malformed field is refused, and so are more than 100 fields or 16 MiB. |
| headers, parameters and form fields that S3 does not have | S3 [ignores them too](s3-differences.md#requests-and-errors). MinIO has [extensions that are refused](s3-differences.md#minios-extensions). |

S3 has no conditions in 'CreateMultipartUpload'. The gateway tests 'If-Match' and 'If-None-Match' there when the upload begins, and again when it is completed, unless 'CompleteMultipartUpload' has a condition of its own.
`

func describeIgnored() string {
	text := membersIntroduction
	for _, ignored := range IgnoredMembers {
		names := "`" + strings.NewReplacer(" ", "`, `", "?", "", "@", "").Replace(ignored.Members) + "`"
		if ignored.In != "" {
			names += " in `*" + ignored.In + "*`"
		}
		text += "| " + names + " | " + ignored.Reason + " |\n"
	}
	return text + regexp.MustCompile(`\B'(\S+?)'\B`).ReplaceAllString(otherIgnored, "`$1`")
}

// describeRights returns the last columns of an operation.
func describeRights(op operation) string {
	reveals, changes := op.effects.Describe()
	return describeAction(op) + " | " + reveals + " | " + changes
}

func describeAction(op operation) string {
	verbsOf := func(a access.Action) string {
		if a.Verbs()&access.All == access.All {
			return "any"
		}
		return cmp.Or(a.Needs(), "none")
	}
	action := op.withAction().action
	verbs, name := verbsOf(action), "`"+action.String()+"`"
	if action == access.HeadBucket {
		name += " or `" + access.ListBucket.String() + "`"
	}
	if !action.IsOnObject() {
		return verbs + " | " + name
	}
	byID := (&access.Bucket{IsVersioned: true}).ActionOf(access.Request{Action: action, VersionID: protocol.NullVersionID})
	if byID != action {
		name += " (`" + byID.String() + "`)"
	}
	if verbsOf(byID) != verbs {
		verbs += " (" + verbsOf(byID) + ")"
	}
	return verbs + " | " + name
}

func TestOperationsReferenceIsFresh(t *testing.T) {
	rows := map[string]string{}
	for _, op := range operations {
		rows[op.name] = "yes | " + describeRights(op)
	}
	for _, op := range featuresOff {
		rows[op.name] = "always off | " + describeRights(op)
	}
	delete(rows, "PutObjectAnnotation") // It always refuses.
	for name, same := range SharedRoutes {
		rows[name] = rows[same]
	}
	model, err := os.ReadFile("testdata/s3-model.txt")
	if err != nil {
		t.Fatal(err)
	}
	want := operationsIntroduction
	for line := range strings.Lines(string(model)) {
		if name, _, _ := strings.Cut(line, " "); name != "#" {
			want += fmt.Sprintf("| %s | %s |\n", name, cmp.Or(rows[name], "no | | | | "))
		}
	}
	want += "| " + formUpload.name + " (a browser's form) | yes | " + describeRights(formUpload) + " |\n"
	want += describeIgnored()

	const page = "../../docs/reference/s3.md"
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(page); err != nil || string(got) != want {
		t.Errorf("docs/reference/s3.md is stale (%v): run UPDATE=1 go test -run Reference ./client/s3", err)
	}
}
