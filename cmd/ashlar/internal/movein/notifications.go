package movein

import (
	"cmp"
	"context"
	"regexp"
	"slices"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/minio"
	"github.com/ashlar/ashlar/internal/miniofolder"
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
		return r.explainUnfinished(ctx, err)
	}
	buckets, err := store.Buckets(ctx)
	if err != nil {
		return r.refuseUnreadable(ctx, err)
	}
	found := minio.FindSafeguards(ctx, store, r.cfg.Variables)
	for _, bucket := range buckets {
		settings, _ := store.Settings(ctx, bucket) // The copy reports such a bucket as lost.
		for _, arn := range targetARN.FindAllStringSubmatch(string(settings.Notification), -1) {
			name, kind := arn[1], arn[2]
			setting := "notify_" + kind + ":" + text.SafeName(name)
			why := explainLostEvents(kind, name, obstacles)
			if why != "" && !slices.ContainsFunc(found.List, func(s minio.Safeguard) bool { return s.Setting == setting }) {
				loss := "a notification rule of the bucket " + bucket + " sent events there; here it sends none, because " + why
				found.List = append(found.List, minio.Safeguard{Setting: setting, Loss: loss})
			}
		}
	}
	return cmp.Or(ctx.Err(), r.checkSafeguards(ctx, found))
}

// registerWebhooks returns, for each of MinIO's webhooks, why the cluster has refused it, or "".
func (r *run) registerWebhooks(ctx context.Context, store *miniofolder.Store) (obstacles map[string]string, err error) {
	stored, _ := store.ServerConfig(ctx) // FindSafeguards reports unreadable settings.
	obstacles = map[string]string{}
	for _, w := range minio.FindWebhooks(stored, r.cfg.Variables) {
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
