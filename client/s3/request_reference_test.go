package s3

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// SharedRoutes names, for an operation of S3, the one that the gateway serves at the same route.
var SharedRoutes = map[string]string{
	"ListObjectsV2": "ListObjects", "GetBucketLifecycle": "GetBucketLifecycleConfiguration", "GetBucketNotification": "GetBucketNotificationConfiguration",
	"PutBucketLifecycle": "PutBucketLifecycleConfiguration", "PutBucketNotification": "PutBucketNotificationConfiguration",
}

const operationsIntroduction = `# S3 operations

This table lists every operation of Amazon S3, and what Ashlar's S3-compatible gateway does with it. It is generated from the gateway's own table.

| support | meaning |
| --- | --- |
| yes | The operation works. Headers that ask for a missing feature, such as SSE-KMS, get ` + "`NotImplemented`" + `. |
| always off | The feature is missing. The response is that of S3 for a bucket in which it was never switched on. |
| no | The response is 501 ` + "`NotImplemented`" + `. |

The next columns have the verb that a [grant](../use/keys.md) needs, and the action by which a [policy](../use/policies.md) names the operation. With *any*, any grant in the bucket is enough. The forms in parentheses are for a request with a version id in a bucket with versioning. A copy also needs *read* or ` + "`s3:GetObject`" + ` on its source. Of what an operation reveals and changes, the parts in parentheses take a right of their own.

| operation | support | verb | action | reveals | changes |
| --- | --- | --- | --- | --- | --- |
`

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
