package apply

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// DefaultEvents returns the events of a rule that names none: all that make or remove an object.
func DefaultEvents() []string {
	return []string{"s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:LifecycleExpiration:*"}
}

// ReadCA reads the certificates that are trusted for a webhook. The metaservers check them.
func ReadCA(path string) ([]byte, error) {
	content, err := textfile.Read(path)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	if len(content) == 0 || len(content) > protocol.MaxWebhookCA || bytes.Contains(content, []byte("PRIVATE KEY")) {
		err = protocol.Errorf(protocol.InvalidArgument, "%s must have certificates in PEM, in at most %d bytes, and no private key",
			path, protocol.MaxWebhookCA)
	}
	return content, err
}

// WebhookChange is what a command or a setup file says about a webhook.
type WebhookChange struct {
	*pb.WebhookSetRequest
	// Names reports whether a flag or field such as "buckets" is given.
	Names func(setting string) bool
}

// Complete returns the request for the change, in which an existing webhook keeps every setting that is not named.
func (c WebhookChange) Complete(ctx context.Context, operator *admin.Client) (*pb.WebhookSetRequest, error) {
	list, err := operator.Webhooks(ctx)
	if err != nil {
		return nil, err
	}
	q := proto.CloneOf(c.WebhookSetRequest)
	w := q.Webhook
	at := slices.IndexFunc(list.GetWebhooks(), func(info *pb.WebhookInfo) bool { return info.GetWebhook().GetName() == w.Name })
	if at < 0 {
		return q, nil
	}
	old := list.GetWebhooks()[at].GetWebhook()
	if !c.Names("buckets") {
		w.Buckets = old.Buckets
	}
	if !c.Names("batch") {
		w.Batch = old.Batch
	}
	if !c.Names("format") {
		w.MinioFormat = old.MinioFormat
	}
	if !c.Names("ca-file") && strings.HasPrefix(strings.ToLower(w.Url), "https:") {
		w.Ca = old.Ca
	}
	q.KeepToken = !c.Names("token-file") && !c.Names("token-env")
	return q, nil
}

func parseWebhooks(n node, around Surroundings) (webhooks []WebhookChange, err error) {
	entries, err := n.limitedEntries()
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		q, err := parseWebhook(e, around)
		if err != nil {
			return nil, err
		}
		webhooks = append(webhooks, q)
	}
	return webhooks, nil
}

func parseWebhook(e entry, around Surroundings) (q WebhookChange, err error) {
	w := &pb.Webhook{Name: e.key.Value}
	if err := protocol.CheckWebhookName(w.Name); err != nil {
		return q, e.key.locate(err)
	}
	fields, err := e.value.fields("url", "token-file", "token-env", "ca-file", "buckets", "batch", "format")
	if err != nil {
		return q, err
	}
	if _, named := fields["url"]; !named {
		return q, e.key.errorf("a webhook needs a url")
	}
	given := slices.Collect(maps.Keys(fields))
	q = WebhookChange{&pb.WebhookSetRequest{Webhook: w}, func(setting string) bool { return slices.Contains(given, setting) }}
	maps.DeleteFunc(fields, func(name string, n node) bool { return strings.HasSuffix(name, "-file") && n.Value == none })
	var fromFile string
	err = cmp.Or(
		parseField(fields, "url", &w.Url, node.word),
		parseField(fields, "buckets", &w.Buckets, parseAllowedBuckets),
		parseField(fields, "batch", &w.Batch, expect(ParseBatch)),
		parseField(fields, "format", &w.MinioFormat, expect(ParseFormat)),
		parseField(fields, "ca-file", &w.Ca, parseWith(func(path string) ([]byte, error) { return ReadCA(around.locate(path)) })),
		parseField(fields, "token-env", &q.Token, parseWith(around.readVariable)),
		parseField(fields, "token-file", &fromFile, parseWith(func(path string) (string, error) { return keyfile.ReadSecret(around.locate(path)) })),
	)
	if err == nil && fromFile != "" && q.Token != "" {
		err = e.key.errorf("a webhook must not have both token-file and token-env; remove one of them")
	}
	q.Token = cmp.Or(q.Token, fromFile)
	return q, err
}

