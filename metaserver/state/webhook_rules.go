package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket's notification rules are one of its settings. For each webhook that they name, the bucket has a delivery: a
// cursor in its feed. The leader sends the events and advances the cursor (webhook_delivery.go).

const (
	kindNotifications = pb.SettingKind_SETTING_KIND_NOTIFICATIONS
	// rowsOfDeliveries is the most rows that a change of notification rules touches: the old and new delivery cursors,
	// and the new cursors' webhooks.
	rowsOfDeliveries = 3 * protocol.MaxWebhooksOfBucket
	// maxRulePeriods bounds the sets of rules that a delivery keeps for its undelivered events.
	maxRulePeriods = 8
	maxRuleID      = 255
)

var notificationsSetting = settingKind{
	kind: kindNotifications, name: "notifications", maxSize: protocol.MaxNotificationsSize, validate: validateNotifications,
	stored: func(a *applier, bucket string, _ *record.Bucket, value []byte) {
		a.followRules(bucket, decodeRules(value))
	},
	removed: func(a *applier, bucket string) { a.followRules(bucket, nil) },
}

// notificationsField checks notification rules against the state, and starts the change feed if it accepts them.
var notificationsField = bucketField{
	validate: func(string, *pb.BucketChange) error { return nil },
	describe: func(*request, *pb.BucketChange) {},
	change:   changeNotifications,
}

// validateNotifications checks encoded notification rules, except for event names, which the Raft proposer checks.
// Otherwise each new event type would need a new feature level.
func validateNotifications(_ string, value []byte) error {
	var n pb.Notifications
	if err := decodeSetting("notifications", value, &n); err != nil {
		return err
	}
	if len(n.Rules) == 0 || len(n.Rules) > protocol.MaxNotificationRules || len(namedWebhooks(n.Rules)) > protocol.MaxWebhooksOfBucket {
		return protocol.Errorf(protocol.InvalidArgument, "a bucket must have 1 to %d notification rules, for at most %d webhooks, not %d for %d",
			protocol.MaxNotificationRules, protocol.MaxWebhooksOfBucket, len(n.Rules), len(namedWebhooks(n.Rules)))
	}
	for i, r := range n.Rules {
		switch {
		case len(r.Events) == 0:
			return protocol.Errorf(protocol.InvalidArgument, "notification rule %d must name at least one event", i+1)
		case len(r.Id) > maxRuleID:
			return protocol.Errorf(protocol.InvalidArgument, "the id of a notification rule must have at most %d bytes, not %d",
				maxRuleID, len(r.Id))
		case r.Id != "" && slices.ContainsFunc(n.Rules[:i], func(other *pb.NotificationRule) bool { return other.Id == r.Id }):
			return protocol.Errorf(protocol.InvalidArgument, "two notification rules have the id %s", protocol.Quote(r.Id))
		}
		if err := cmp.Or(protocol.CheckWebhookName(r.Webhook), protocol.CheckPlainText("the id of a rule", r.Id),
			protocol.CheckPrefix(r.Prefix), protocol.CheckPrefix(r.Suffix)); err != nil {
			return err
		}
	}
	return nil
}

// decodeRules decodes notification rules. It ignores errors, because value has already been validated.
func decodeRules(value []byte) []*pb.NotificationRule {
	var n pb.Notifications
	_ = n.UnmarshalVT(value)
	return n.Rules
}

