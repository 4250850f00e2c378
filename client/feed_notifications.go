package client

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// NotificationRule says which events of a bucket go to a webhook.
type NotificationRule struct {
	// ID is the configurationId of the events. It may be empty.
	ID string `json:"id,omitempty"`
	// Webhook is the name under which an operator has registered the address.
	Webhook string `json:"webhook"`
	// Events are S3's names or patterns, such as s3:ObjectCreated:*.
	Events []string `json:"events"`
	// Prefix and Suffix select objects by their names.
	Prefix string `json:"prefix,omitempty"`
	Suffix string `json:"suffix,omitempty"`
	// ARN is how an S3 client has spelled Webhook. If it begins with arn:minio:, then * in Prefix and Suffix stands for
	// any text, and ? for one character.
	ARN string `json:"arn,omitempty"`
}

// Notifications returns the notification rules of a bucket, which may be none, and the version that stored them. It
// fails with ErrNoSuchBucket.
func (c *Client) Notifications(ctx context.Context, bucket string) ([]NotificationRule, Version, error) {
	b, err := c.Bucket(ctx, bucket, WithSettings(pb.SettingKind_SETTING_KIND_NOTIFICATIONS))
	if err == nil && b.State == BucketAbsent {
		err = protocol.Errorf(protocol.NoSuchBucket, "there is no bucket %s", bucket)
	}
	if err != nil {
		return nil, Version{}, err
	}
	setting, _ := b.Setting(pb.SettingKind_SETTING_KIND_NOTIFICATIONS)
	rules, err := setting.NotificationRules()
	return rules, setting.Version, err
}

// SetNotifications replaces the notification rules of a bucket, and starts its change feed if it has none. The rules
// apply to later changes. Events that wait for a webhook which no rule names any more are dropped. It fails as
// SetBucket does, and with ErrInvalidArgument for a webhook that is not registered for the bucket.
func (c *Client) SetNotifications(ctx context.Context, bucket string, rules []NotificationRule, opts ...Option) error {
	_, err := c.SetBucket(ctx, bucket, BucketChange{Settings: &Settings{NotificationSetting(rules)}}, opts...)
	return err
}

// NotificationSetting returns the setting that stores these rules, or removes all if there are none.
func NotificationSetting(rules []NotificationRule) Setting {
	var n pb.Notifications
	for _, r := range rules {
		n.Rules = append(n.Rules, &pb.NotificationRule{Id: r.ID, Webhook: r.Webhook, Events: r.Events, Prefix: r.Prefix, Suffix: r.Suffix, Arn: r.ARN})
	}
	value, _ := n.MarshalVT() // It cannot fail.
	return Setting{Kind: pb.SettingKind_SETTING_KIND_NOTIFICATIONS, Value: value, Remove: len(rules) == 0}
}

// NotificationRules is the reverse of NotificationSetting.
func (s Setting) NotificationRules() (rules []NotificationRule, err error) {
	var n pb.Notifications
	if err := n.UnmarshalVT(s.Value); err != nil {
		return nil, protocol.Errorf(protocol.Corrupt, "the notification rules are damaged; set them again: %w", err)
	}
	for _, r := range n.GetRules() {
		rules = append(rules, NotificationRule{
			ID: r.GetId(), Webhook: r.GetWebhook(), Events: r.GetEvents(), Prefix: r.GetPrefix(), Suffix: r.GetSuffix(), ARN: r.GetArn(),
		})
	}
	return rules, nil
}