// parseField leaves *to as it is if the mapping lacks the field.
func parseField[T any](fields map[string]node, name string, to *T, parse func(node) (T, error)) (err error) {
	if n, named := fields[name]; named {
		*to, err = parse(n)
	}
	return err
}

func parseAllowedBuckets(n node) ([]string, error) {
	if len(n.items()) == 0 {
		return nil, n.errorf(`the list is empty; write ["*"] to allow all buckets`)
	}
	return n.words()
}

// ParseBatch reads how many events one request to a webhook may have, and returns pb.Webhook.Batch.
func ParseBatch(text string) (uint32, error) {
	switch n, err := strconv.ParseUint(text, 10, 32); {
	case err != nil || n == 0 || n > protocol.MaxWebhookBatch:
		return 0, fmt.Errorf("a number from 1 to %d, not %s", protocol.MaxWebhookBatch, protocol.Quote(text))
	case n > 1:
		return uint32(n), nil
	}
	return 0, nil
}

// ParseFormat reads the format of a webhook's records, and returns pb.Webhook.MinioFormat.
func ParseFormat(text string) (minio bool, err error) {
	if minio = strings.EqualFold(text, "minio"); !minio && !strings.EqualFold(text, "s3") {
		return false, fmt.Errorf("s3 or minio, not %s", protocol.Quote(text))
	}
	return minio, nil
}

func planWebhooks(ctx context.Context, p *Plan, c *client.Client, webhooks []WebhookChange) error {
	operator := admin.New(c)
	for _, wanted := range webhooks {
		q, err := wanted.Complete(ctx, operator)
		if err != nil {
			return err
		}
		trial := proto.CloneOf(q)
		trial.DryRun = true
		resp, err := operator.SetWebhook(ctx, trial)
		if err != nil {
			return fmt.Errorf("webhook %s: %w", q.GetWebhook().GetName(), err)
		}
		if !resp.GetChanged() {
			continue
		}
		change := Change{Kind: "webhook", Name: q.GetWebhook().GetName()}
		if resp.GetBefore() != nil {
			change.Setting, change.Old, change.New = "target", showWebhook(resp.GetBefore()), showWebhook(q.GetWebhook())
			if resp.GetTokenChanged() && q.GetToken() == "" {
				change.New += " (no token)"
			} else if resp.GetTokenChanged() {
				change.New += " (another token)"
			}
		}
		p.add(func(ctx context.Context, _ *Result) error { _, err := operator.SetWebhook(ctx, q); return err }, change)
	}
	return nil
}

// showWebhook hides the path of the URL, which may be a secret, because a server logs what its setup changes.
func showWebhook(w *pb.Webhook) string {
	sum := sha256.Sum256([]byte(w.GetUrl()))
	text := fmt.Sprintf("(path %x)", sum[:3])
	if u, err := url.Parse(w.GetUrl()); err == nil {
		text = u.Scheme + "://" + u.Host + " " + text
	}
	if len(w.GetBuckets()) > 0 {
		text += " buckets=" + strings.Join(w.GetBuckets(), ",")
	}
	if w.GetBatch() > 0 {
		text += fmt.Sprint(" batch=", w.GetBatch())
	}
	if w.GetMinioFormat() {
		text += " format=minio"
	}
	if len(w.GetCa()) > 0 {
		sum = sha256.Sum256(w.GetCa())
		text += fmt.Sprintf(" ca=%x", sum[:3])
	}
	return text
}

