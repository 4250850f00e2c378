package replicate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
)

// previewChange returns the authorization error that a bucket change would get, without applying it. It makes the
// change conditional on metadata version 0.1, which no bucket has, because the first part of a version (the recovery
// generation) starts at 1.
func previewChange(ctx context.Context, c *client.Client, bucket string, change client.BucketChange) error {
	_, err := c.SetBucket(ctx, bucket, change, client.IfVersion(client.Version{Counter: 1}))
	if errors.Is(err, client.ErrChanged) {
		return nil
	}
	return err
}

// previewFeed returns the source bucket's change feed for a dry run, or describes the feed that a real run would
// enable.
func (b *bucket) previewFeed(ctx context.Context, source client.Bucket) (feed client.Feed, err error) {
	if source.FeedKeep > 0 {
		feed, err = b.Source.Feed(ctx, b.name)
	} else {
		status, failed := b.Source.Status(ctx)
		feed, err = client.Feed{Cursor: pbversion.From(status.GetVersion()), Oldest: pbversion.From(status.GetVersion())}, failed
	}
	if err != nil || !b.lacksReader(feed) {
		return feed, atSource(err)
	}
	// Adding a feed reader needs the same right as changing the feed. The grant replicate may only start a feed with
	// the default retention.
	keep := cmp.Or(source.FeedKeep, protocol.DefaultFeedKeepMs*time.Millisecond+time.Hour)
	if err = previewChange(ctx, b.Source, b.name, client.BucketChange{FeedKeep: &keep}); errors.Is(err, client.ErrUnauthorized) {
		return feed, b.refuseHold()
	}
	return feed, atSource(err)
}

func (b *bucket) previewQuota(ctx context.Context) {
	if b.DryRun {
		note := carry.QuotaWarning(ctx, b.Target, b.name, client.Amount{Objects: b.result.Versions, Bytes: b.result.Bytes})
		b.changeRemarks(func(r *remarks) { r.quota = note })
	}
}

// previewDelete returns ErrLocked if object lock would prevent deleting version v at the target.
func (t *turn) previewDelete(ctx context.Context, v version) error {
	o, err := t.Target.Stat(ctx, t.name, t.step.name, client.WithVersionID(v.ID), client.AcceptIncomplete())
	if errors.Is(err, client.ErrNotFound) { // An earlier step would bring it.
		return nil
	}
	return cmp.Or(err, carry.CheckUnlocked(o, false))
}

// previewActivation returns the error that a failover would get when it applies this change to the bucket's settings.
func previewActivation(ctx context.Context, target *client.Client, bucket string, change client.BucketChange) error {
	if err := previewChange(ctx, target, bucket, change); err != nil || change.Settings == nil {
		return err
	}
	at := slices.IndexFunc(*change.Settings, func(s client.Setting) bool { return s.Kind == carry.KindOf(carry.Notifications) })
	if at < 0 {
		return nil
	}
	rules, err := (*change.Settings)[at].NotificationRules()
	if err != nil {
		return err
	}
	registered, err := admin.New(target).Webhooks(ctx)
	if err != nil {
		return err
	}
	usable := map[string]bool{}
	for _, w := range registered.GetWebhooks() {
		patterns := w.GetWebhook().GetBuckets()
		usable[w.GetWebhook().GetName()] = len(patterns) == 0 || slices.ContainsFunc(patterns, func(pattern string) bool {
			start, isOpen := strings.CutSuffix(pattern, "*")
			return pattern == bucket || isOpen && strings.HasPrefix(bucket, start)
		})
	}
	for _, rule := range rules {
		if !usable[rule.Webhook] {
			return protocol.Errorf(protocol.InvalidArgument,
				"bucket %s has no webhook %s to send to; an operator registers one with `ashlar webhook set %[2]s URL`", bucket, rule.Webhook)
		}
	}
	return nil
}
