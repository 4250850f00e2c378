package s3

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const notificationRoot = "NotificationConfiguration"

// notificationDocument is a bucket's notification configuration, with webhooks represented as queues, as in MinIO.
type notificationDocument struct {
	XMLName xml.Name      `xml:"NotificationConfiguration"`
	Queues  []queueConfig `xml:"QueueConfiguration"`
}

type queueConfig struct {
	ID     string `xml:"Id,omitempty"`
	Queue  string
	Event  []string
	Filter *keyFilter
}

type keyFilter struct {
	S3Key struct{ FilterRule []filterRule }
}

type filterRule struct{ Name, Value string }

func (q *request) getNotifications() error {
	b, err := q.gateway.findBucket(q.ctx(), q.bucket, pb.SettingKind_SETTING_KIND_NOTIFICATIONS)
	if err != nil {
		return err
	}
	setting, _ := b.Setting(pb.SettingKind_SETTING_KIND_NOTIFICATIONS)
	rules, err := setting.NotificationRules()
	if err != nil {
		return err
	}
	var document notificationDocument
	for _, r := range rules {
		queue := queueConfig{ID: r.ID, Queue: cmp.Or(r.ARN, protocol.WebhookARN(r.Webhook)), Event: r.Events}
		for _, f := range []filterRule{{"prefix", r.Prefix}, {"suffix", r.Suffix}} {
			if f.Value != "" {
				queue.Filter = cmp.Or(queue.Filter, &keyFilter{})
				queue.Filter.S3Key.FilterRule = append(queue.Filter.S3Key.FilterRule, f)
			}
		}
		document.Queues = append(document.Queues, queue)
	}
	q.writeXML(http.StatusOK, inNamespace{notificationRoot, document})
	return nil
}

func (q *request) putNotifications() error {
	var document notificationDocument
	if err := q.requireSetting(&document); err != nil {
		return err
	}
	rules, err := document.toRules()
	// Skip an empty rule list for an implicit bucket. It has no rules to remove, and the change would make it a created one.
	if err == nil && (len(rules) > 0 || q.row.State == client.BucketCreated) {
		err = q.changeBucket(withSettings(client.NotificationSetting(rules)))
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(rules, func(r client.NotificationRule) bool { return s3event.AsksForReads(r.Events) }) {
		q.response.Header().Set("Warning", `299 - "`+s3event.ReadsWarning+`"`)
		q.gateway.cfg.Logger.Warn("a notification rule asks for reads, which are not reported", "bucket", q.bucket)
	}
	q.response.WriteHeader(http.StatusOK)
	return nil
}

func (d notificationDocument) toRules() (rules []client.NotificationRule, err error) {
	for _, queue := range d.Queues {
		r, err := queue.toRule()
		if err != nil {
			return nil, err
		}
		// Drop duplicates, because `mc event add --ignore-existing` appends its rule again on every run.
		if !slices.ContainsFunc(rules, func(earlier client.NotificationRule) bool { return reflect.DeepEqual(earlier, r) }) {
			rules = append(rules, r)
		}
	}
	return rules, nil
}

func (c queueConfig) toRule() (r client.NotificationRule, err error) {
	filter := cmp.Or(c.Filter, &keyFilter{})
	r = client.NotificationRule{ID: c.ID, Events: c.Event, ARN: c.Queue}
	fields := map[string]*string{"prefix": &r.Prefix, "suffix": &r.Suffix}
	for _, f := range filter.S3Key.FilterRule {
		name := strings.ToLower(f.Name)
		if fields[name] == nil {
			return r, refuse("InvalidArgument", "a filter must have at most one prefix and one suffix, and nothing else")
		}
		*fields[name], fields[name] = f.Value, nil
	}
	if r.Webhook, err = protocol.ParseWebhookARN(c.Queue); err != nil {
		return r, refuse("InvalidArgument", protocol.AsError(err).Detail)
	}
	return r, nil
}
