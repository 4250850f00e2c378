package client

import (
	"context"
	"iter"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Lifecycle returns the lifecycle rules of a bucket, which may be none. It fails with ErrNoSuchBucket.
func (c *Client) Lifecycle(ctx context.Context, bucket string) (rules lifecycle.Config, err error) {
	b, err := c.Bucket(ctx, bucket, WithSettings(pb.SettingKind_SETTING_KIND_LIFECYCLE))
	if err == nil && b.State == BucketAbsent {
		err = protocol.Errorf(protocol.NoSuchBucket, "there is no bucket %s", bucket)
	}
	if setting, found := b.Setting(pb.SettingKind_SETTING_KIND_LIFECYCLE); found && err == nil {
		rules, _, err = lifecycle.Decode(setting.Value)
	}
	return rules, err
}

// SetLifecycle replaces the lifecycle rules of a bucket, or removes them if rules has none. They apply to existing
// objects too; PreviewLifecycle shows to which. What expires goes to the bucket's trash, if it has one. It fails
// as SetBucket does, and for a wrong rule with an ErrInvalidArgument that wraps a *lifecycle.FieldError.
func (c *Client) SetLifecycle(ctx context.Context, bucket string, rules lifecycle.Config, opts ...Option) error {
	setting, err := LifecycleSetting(rules)
	if err == nil {
		_, err = c.SetBucket(ctx, bucket, BucketChange{Settings: &Settings{setting}}, opts...)
	}
	return err
}

// LifecycleSetting returns the bucket setting that stores these rules, or removes all rules if none are given. The
// setting embeds the current time, so send it promptly.
func LifecycleSetting(rules lifecycle.Config) (s Setting, err error) {
	if s = (Setting{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Remove: len(rules.Rules) == 0}); !s.Remove {
		s.Value, err = lifecycle.Encode(rules, time.Now())
	}
	return s, err
}

// ExpiryAction says what a lifecycle rule does.
type ExpiryAction string

// The actions of lifecycle rules.
const (
	// ExpireObject deletes the current object.
	ExpireObject ExpiryAction = "object"
	// HideObject gives the current object a delete marker. It stays as a noncurrent version.
	HideObject ExpiryAction = "hide"
	// ExpireNoncurrent deletes a noncurrent version, and ExpireMarker a delete marker.
	ExpireNoncurrent ExpiryAction = "noncurrent"
	ExpireMarker     ExpiryAction = "marker"
	// ExpireUpload aborts a multipart upload.
	ExpireUpload ExpiryAction = "upload"
)

// Expiry is something that a lifecycle rule would delete.
type Expiry struct {
	Action ExpiryAction `json:"action"`
	Rule   string       `json:"rule"`
	Name   string       `json:"name"`
	// ID is the version id or the multipart upload id. It is empty for an object in a bucket without versioning.
	ID string `json:"id,omitempty"`
	// Size is in bytes. It is 0 for a multipart upload.
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
	// Locked means that the item is kept despite the rule. The cause is the change feed consumer named in Reader or, if
	// Reader is empty, object lock.
	Locked bool   `json:"locked,omitempty"`
	Reader string `json:"reader,omitempty"`
}

// PreviewLifecycle is a dry run: it iterates over what rules would delete, in name order and with multipart uploads
// last. nil means the bucket's own rules. It evaluates the bucket's current contents as if daysAhead days had passed,
// so it omits items that become due only because another one expires. An error ends the
// iteration.
func (c *Client) PreviewLifecycle(ctx context.Context, bucket string, rules *lifecycle.Config, daysAhead int) iter.Seq2[Expiry, error] {
	return func(yield func(Expiry, error) bool) {
		q, err := newPreviewRequest(bucket, rules, daysAhead)
		for err == nil {
			var ans pb.LifecyclePreviewAnswer
			if err = c.Ask(ctx, protocol.PathLifecyclePreview, q, &ans); err != nil {
				break
			}
			for _, e := range ans.GetItems() {
				if !yield(expiryFromWire(e), nil) {
					return
				}
			}
			if q.After = ans.GetNext(); q.After == nil {
				return
			}
		}
		yield(Expiry{}, err)
	}
}

func newPreviewRequest(bucket string, rules *lifecycle.Config, daysAhead int) (q *pb.LifecyclePreviewRequest, err error) {
	if daysAhead < 0 || daysAhead > lifecycle.MaxDays {
		return nil, protocol.Errorf(protocol.InvalidArgument, "a dry run must look 0 to %d days ahead, not %d", lifecycle.MaxDays, daysAhead)
	}
	q = &pb.LifecyclePreviewRequest{Bucket: bucket, DaysAhead: uint32(daysAhead)}
	if err = protocol.CheckBucket(bucket); err == nil && rules != nil {
		q.Rules, err = lifecycle.Encode(*rules, time.Now())
	}
	return q, err
}

func expiryFromWire(e *pb.Expiry) Expiry {
	return Expiry{
		Action: ExpiryAction(strings.ToLower(strings.TrimPrefix(e.GetAction().String(), "EXPIRY_ACTION_"))), Rule: e.GetRule(),
		Name: e.GetName(), ID: e.GetId(), Size: int64(e.GetSize()), Modified: timeFromWire(e.GetModifiedUnixMs()), Locked: e.GetLocked(), Reader: e.GetReader(),
	}
}
