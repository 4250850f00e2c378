package bucketsettings

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const examplePolicy = `{
  "Version": "2012-10-17",
  "Statement": [{
    "Effect": "Allow",
    "Principal": "*",
    "Action": "s3:GetObject",
    "Resource": "arn:aws:s3:::%s/public/*"
  }]
}`

type storedPolicy struct {
	Bucket string
	// Text is empty and Version zero if the bucket has no policy.
	Text     string
	Version  client.Version
	IsPublic bool
}

// Example returns a policy to begin with.
func (p storedPolicy) Example() string { return fmt.Sprintf(examplePolicy, p.Bucket) }

func readPolicy(r *web.Request) (storedPolicy, error) {
	b, err := readBucket(r, client.WithSettings(pb.SettingKind_SETTING_KIND_POLICY))
	setting, _ := b.Setting(pb.SettingKind_SETTING_KIND_POLICY)
	return storedPolicy{b.Name, string(setting.Value), setting.Version, isPublic(string(setting.Value), b.Name)}, err
}

// isPublic reports whether a bucket policy allows public access. It returns false for an invalid policy, which the
// metaservers will refuse anyway.
func isPublic(text, bucket string) bool {
	policy, err := access.ParseBucketPolicy([]byte(text), bucket)
	return err == nil && policy.IsPublic()
}

func showPolicy(r *web.Request) error {
	p, err := readPolicy(r)
	if err != nil {
		return err
	}
	return render(r, "policy.html", p)
}

func savePolicy(r *web.Request) error {
	text := readText(r)
	switch {
	case strings.TrimSpace(text) == "":
		return protocol.Errorf(protocol.InvalidArgument, "the policy is empty; to have none, choose Remove under Settings")
	case isPublic(text, r.PathValue("bucket")) && !r.PostForm.Has("public"):
		return protocol.Errorf(protocol.InvalidArgument, "this policy gives access to anybody, also without a key; if you want that, check Allow public access")
	}
	if err := replace(r, client.PolicySetting(text)); err != nil {
		return err
	}
	toast := "Saved the policy"
	if warnings := apply.WarnOfBucketPolicy(text, r.PathValue("bucket")); len(warnings) > 0 {
		toast += ". " + web.Sentence(warnings[0])
	}
	return finish(r, "#policy", toast)
}

func removePolicy(r *web.Request) error {
	if err := replace(r, client.PolicySetting("")); err != nil {
		return err
	}
	return finish(r, "#policy", "Removed the policy")
}
