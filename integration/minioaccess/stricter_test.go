//go:build scenarios

package minioaccess

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// refusal is a call that MinIO allows, with Ashlar's response.
type refusal struct {
	*world
	key, bucket, call string
	response
}

func (r refusal) is(pattern string) bool { return regexp.MustCompile(pattern).MatchString(r.call) }

func (r refusal) says(pattern string) bool { return regexp.MustCompile(pattern).MatchString(r.body) }

// has searches the policies by which MinIO has decided.
func (r refusal) has(pattern string) bool {
	policies := r.policies[r.key]
	for _, bucket := range buckets {
		if r.key == anonymous && r.is("/"+bucket) {
			policies += r.policies[bucket]
		}
	}
	return regexp.MustCompile(pattern).MatchString(policies)
}

// stricter has the cases of the manual's list, by their first words there.
var stricter = []struct {
	name    string
	applies func(refusal) bool
}{
	{"Statements that cannot be translated", func(r refusal) bool { return r.untranslated[r.key] }},
	{"A Deny in a bucket policy", func(r refusal) bool {
		isSigned := r.key != anonymous || r.says("the key "+root)
		return isSigned && (r.says(`bucket\S+ policy denies`) || r.is(`^HEAD|\?delete`) && strings.Contains(r.policies[r.bucket], "Deny"))
	}},
	{"Anonymous requests for versions or ACLs", func(r refusal) bool {
		reads := r.says("s3:GetObject ") || r.is("^HEAD /.*/")
		return r.key == anonymous && (r.is(`versionId|\?versions|\?acl`) || reads && r.has(`"s3:GetObjectVersion"`))
	}},
	{"A Deny of listings or of tags", func(r refusal) bool {
		return r.says(`s3:(ListBucketVersions|ListAllMyBuckets|PutObjectTagging) .* denies`)
	}},
	{"Copying an object with its tags", func(r refusal) bool { return r.is("copy-source") && r.says("tags|Tagging") }},
	{"Conditions", func(r refusal) bool {
		return r.says("s3:ListBucket") && (!r.is("prefix=") || r.key == anonymous && r.has(`\$\{`)) && r.has("s3:prefix") ||
			r.key == anonymous && !r.is("referer") && r.has(`Referer":\["\*?"`) ||
			r.is("copy-source") && r.says("s3:GetObject ") && r.has("ExistingObjectTag")
	}},
	{"An object's ACL", func(r refusal) bool { return r.is(`file\?acl`) && (r.says("minio-no-upload-acls") || r.has(`\*-logs`)) }},
	{"A missing object", func(r refusal) bool { return r.is("-missing") && (r.key == anonymous || r.is(`\?tagging`)) }},
	{"Reading attributes", func(r refusal) bool { return r.is(`\?attributes`) }},
}

func explain(r refusal) string {
	for _, c := range stricter {
		if c.applies(r) {
			return "refused as listed: " + c.name
		}
	}
	return unlisted
}

func TestManualListsWhatIsStricter(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/minio.md")
	must(t, err)
	for _, c := range stricter {
		if !strings.Contains(string(page), "\n- **"+c.name) {
			t.Errorf("the manual does not list %q", c.name)
		}
	}
}
