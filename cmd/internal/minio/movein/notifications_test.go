package movein

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newNotifyingDrive has the object files/a, and this many rules for the webhook app.
func newNotifyingDrive(t *testing.T, rules int) (source s3.MinIOFolders, webhookURL string) {
	drive := t.TempDir()
	write(t, filepath.Join(drive, ".minio.sys", "format.json"), `{"version":"1","format":"fs","id":"a","fs":{"version":"2"}}`)
	write(t, filepath.Join(drive, "files", "a"), "content")
	var queues strings.Builder
	for i := range rules {
		fmt.Fprintf(&queues, "<QueueConfiguration><Id>%d</Id><Queue>arn:minio:sqs::app:webhook</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration>", i)
	}
	write(t, filepath.Join(drive, ".minio.sys", "buckets", "files", "notification.xml"), "<NotificationConfiguration>"+queues.String()+"</NotificationConfiguration>")
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(receiver.Close)
	return s3.MinIOFolders{Folders: []string{drive}}, receiver.URL
}

func TestRefusedRulesNeedConsent(t *testing.T) {
	tier.Need(t, tier.CI)
	source, url := newNotifyingDrive(t, 101)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()
	start := func(choice string) error {
		variables := map[string]string{"MINIO_NOTIFY_WEBHOOK_ENABLE_app": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_app": url}
		m, err := New(Config{Source: source, HasMinIOData: true, Variables: variables, Choice: choice})
		must(t, err)
		return m.Run(t.Context(), c, slog.New(slog.NewTextHandler(t.Output(), nil)))
	}
	err := start("")
	refusal, isRefused := errors.AsType[*Refusal](err)
	if !isRefused || !strings.Contains(err.Error(), "notify_webhook:app") || !strings.Contains(err.Error(), "has not moved in") {
		t.Fatalf("got %v, want a refusal for the webhook's rules", err)
	}
	must(t, start(regexp.MustCompile(`accept-\w+`).FindString(strings.Join(refusal.Choices, " "))))
	must(t, start(""))
}

func TestReplicationRulesNeedConsent(t *testing.T) {
	tier.Need(t, tier.CI)
	source, _ := newNotifyingDrive(t, 0)
	rule := "<ReplicationConfiguration><Rule><Status>%s</Status><DeleteReplication><Status>Enabled</Status></DeleteReplication></Rule></ReplicationConfiguration>"
	if isReplicated(nil) || isReplicated(fmt.Appendf(nil, rule, "Disabled")) {
		t.Error("a bucket without an enabled rule counts as replicated")
	}
	write(t, filepath.Join(source.Folders[0], ".minio.sys", "buckets", "files", "replication.xml"), fmt.Sprintf(rule, "Enabled"))
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()
	start := func(choice string) error {
		m, err := New(Config{Source: source, HasMinIOData: true, Choice: choice})
		must(t, err)
		return m.Run(t.Context(), c, slog.New(slog.NewTextHandler(t.Output(), nil)))
	}
	err := start("")
	refusal, isRefused := errors.AsType[*Refusal](err)
	if !isRefused || !strings.Contains(err.Error(), "replication: MinIO kept a copy of 1 bucket") {
		t.Fatalf("got %v, want a refusal for the replication rule", err)
	}
	must(t, start(regexp.MustCompile(`accept-\w+`).FindString(strings.Join(refusal.Choices, " "))))
	must(t, start(""))
}

func TestWhichImportsBringTheRules(t *testing.T) {
	tier.Need(t, tier.CI)
	source, url := newNotifyingDrive(t, 1)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()
	_, err := admin.New(c).SetWebhook(t.Context(), &pb.WebhookSetRequest{Webhook: &pb.Webhook{Name: "app", Url: url}})
	must(t, err)
	for into, test := range map[string]struct {
		m      s3.Import
		prefix string
		rules  int
	}{
		"lifecycle-held":     {s3.Import{HoldLifecycle: true}, "", 1},
		"notifications-held": {s3.Import{HoldNotifications: true}, "", 0},
		"prefix":             {s3.Import{}, "a", 1},
		"bare-prefix":        {s3.Import{BarePrefixes: true}, "a", 0},
		"whole-bucket":       {s3.Import{BarePrefixes: true}, "", 1},
	} {
		test.m.Client = c
		test.m.Source.MinIO = &source
		test.m.Problem = func(p s3.ImportProblem) { t.Logf("%+v", p) }
		must(t, test.m.Run(t.Context(), s3.ImportPlace{Bucket: "files", Prefix: test.prefix, Into: into}))
		_, err := c.Stat(t.Context(), into, "a")
		must(t, err)
		if rules, _, err := c.Notifications(t.Context(), into); err != nil || len(rules) != test.rules {
			t.Errorf("%s has the rules %v, %v; want %d", into, rules, err, test.rules)
		}
	}
}
