package s3_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/protocol/pb"
)

// registerWebhook returns a function that waits until the last event has this text: MinIO's two fields, the rule and the key.
func registerWebhook(t *testing.T, w *world, name string) (await func(text string)) {
	var last atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m struct {
			EventName, Key string
			s3event.Message
		}
		if json.NewDecoder(r.Body).Decode(&m) == nil {
			last.Store(strings.Join([]string{m.EventName, m.Key, m.Records[0].S3.ConfigurationID, m.Records[0].S3.Object.Key}, "|"))
		}
	}))
	t.Cleanup(server.Close)
	if _, err := admin.New(w.c).SetWebhook(t.Context(), &pb.WebhookSetRequest{Webhook: &pb.Webhook{Name: name, Url: server.URL}}); err != nil {
		t.Fatal(err)
	}
	return func(text string) { wait.Until(t, "the event "+text, func() bool { return last.Load() == text }) }
}

func testNotifications(t *testing.T, w *world) {
	const (
		path   = "/notified?notification"
		queue  = "<Queue>arn:minio:sqs::hook:webhook</Queue>"
		event  = "<Event>s3:ObjectCreated:*</Event>"
		prefix = "<FilterRule><Name>prefix</Name><Value>in/</Value></FilterRule>"
		rule   = "<Id>one</Id>" + queue + event + "<Filter><S3Key>" + prefix + "</S3Key></Filter>"
	)
	document := func(rule string) string {
		return "<NotificationConfiguration><QueueConfiguration>" + rule + "</QueueConfiguration></NotificationConfiguration>"
	}
	await := registerWebhook(t, w, "hook")
	w.must(200, "PUT", "/notified", "")
	w.must(200, "PUT", path, "<NotificationConfiguration/>")
	w.must(501, "PUT", path, "<NotificationConfiguration><TopicConfiguration/></NotificationConfiguration>")
	w.must(200, "PUT", path, document("<Queue>arn:aws:sqs:us-east-1:000000000000:hook</Queue>"+event))
	w.must(200, "PUT", path, document(rule+"</QueueConfiguration><QueueConfiguration>"+rule))
	for _, c := range []struct{ rule, refusal string }{
		{"<Queue>arn:minio:sqs::other:webhook</Queue>" + event, "ashlar webhook set"},
		{"<Queue>http://receiver.invalid/</Queue>" + event, "the ARN of a webhook"},
		{queue, "at least one event"},
		{queue + "<Event>s3:ObjectAccessed:*</Event>", "reads are not reported"},
		{queue + "<Event>s3:ObjectCreated:Post</Event>", "reported as puts"},
		{queue + event + "<Filter><Key>" + prefix + "</Key></Filter>", "MalformedXML"},
		{queue + event + "<Filter><S3Key>" + prefix + prefix + "</S3Key></Filter>", "one prefix"},
	} {
		if got := w.must(400, "PUT", path, document(c.rule)); !strings.Contains(got.body, c.refusal) {
			t.Errorf("%s: %s", c.rule, got.body)
		}
	}
	if got := w.send(w.request("PUT", path, "<NotificationConfiguration/>")); got.status != 403 {
		t.Errorf("without a key: %d %s", got.status, got.body)
	}
	if got := w.must(200, "GET", path, ""); !strings.Contains(got.body, "<QueueConfiguration>"+rule+"</QueueConfiguration>") {
		t.Errorf("the rules are %s", got.body)
	}
	w.must(200, "PUT", "/notified/in/a b", "abc")
	await("s3:ObjectCreated:Put|notified/in/a b|one|in/a+b")
	w.must(200, "PUT", path, "<NotificationConfiguration/>")
	if got := w.must(200, "GET", path, ""); strings.Contains(got.body, "Queue") {
		t.Errorf("the rules are still %s", got.body)
	}
}

func TestProgramsNotifications(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t)
	await := registerWebhook(t, w, "hook")
	w.runProgram("mc", `
		mc mb a/notified
		mc event add a/notified arn:ashlar:sqs::hook:webhook --event put,delete --suffix .txt
		mc event add a/notified arn:ashlar:sqs::hook:webhook --event put,delete --suffix .txt --ignore-existing
		test "$(mc event ls a/notified | grep -c 'hook:webhook.*[.]txt')" = 1
		echo abc >a.txt
		mc cp a.txt a/notified/`, nil)
	await("s3:ObjectCreated:Put|notified/a.txt||a.txt")
	w.runProgram("mc", `
		mc event rm a/notified arn:ashlar:sqs::hook:webhook --event put,delete --suffix .txt
		test -z "$(mc event ls a/notified)"
		mc event add a/notified arn:minio:sqs::hook:webhook --prefix 'in/*/' --suffix '*.txt'
		mc event add a/notified arn:minio:sqs::hook:webhook --prefix 'in/*/' --suffix '*.txt' --ignore-existing
		mc cp a/notified/a.txt a/notified/in/x/b.txt`, nil)
	await("s3:ObjectCreated:Copy|notified/in/x/b.txt||in/x/b.txt")
	w.runProgram("mc", `
		mc event rm a/notified arn:minio:sqs::hook:webhook --prefix 'in/*/' --suffix '*.txt'
		test -z "$(mc event ls a/notified)"`, nil)
}
