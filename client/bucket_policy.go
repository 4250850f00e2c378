package client

import (
	"context"

	"github.com/ashlar/ashlar/protocol/pb"
)

// PolicySetting returns the setting that gives a bucket a policy in S3's JSON. An empty string removes the policy.
func PolicySetting(text string) Setting {
	return Setting{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(text), Remove: text == ""}
}

// SetBucketPolicy replaces the policy of a bucket, or removes it if text is empty. When it returns, no write gets past
// a Deny in it. It fails with ErrMalformedPolicy, which names the position in the policy, and otherwise as SetBucket
// does.
func (c *Client) SetBucketPolicy(ctx context.Context, bucket, text string) error {
	_, err := c.SetBucket(ctx, bucket, BucketChange{Settings: &Settings{PolicySetting(text)}})
	return err
}

// BucketPolicy returns the policy of a bucket as it was stored, or "" if there is none.
func (c *Client) BucketPolicy(ctx context.Context, bucket string) (string, error) {
	b, err := c.Bucket(ctx, bucket, WithSettings(pb.SettingKind_SETTING_KIND_POLICY))
	policy, _ := b.Setting(pb.SettingKind_SETTING_KIND_POLICY)
	return string(policy.Value), err
}
