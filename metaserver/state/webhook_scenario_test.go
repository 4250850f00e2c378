package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// webhookVerbs are `webhook NAME for=PATTERN`, `webhook-rm NAME`, `notify to=NAME:PREFIX,...`, `delivered NAME cursor= gap=1`,
// `delivery-skip NAME upto=`, `bucket-rm`, and the question `delivery NAME`.
func (s *scenario) webhookVerbs() map[string]func(*arguments) string {
	return map[string]func(*arguments) string{
		"webhook": func(a *arguments) string {
			return s.runCommand(putWebhookCommand(a.word(0), strings.Fields(a.text("for"))...))
		},
		"webhook-rm": func(a *arguments) string { return s.runCommand(removeWebhookCommand(a.word(0))) },
		"bucket-rm":  func(a *arguments) string { return s.runCommand(deleteBucketCommand(parseBucket(a))) },
		"notify": func(a *arguments) string {
			return s.runCommand(notifyCommand(parseBucket(a), strings.Fields(strings.ReplaceAll(a.text("to"), ",", " "))...))
		},
		"delivered": func(a *arguments) string {
			return s.runCommand(advanceDeliveryCommand(parseBucket(a), a.word(0), s.versionArgument(a, "cursor"), a.number("gap", 0) == 1))
		},
		"delivery-skip": func(a *arguments) string {
			return s.runCommand(skipDeliveryCommand(parseBucket(a), a.word(0), s.versionArgument(a, "upto")))
		},
		"delivery": s.printDelivery,
	}
}

// printDelivery shows each event that waits with the prefix of its first rule.
func (s *scenario) printDelivery(a *arguments) string {
	d, err := state.FindDelivery(s.m.table, parseBucket(a), a.word(0))
	if d == nil {
		return fmt.Sprintln("none", err)
	}
	out := fmt.Sprintf("cursor=%s gaps=%d periods=%d", versionText(d.Cursor), d.Gaps, len(d.Periods))
	page, err := state.ReadKeptFeed(s.m.table, &pb.FeedRequest{Bucket: d.Bucket, After: d.Cursor})
	if err != nil {
		return out + " " + printError(err)
	}
	for _, e := range page.Events {
		out += fmt.Sprintf(" %s:%s", e.Name, d.RulesAt(state.VersionFromPB(e.Version))[0].Prefix)
	}
	return out + "\n"
}

func putWebhookCommand(name string, buckets ...string) *record.Command {
	w := &pb.Webhook{Name: name, Url: "https://receiver.invalid/path", Buckets: buckets, Ca: []byte("ca"), Batch: 5}
	return &record.Command{Body: &record.Command_PutWebhook{PutWebhook: &record.Webhook{Target: w, SealedToken: []byte("sealed")}}}
}

func removeWebhookCommand(name string) *record.Command {
	return &record.Command{Body: &record.Command_RemoveWebhook{RemoveWebhook: &pb.WebhookRemoveRequest{Name: name}}}
}

// notifyCommand takes rules of the form WEBHOOK:PREFIX.
func notifyCommand(bucket string, rules ...string) *record.Command {
	var n pb.Notifications
	for _, rule := range rules {
		webhook, prefix, _ := strings.Cut(rule, ":")
		n.Rules = append(n.Rules, &pb.NotificationRule{Webhook: webhook, Prefix: prefix, Events: []string{"s3:ObjectCreated:*"}})
	}
	value, _ := n.MarshalVT()
	return updateBucketCommand(bucket, changeOfSettings(&pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_NOTIFICATIONS, Value: value, Remove: len(rules) == 0}))
}

func advanceDeliveryCommand(bucket, webhook string, cursor *pb.Version, passGap bool) *record.Command {
	return &record.Command{Body: &record.Command_AdvanceDelivery{AdvanceDelivery: &record.AdvanceDelivery{Bucket: bucket, Webhook: webhook, Cursor: cursor, PassGap: passGap}}}
}

func skipDeliveryCommand(bucket, webhook string, upto *pb.Version) *record.Command {
	return &record.Command{Body: &record.Command_SkipDelivery{SkipDelivery: &pb.WebhookSkipRequest{Bucket: bucket, Name: webhook, Upto: upto}}}
}