// checkWebhooksExist finds a misspelled webhook before anything is changed.
func (s *Setup) checkWebhooksExist(ctx context.Context, c *client.Client) error {
	var registered *pb.WebhookListAnswer
	for _, b := range s.buckets {
		rules := findWanted(b.settings, "notifications")
		if rules.name == "" {
			continue
		}
		parsed, err := parseNotifications(rules.at)
		for _, r := range parsed {
			if slices.ContainsFunc(s.webhooks, func(q WebhookChange) bool { return q.GetWebhook().GetName() == r.Webhook }) {
				continue
			}
			if registered == nil {
				if registered, err = admin.New(c).Webhooks(ctx); err != nil {
					return err
				}
			}
			if !slices.ContainsFunc(registered.GetWebhooks(), func(w *pb.WebhookInfo) bool { return w.GetWebhook().GetName() == r.Webhook }) {
				return protocol.Errorf(protocol.InvalidArgument, "bucket %s names the webhook %s, which is not registered; add it to the section webhooks",
					b.name, r.Webhook)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkFeed refuses to turn off a bucket's change feed if its notification rules depend on the feed.
func (b wantedBucket) checkFeed() error {
	if feed, rules := findWanted(b.settings, "feed"), findWanted(b.settings, "notifications"); feed.text == bucketsetting.KeepText(0) &&
		rules.text != "" && rules.text != none {
		return feed.at.errorf("notifications need the change feed; set feed to a duration, or leave it out")
	}
	return nil
}

func parseNotifications(n node) (rules []client.NotificationRule, err error) {
	if n.isEmpty() {
		return nil, n.errorf("the value is missing; write [] to remove all rules")
	}
	for _, item := range n.items() {
		fields, err := item.fields("webhook", "events", "prefix", "suffix", "id", "arn")
		if err != nil {
			return nil, err
		}
		r := client.NotificationRule{Events: DefaultEvents()}
		err = cmp.Or(
			parseField(fields, "webhook", &r.Webhook, node.word),
			parseField(fields, "events", &r.Events, node.words), parseField(fields, "id", &r.ID, node.text),
			parseField(fields, "prefix", &r.Prefix, node.text),
			parseField(fields, "suffix", &r.Suffix, node.text), parseField(fields, "arn", &r.ARN, node.word),
		)
		if err = cmp.Or(err, item.locate(protocol.CheckWebhookName(r.Webhook))); err != nil {
			return nil, err
		}
		if len(r.Events) == 0 || slices.ContainsFunc(r.Events, func(pattern string) bool { return !s3event.IsKnown(pattern) && !s3event.IsRead(pattern) }) {
			return nil, fields["events"].errorf("expected events of S3, such as %s", strings.Join(DefaultEvents(), ", "))
		}
		if err := s3event.CheckPatterns(r.Events); err != nil {
			return nil, fields["events"].locate(err)
		}
		if named, err := protocol.ParseWebhookARN(r.ARN); r.ARN != "" && (err != nil || named != r.Webhook) {
			return nil, fields["arn"].errorf("expected an ARN of this webhook, such as arn:minio:sqs::%s:webhook", r.Webhook)
		}
		rules = append(rules, r)
	}
	return rules, nil
}

// NotificationText writes a rule in one line.
func NotificationText(r client.NotificationRule) string {
	line := r.Webhook + " events=" + strings.Join(r.Events, ",")
	for _, field := range [][2]string{{"prefix", r.Prefix}, {"suffix", r.Suffix}, {"id", r.ID}} {
		if field[1] != "" {
			line += " " + field[0] + "=" + text.QuoteIfNeeded(field[1])
		}
	}
	if s3event.HasWildcards(r.ARN, r.Prefix, r.Suffix) {
		line += " (with wildcards)"
	}
	return line
}

func showNotifications(rules []client.NotificationRule) string {
	var texts []string
	for _, r := range rules {
		texts = append(texts, NotificationText(r))
	}
	return cmp.Or(strings.Join(texts, "; "), none)
}

func (b bucket) notifications(ctx context.Context) ([]client.NotificationRule, error) {
	rules, _, err := b.client.Notifications(ctx, b.name)
	if protocol.KindOf(err) == protocol.NoSuchBucket {
		err = nil
	}
	return rules, err
}

func (b bucket) setNotifications(_ context.Context, rules []client.NotificationRule) error {
	b.draft.AddSetting(client.NotificationSetting(rules))
	return nil
}
