package metaserver_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestFeedAndWebhookMetrics(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/down" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer receiver.Close()
	g := startGroup(t, 1, nil)
	s := g.openSession()
	var rules pb.Notifications
	for _, name := range []string{"up", "down"} {
		g.mustCall(protocol.PathWebhookSet, &pb.WebhookSetRequest{Webhook: &pb.Webhook{Name: name, Url: receiver.URL + "/" + name}}, &pb.WebhookChangeAnswer{})
		rules.Rules = append(rules.Rules, &pb.NotificationRule{Webhook: name, Events: []string{"s3:ObjectCreated:*"}})
	}
	value, _ := rules.MarshalVT()
	change := &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_NOTIFICATIONS, Value: value}}}
	g.mustCall(protocol.PathBucketCreate, &pb.BucketCreateRequest{Call: s.nextCall(), Bucket: "bucket", Change: change}, &pb.BucketChangeAnswer{})
	g.mustCall(protocol.PathFeedReader, &pb.FeedReaderRequest{Bucket: "bucket", Name: "site", Step: pb.FeedReaderRequest_ADD}, &pb.FeedReaderAnswer{})
	g.mustCall(protocol.PathCommit, s.inlineCommit("a", []byte("four")), &pb.CommitAnswer{})
	for _, line := range []string{
		`ashlar_meta_feed_reader_lag_events{bucket="bucket",reader="site"} 1`, `ashlar_meta_feed_reader_lag_bytes{bucket="bucket",reader="site"} 4`,
		`ashlar_meta_webhook_events_total{webhook="up"} `, `ashlar_meta_webhook_lag_events{webhook="up"} 0`, `ashlar_meta_webhook_gaps_total{webhook="down"} 0`,
		`ashlar_meta_webhook_failures_total{webhook="down"} `, `ashlar_meta_webhook_lag_events{webhook="down"} 1`,
	} {
		wait.Until(t, "the metrics have "+line, func() bool {
			_, metrics := curl(t, "GET", "http://"+g.leader().AdminAddr()+admin.PathMetrics, "", "")
			return strings.Contains(metrics, "\n"+line) && !containsLine(metrics, "ashlar_meta_feed_bytes 0")
		})
	}
}
