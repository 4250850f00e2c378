package apply

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestApplyWebhooks(t *testing.T) {
	w := startWorld(t)
	receiver := httptest.NewServer(http.NotFoundHandler())
	defer receiver.Close()
	const bucket = "buckets: {docs: {notifications: [{webhook: hook, events: 's3:ObjectCreated:*', prefix: in/}]}}"
	webhook := func(more string) string {
		return "webhooks: {hook: {url: '" + receiver.URL + "/hidden'" + more + "}}\n"
	}
	if _, err := w.parse(bucket).Plan(t.Context(), w.c); err == nil || !strings.Contains(err.Error(), "not registered") {
		t.Errorf("without the webhook: %v", err)
	}
	w.apply(webhook(", token-env: APP_SECRET_KEY")+bucket, "webhook hook: create", "bucket docs: create", "bucket docs: notifications: none -> hook events=s3:ObjectCreated:* prefix=in/")
	shown := showWebhook(&pb.Webhook{Url: receiver.URL + "/hidden"})
	if strings.Contains(shown, "hidden") {
		t.Errorf("a change shows %s", shown)
	}
	w.apply(webhook(", token-env: OTHER_SECRET")+bucket, "webhook hook: target: "+shown+" -> "+shown+" (another token)")
	limited := shown + " buckets=docs"
	w.apply(webhook(", buckets: [docs]"), "webhook hook: target: "+shown+" -> "+limited)
	w.apply(webhook(", batch: 1, token-file: none"), "webhook hook: target: "+limited+" -> "+limited+" (no token)")
	w.apply(webhook(", format: MinIO"), "webhook hook: target: "+limited+" -> "+limited+" format=minio")
	w.apply(webhook(""))
	w.apply("buckets: {docs: {notifications: []}}", "bucket docs: notifications: hook events=s3:ObjectCreated:* prefix=in/ -> none")
	w.apply("buckets: {docs: {notifications: [{webhook: hook, events: 's3:ObjectCreated:Copy', suffix: 'a*b', arn: 'arn:minio:sqs::hook:webhook'}]}}",
		"bucket docs: notifications: none -> hook events=s3:ObjectCreated:Copy suffix="+text.QuoteIfNeeded("a*b")+" (with wildcards)")
	w.apply("buckets: {docs: {notifications: []}}", "bucket docs: notifications: hook events=s3:ObjectCreated:Copy suffix="+text.QuoteIfNeeded("a*b")+" (with wildcards) -> none")
	w.apply("buckets: {docs: {feed: 2d}}", "bucket docs: feed: 7d -> 2d")
	w.refused("buckets: {docs: {feed: off}}", "ashlar bucket set docs --feed off")
	for text, want := range map[string]string{
		"webhooks: {hook: {batch: 2}}": "needs a url",
		webhook(", format: xml"):       "s3 or minio",
		"buckets: {docs: {notifications: [{webhook: hook, arn: 'arn:minio:sqs::other:webhook'}]}}": "an ARN of this webhook",
		"buckets: {docs: {notifications: [{webhook: hook, events: 's3:ObjectAccessed:*'}]}}":       "reads are not reported",
		webhook(", batch: 0"):    "from 1 to",
		webhook(", buckets: []"): "to allow all buckets",
		"buckets: {docs: {notifications: [{webhook: hook, events: put}]}}": "events of S3",
		"buckets: {docs: {feed: off, notifications: [{webhook: hook}]}}":   "need the change feed",
	} {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
