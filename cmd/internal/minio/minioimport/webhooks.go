package minioimport

import (
	"cmp"
	"context"
	"encoding/base64"
	"log/slog"
	"net/url"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	webhookSubsystem = "notify_webhook"
	webhookPrefix    = "MINIO_NOTIFY_WEBHOOK_"
)

// Webhook is a target of MinIO's notifications. Its URL and its token may be secret.
type Webhook struct {
	Name       string
	url, token string
}

// FindWebhooks returns the enabled webhooks by name. As in MinIO, the variables take precedence. stored may be nil.
func FindWebhooks(stored miniofolder.ServerConfig, variables map[string]string) (webhooks []Webhook) {
	targets := map[string]bool{miniofolder.DefaultTarget: true}
	for target := range stored[webhookSubsystem] {
		targets[target] = true
	}
	for name := range variables {
		if target, found := strings.CutPrefix(name, webhookPrefix+"ENABLE_"); found {
			targets[target] = true
		}
	}
	s := serverSettings{stored, variables}
	for _, target := range sortedNames(targets) {
		enable := s.get(webhookSubsystem, target, "enable")
		// MinIO stores an enabled target without the key "enable".
		isEnabled := cmp.Or(enable, stored[webhookSubsystem][target]["endpoint"]) != "" && !IsOff(enable)
		if endpoint := s.get(webhookSubsystem, target, "endpoint"); isEnabled && endpoint != "" {
			webhooks = append(webhooks, newWebhook(target, endpoint, s.get(webhookSubsystem, target, "auth_token")))
		}
	}
	return webhooks
}

// newWebhook moves a password from the URL, which Ashlar stores in plain text, into the token.
func newWebhook(name, endpoint, token string) Webhook {
	if u, err := url.Parse(endpoint); err == nil && u.User != nil {
		password, _ := u.User.Password()
		token = cmp.Or(token, "Basic "+base64.StdEncoding.EncodeToString([]byte(u.User.Username()+":"+password)))
		u.User = nil
		endpoint = u.String()
	}
	return Webhook{name, endpoint, strings.Join(strings.Fields(token), " ")}
}

// Variables returns the names of the variables that Register honors.
func (w Webhook) Variables() (names []string) {
	for _, key := range []string{"enable", "endpoint", "auth_token", "comment"} {
		names = append(names, variableOf(webhookSubsystem, w.Name, key))
	}
	return names
}

// Register gives the cluster's webhook of this name the URL and the token. What MinIO has no variable for stays as an
// operator has set it.
func (w Webhook) Register(ctx context.Context, operator *admin.Client, log *slog.Logger) error {
	q := &pb.WebhookSetRequest{Webhook: &pb.Webhook{Name: w.Name, Url: w.url, MinioFormat: true}, Token: w.token, DryRun: true}
	trial, err := operator.SetWebhook(ctx, q)
	if err != nil {
		return err
	}
	if before := trial.GetBefore(); before != nil {
		keepsToken := w.token == "" || !trial.GetTokenChanged() // A token may be from MinIO's stored settings.
		if before.GetUrl() == w.url && keepsToken {
			return nil
		}
		q.Webhook = before
		q.Webhook.Url = w.url
		if !strings.HasPrefix(strings.ToLower(w.url), "https:") {
			q.Webhook.Ca = nil
		}
	}
	q.DryRun = false
	if _, err := operator.SetWebhook(ctx, q); err != nil {
		return err
	}
	log.Info("registered a webhook of MinIO", "webhook", w.Name)
	if trial.GetBefore() != nil && w.token == "" && trial.GetTokenChanged() {
		log.Warn("a webhook has a new URL, which does not get its former token; if the receiver needs one, set this variable",
			"webhook", w.Name, "variable", variableOf(webhookSubsystem, w.Name, "auth_token"))
	}
	return nil
}
