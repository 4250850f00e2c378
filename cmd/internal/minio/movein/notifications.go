package movein

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"regexp"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// targetARN has the name and the kind of a notification rule's target.
var targetARN = regexp.MustCompile(`<Queue>\s*arn:minio:sqs:[^:<]*:([^:<]*):(\w+)`)

// takeOverSettings registers MinIO's webhooks, which must precede the buckets' rules. It then asks for consent to each
// loss of a safeguard or of events, because an event that was never queued cannot be sent later.
func (r *run) takeOverSettings(ctx context.Context, store *miniofolder.Store) error {
	obstacles, err := r.registerWebhooks(ctx, store)
	if err != nil {
		return r.explainFailedStart(ctx, err)
	}
	buckets, err := store.Buckets(ctx)
	if err != nil {
		return r.refuseUnreadable(ctx, err)
	}
	found := minioimport.FindSafeguards(ctx, store, r.cfg.Variables)
	var replicated []string
	for _, bucket := range buckets {
		settings, _ := store.Settings(ctx, bucket) // The copy reports such a bucket as lost.
		if isReplicated(settings.Replication) {
			replicated = append(replicated, bucket)
		}
		for _, arn := range targetARN.FindAllStringSubmatch(string(settings.Notification), -1) {
			name, kind := arn[1], arn[2]
			if why := explainLostEvents(kind, name, obstacles); why != "" {
				addLostRule(&found, kind, name, bucket, why)
			}
		}
	}
	if len(replicated) > 0 {
		loss := fmt.Sprintf("MinIO kept a copy of %s at another site, such as %s; here that copy gets no more changes, and `ashlar replicate` can keep a new one",
			text.Count(len(replicated), "bucket"), replicated[0])
		found.List = append(found.List, minioimport.Safeguard{Setting: "replication", Loss: loss})
	}
	return cmp.Or(ctx.Err(), r.checkSafeguards(ctx, found))
}

// isReplicated reports whether a bucket's replication settings have a rule that is not disabled, or cannot be read.
func isReplicated(document []byte) bool {
	var rules struct {
		Statuses []string `xml:"Rule>Status"`
	}
	if err := xml.Unmarshal(document, &rules); err != nil {
		return len(document) > 0
	}
	return slices.ContainsFunc(rules.Statuses, func(status string) bool { return status != "Disabled" })
}

// checkStoredRules asks for consent to each notification rule that the import has left out, whatever the cause.
func (r *run) checkStoredRules(ctx context.Context) error {
	buckets, err := r.store.Buckets(ctx)
	if err != nil {
		return r.refuseUnreadable(ctx, err)
	}
	var found minioimport.Safeguards
	for _, bucket := range buckets {
		settings, _ := r.store.Settings(ctx, bucket) // The copy reports such a bucket as lost.
		targets := targetARN.FindAllStringSubmatch(string(settings.Notification), -1)
		if len(targets) == 0 || s3.CheckBucketName(bucket) != nil {
			continue
		}
		rules, _, err := r.client.Notifications(ctx, bucket)
		if isAbsent(err) {
			continue
		} else if err != nil {
			return r.explainFailedStart(ctx, err)
		}
		for _, arn := range targets {
			name, kind := arn[1], arn[2]
			if at := slices.IndexFunc(rules, func(rule client.NotificationRule) bool { return rule.Webhook == name }); at >= 0 && kind == "webhook" {
				rules = slices.Delete(rules, at, at+1)
			} else {
				addLostRule(&found, kind, name, bucket, "the rule has not moved in; the log says why, and names each such bucket")
			}
		}
	}
	return cmp.Or(ctx.Err(), r.checkSafeguards(ctx, found))
}

// addLostRule names each target once, which bounds the record of what was accepted.
func addLostRule(found *minioimport.Safeguards, kind, name, bucket, why string) {
	setting := "notify_" + kind + ":" + text.SafeName(name)
	if !slices.ContainsFunc(found.List, func(s minioimport.Safeguard) bool { return s.Setting == setting }) {
		loss := "a notification rule of the bucket " + bucket + " sent events there; here it sends none, because " + why
		found.List = append(found.List, minioimport.Safeguard{Setting: setting, Loss: loss})
	}
}

// registerWebhooks returns, for each of MinIO's webhooks, why the cluster has refused it, or "".
func (r *run) registerWebhooks(ctx context.Context, store *miniofolder.Store) (obstacles map[string]string, err error) {
	stored, _ := store.ServerConfig(ctx) // FindSafeguards reports unreadable settings.
	obstacles = map[string]string{}
	for _, w := range minioimport.FindWebhooks(stored, r.cfg.Variables) {
		switch err := w.Register(ctx, admin.New(r.client), r.log); {
		case err == nil:
			obstacles[w.Name] = ""
		case protocol.KindOf(err) == protocol.InvalidArgument, protocol.KindOf(err) == protocol.TooLarge:
			obstacles[w.Name] = protocol.AsError(err).Detail
		default:
			return nil, err
		}
	}
	return obstacles, nil
}

// explainLostEvents returns "" if the target gets its events.
func explainLostEvents(kind, name string, obstacles map[string]string) string {
	obstacle, isEnabled := obstacles[name]
	switch {
	case kind != "webhook":
		return "Ashlar sends events only to webhooks"
	case !isEnabled:
		return "no setting enables this webhook; start with the MINIO_NOTIFY_WEBHOOK_* variables that MinIO had"
	}
	return obstacle
}
