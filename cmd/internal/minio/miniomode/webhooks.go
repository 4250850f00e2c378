package miniomode

import (
	"context"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
)

// With this variable, Go and OpenSSL take the system's CAs from other folders than systemCAs.
const caVariable, systemCAs = "SSL_CERT_DIR", "/etc/ssl/certs"

var webhookFile = regexp.MustCompile(`^MINIO_NOTIFY_WEBHOOK_(?:ENABLE|ENDPOINT|AUTH_TOKEN|COMMENT)((?:_.+)?_FILE)$`)

// readWebhookFiles replaces each variable of a webhook that names a file by the variable with that file's content.
func (v *variables) readWebhookFiles() {
	for _, name := range slices.Sorted(maps.Keys(v.unused)) {
		match := webhookFile.FindStringSubmatch(name)
		if match == nil {
			continue
		}
		enable := v.unused["MINIO_NOTIFY_WEBHOOK_ENABLE"+match[1]]
		if minioimport.IsOff(enable) || isOn(enable) { // The webhook's own name ends in FILE.
			continue
		}
		name = strings.TrimSuffix(name, "_FILE")
		v.add(name, v.take(name))
	}
}

func (s *Start) readWebhooks(_ CommandLine, v *variables) error {
	s.webhooks = minioimport.FindWebhooks(nil, v.unused)
	for _, w := range s.webhooks {
		for _, name := range w.Variables() {
			delete(v.unused, name)
		}
	}
	return nil
}

// registerWebhooks does not stop the start, because a store that cannot write must still serve. That loses no event: no
// rule can name a webhook that is not registered, and a move asks before it drops a rule.
func (s *Start) registerWebhooks(ctx context.Context, operator *admin.Client, log *slog.Logger) {
	for _, w := range s.webhooks {
		if err := w.Register(ctx, operator, log); err != nil && ctx.Err() == nil {
			log.Error("the variables MINIO_NOTIFY_WEBHOOK_* of a webhook have no effect; fix the cause, and start again", "webhook", w.Name, "error", err)
		}
	}
}

// TrustCAs makes this process trust the CAs in MinIO's certificate folder beside the system's, as MinIO does for its
// webhooks. It must precede the first connection that uses the system's CAs.
func (s *Start) TrustCAs() error {
	if entries, _ := os.ReadDir(s.caFolder); len(entries) == 0 {
		return nil
	}
	folders := filepath.SplitList(os.Getenv(caVariable))
	if len(folders) == 0 {
		folders = []string{systemCAs}
	}
	if slices.Contains(folders, s.caFolder) {
		return nil
	}
	return os.Setenv(caVariable, strings.Join(append(folders, s.caFolder), string(filepath.ListSeparator)))
}
