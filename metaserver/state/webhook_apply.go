package state

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxSealedToken is the maximum size of an encrypted webhook token, including the encryption overhead.
const maxSealedToken = protocol.MaxWebhookToken + 64

func keyWebhook(name string) []byte { return keyInTable(tableWebhooks, []byte(name)) }

// validatePutWebhook does not parse the URL or the certificates. The Raft proposer does that, because the parsers
// change between Go versions and all replicas must reach the same result.
func validatePutWebhook(q *record.Webhook) error {
	w := q.Target
	switch {
	case w.GetUrl() == "" || len(w.Url) > protocol.MaxWebhookURL:
		return protocol.Errorf(protocol.InvalidArgument, "the URL of a webhook must have 1 to %d bytes, not %d",
			protocol.MaxWebhookURL, len(w.GetUrl()))
	case len(w.Ca) > protocol.MaxWebhookCA || len(q.SealedToken) > maxSealedToken:
		return protocol.Errorf(protocol.TooLarge, "a webhook must have at most %d bytes of certificates, and a token of %d",
			protocol.MaxWebhookCA, protocol.MaxWebhookToken)
	case w.Batch > protocol.MaxWebhookBatch:
		return protocol.Errorf(protocol.InvalidArgument, "a request to a webhook must have at most %d events, not %d", protocol.MaxWebhookBatch, w.Batch)
	case len(w.Buckets) > protocol.MaxWebhookBuckets:
		return protocol.Errorf(protocol.TooLarge, "a webhook must name at most %d buckets, not %d; a * at the end of a name stands for any text",
			protocol.MaxWebhookBuckets, len(w.Buckets))
	}
	for _, pattern := range w.Buckets {
		example := pattern
		if start, isOpen := strings.CutSuffix(pattern, "*"); isOpen {
			example = start + strings.Repeat("a", max(1, protocol.MinBucketLength-len(start)))
		}
		if protocol.CheckBucket(example) != nil {
			return protocol.Errorf(protocol.InvalidArgument, "%s must be a bucket name, or a prefix of one followed by *", protocol.Quote(pattern))
		}
	}
	return protocol.CheckWebhookName(w.Name)
}

func allowsBucket(w *pb.Webhook, bucket string) bool {
	return len(w.GetBuckets()) == 0 || slices.ContainsFunc(w.Buckets, func(pattern string) bool {
		start, isOpen := strings.CutSuffix(pattern, "*")
		return pattern == bucket || isOpen && strings.HasPrefix(bucket, start)
	})
}

// allowsOwner reports whether w may get the events of a bucket of this owner. Its permission does not pass to another
// owner who takes the name of a deleted bucket.
func allowsOwner(w *record.Webhook, bucket, owner string) bool {
	return !slices.ContainsFunc(w.FormerBuckets, func(f *record.FormerBucket) bool { return f.Name == bucket && f.Owner != owner })
}

// bindWebhooks notes the owner of a bucket that is being deleted in the webhooks that name it.
func (a *applier) bindWebhooks(bucket string, row *record.Bucket) {
	if a.level() < 10 {
		return
	}
	all, err := Webhooks(a)
	a.noteError(err)
	for _, w := range all {
		isBound := slices.ContainsFunc(w.FormerBuckets, func(f *record.FormerBucket) bool { return f.Name == bucket })
		if !isBound && slices.Contains(w.Target.Buckets, bucket) {
			w.FormerBuckets = append(w.FormerBuckets, &record.FormerBucket{Name: bucket, Owner: BucketOwner(row)})
			a.store(keyWebhook(w.Target.Name), w)
		}
	}
}

// putWebhook registers or replaces a webhook. Its deliveries keep their cursors, so undelivered events go to the new
// address.
func (a *applier) putWebhook(q *record.Webhook) *record.Result {
	w := q.Target
	all, err := Webhooks(a)
	a.noteError(err)
	if len(all) >= protocol.MaxWebhooks && !slices.ContainsFunc(all, func(other *record.Webhook) bool { return other.Target.Name == w.Name }) {
		return a.refuse(protocol.TooLarge, "a cluster may have at most %d webhooks; `ashlar webhook rm` removes one", protocol.MaxWebhooks)
	}
	for _, d := range a.allDeliveries() {
		if d.Webhook == w.Name && !allowsBucket(w, d.Bucket) {
			return a.refuseUsedWebhook(d)
		}
	}
	a.cluster.WebhooksChanged = VersionToPB(a.takeVersion())
	target := &pb.Webhook{Name: w.Name, Url: w.Url, Buckets: w.Buckets, Ca: w.Ca, Batch: w.Batch, MinioFormat: w.MinioFormat}
	old := &record.Webhook{}
	a.load(keyWebhook(w.Name), old)
	former := slices.DeleteFunc(old.FormerBuckets, func(f *record.FormerBucket) bool { return !slices.Contains(w.Buckets, f.Name) })
	a.store(keyWebhook(w.Name), &record.Webhook{Target: target, SealedToken: q.SealedToken, Version: a.cluster.WebhooksChanged, FormerBuckets: former})
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_WEBHOOK_SET, Changed: []string{"webhook " + w.Name}, Address: originOf(w.Url)})
	return a.success()
}

// originOf returns a URL without its path and query, which some services use as a secret.
func originOf(url string) string {
	scheme, rest, _ := strings.Cut(url, "://")
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		rest = rest[:end]
	}
	return cutText(scheme+"://"+rest, protocol.MaxWebhookURL)
}

// removeWebhook is idempotent: it succeeds if the webhook does not exist.
func (a *applier) removeWebhook(q *pb.WebhookRemoveRequest) *record.Result {
	if protocol.CheckWebhookName(q.Name) != nil || !a.load(keyWebhook(q.Name), &record.Webhook{}) {
		return a.success()
	}
	for _, d := range a.allDeliveries() {
		if d.Webhook == q.Name {
			return a.refuseUsedWebhook(d)
		}
	}
	a.cluster.WebhooksChanged = VersionToPB(a.takeVersion())
	a.delete(keyWebhook(q.Name))
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_WEBHOOK_REMOVED, Changed: []string{"webhook " + q.Name}})
	return a.success()
}

func (a *applier) refuseUsedWebhook(d Delivery) *record.Result {
	return a.refuse(protocol.PreconditionFailed, "bucket %s sends its events to the webhook %s; run `ashlar webhook unsubscribe %[2]s %[1]s` first",
		d.Bucket, d.Webhook)
}