// namedWebhooks returns the sorted, distinct names of the webhooks that the rules refer to.
func namedWebhooks(rules []*pb.NotificationRule) (names []string) {
	for _, r := range rules {
		names = append(names, r.Webhook)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// rulesFor returns the notification rules of one webhook, with only the fields that select events. From feature level 4
// on, those fields include the ARN.
func rulesFor(rules []*pb.NotificationRule, webhook string, withARN bool) (own []*pb.NotificationRule) {
	for _, r := range rules {
		if r.Webhook != webhook {
			continue
		}
		rule := &pb.NotificationRule{Id: r.Id, Events: r.Events, Prefix: r.Prefix, Suffix: r.Suffix}
		if withARN {
			rule.Arn = r.Arn
		}
		own = append(own, rule)
	}
	return own
}

// hasRules reports whether rules equals the newest set of notification rules stored in d.
func hasRules(d *record.Delivery, rules []*pb.NotificationRule) bool {
	return len(d.Periods) > 0 && slices.EqualFunc(d.Periods[len(d.Periods)-1].Rules, rules, func(a, b *pb.NotificationRule) bool {
		return a.Id == b.Id && a.Prefix == b.Prefix && a.Suffix == b.Suffix && a.Arn == b.Arn && slices.Equal(a.Events, b.Events)
	})
}

func changeNotifications(a *applier, bucket string, row *record.Bucket, c *pb.BucketChange) ([]string, error) {
	at := slices.IndexFunc(c.Settings, func(s *pb.BucketSetting) bool { return s.Kind == kindNotifications })
	if at < 0 {
		return nil, nil
	}
	rules := decodeRules(c.Settings[at].Value)
	names := namedWebhooks(rules)
	for _, name := range names {
		w := &record.Webhook{}
		if !a.load(keyWebhook(name), w) || !allowsBucket(w.Target, bucket) {
			return nil, protocol.Errorf(protocol.InvalidArgument,
				"bucket %s has no webhook %s to send to; an operator registers one with `ashlar webhook set %[2]s URL`", bucket, name)
		}
		if !allowsOwner(w, bucket, cmp.Or(c.GetOwner(), BucketOwner(row))) {
			return nil, protocol.Errorf(protocol.InvalidArgument,
				"the webhook %s is for another owner's former bucket %s; an operator can remove that name from its --buckets, and add it again", name, bucket)
		}
		if len(a.planDelivery(bucket, name, rules).Periods) > maxRulePeriods {
			return nil, protocol.Errorf(protocol.PreconditionFailed,
				"events of bucket %s wait for the webhook %s under %d sets of rules already; repair the receiver, or run `ashlar webhook skip %[2]s %[1]s --all`",
				bucket, name, maxRulePeriods)
		}
	}
	if more := len(names) - len(a.deliveriesOf(bucket)); more > 0 && len(a.allDeliveries())+more > protocol.MaxDeliveries {
		return nil, protocol.Errorf(protocol.TooLarge, "a cluster may have at most %d pairs of a bucket and a webhook; `ashlar webhook list` shows them",
			protocol.MaxDeliveries)
	}
	changed := a.describeDropped(bucket, names)
	if len(names) > 0 && row.FeedKeepMs == 0 {
		started, err := changeFeed(a, bucket, row, &pb.BucketChange{FeedKeepMs: new(uint64(protocol.DefaultFeedKeepMs))})
		return append(changed, started...), err
	}
	return changed, nil
}

// planDelivery computes a webhook's delivery state as it will be once the bucket's new notification rules take effect
// at the next log version.
func (a *applier) planDelivery(bucket, webhook string, rules []*pb.NotificationRule) *record.Delivery {
	d, own := &record.Delivery{}, rulesFor(rules, webhook, a.level() >= 4)
	if !a.load(keyDelivery(bucket, webhook), d) {
		d.Cursor = a.nextVersion()
	}
	if hasRules(d, own) {
		return d
	}
	period, last := &record.RulePeriod{After: a.nextVersion(), Rules: own}, VersionFromPB(a.findFeed(bucket).GetLast())
	switch n := len(d.Periods); {
	case !VersionFromPB(d.Cursor).Less(last), !a.m.enforces(EventsKeepTheirRules):
		d.Periods = nil
	case !VersionFromPB(d.Periods[n-1].After).Less(last):
		d.Periods = d.Periods[:n-1]
	}
	d.Periods, d.Changed = append(d.Periods, period), a.nextVersion()
	return d
}

// followRules creates, updates and removes a bucket's webhook delivery cursors to match notification rules that take
// effect at the next log version.
func (a *applier) followRules(bucket string, rules []*pb.NotificationRule) {
	names := namedWebhooks(rules)
	for _, d := range a.deliveriesOf(bucket) {
		if !slices.Contains(names, d.Webhook) {
			a.cluster.WebhooksChanged = a.nextVersion()
			a.delete(keyDelivery(bucket, d.Webhook))
		}
	}
	for _, name := range names {
		a.cluster.WebhooksChanged = a.nextVersion()
		a.store(keyDelivery(bucket, name), a.planDelivery(bucket, name, rules))
	}
}

// listLagging returns the bucket's deliveries that have not passed its last event.
func (a *applier) listLagging(bucket string) (lagging []Delivery) {
	for _, d := range a.deliveriesOf(bucket) {
		if VersionFromPB(d.Cursor).Less(VersionFromPB(a.findFeed(bucket).GetLast())) {
			lagging = append(lagging, d)
		}
	}
	return lagging
}

// guardUndelivered keeps a bucket, and so its feed, until its webhooks have all events. The error is Busy, so that clients wait
// for a receiver that works.
func (a *applier) guardUndelivered(bucket string) error {
	if a.level() < 11 {
		return nil
	}
	if lagging := a.listLagging(bucket); len(lagging) > 0 {
		return protocol.Errorf(protocol.Busy, "%s: those of bucket %s wait for the webhook %s; try again later, "+
			"or discard them with `ashlar webhook unsubscribe %[3]s %[2]s`", eventsRemain, bucket, lagging[0].Webhook)
	}
	return nil
}

const eventsRemain = "a bucket is deleted only after its events are delivered"

// WaitsForEvents reports whether the deletion of a bucket was refused only because of its undelivered events.
func WaitsForEvents(err error) bool {
	return err != nil && strings.HasPrefix(protocol.AsError(err).Detail, eventsRemain)
}

// describeDropped describes, for the audit log, the undelivered events of the bucket's webhooks that are not in kept.
func (a *applier) describeDropped(bucket string, kept []string) (dropped []string) {
	for _, d := range a.listLagging(bucket) {
		if !slices.Contains(kept, d.Webhook) {
			dropped = append(dropped, fmt.Sprintf("webhook %s may lack the events after %s", d.Webhook, VersionFromPB(d.Cursor)))
		}
	}
	return dropped
}

// checkWebhooks checks that the deliveries agree with the rules, the webhooks and the feeds.
func checkWebhooks(w *world) error {
	present, expected := PresentVersion(w.cluster), 0
	for hook := range w.webhooks.all {
		if validatePutWebhook(hook.row) != nil || hook.row.Target.Name != string(hook.key) ||
			VersionFromPB(w.cluster.WebhooksChanged).Less(VersionFromPB(hook.row.Version)) {
			return brokenInvariant("webhooks", "the row of webhook %s is not valid", hook.key)
		}
	}
	for b := range w.buckets.all {
		bucket := string(b.key)
		setting, _ := w.settings.find(keySetting(bucket, kindNotifications)[1:])
		rules := decodeRules(setting.GetValue())
		for _, name := range namedWebhooks(rules) {
			hook, _ := w.webhooks.find([]byte(name))
			d, _ := w.deliveries.find(keyDelivery(bucket, name)[1:])
			if expected++; hook == nil || !allowsBucket(hook.Target, bucket) || b.row.FeedKeepMs == 0 {
				return brokenInvariant("webhooks", "bucket %s names the webhook %s, but may not use it or has no feed", bucket, name)
			}
			if d == nil || !hasRules(d, rulesFor(rules, name, true)) && !hasRules(d, rulesFor(rules, name, false)) ||
				len(d.Periods) > maxRulePeriods || present.Less(VersionFromPB(d.Cursor)) {
				return brokenInvariant("webhooks", "bucket %s has the rules %v, and for %s the delivery %v", bucket, rules, name, d)
			}
		}
	}
	if expected != w.deliveries.count {
		return brokenInvariant("webhooks", "the rules need %d deliveries, and there are %d", expected, w.deliveries.count)
	}
	return nil
}
