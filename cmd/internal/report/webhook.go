package report

import (
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Webhook is an item of `ashlar webhook list`.
type Webhook struct {
	Name string `json:"name"`
	ARN  string `json:"arn"`
	URL  string `json:"url"`
	// Buckets lists the buckets that may subscribe; empty means all.
	Buckets  []string `json:"buckets,omitempty"`
	HasToken bool     `json:"has_token"`
	HasCA    bool     `json:"has_ca"`
	Batch    uint32   `json:"batch"`
	// Format is s3 or minio.
	Format     string     `json:"format"`
	Deliveries []Delivery `json:"deliveries"`
}

// Delivery is a webhook's delivery progress for one bucket.
type Delivery struct {
	Bucket string `json:"bucket"`
	Cursor string `json:"cursor"`
	// BehindEvents is the backlog of change feed events, including those that match no notification rule.
	BehindEvents uint64    `json:"behind_events"`
	BehindSince  time.Time `json:"behind_since,omitzero"`
	// Gaps counts the times that the change feed discarded events before they were delivered.
	Gaps    uint64 `json:"gaps"`
	Failure string `json:"failure,omitempty"`
	// AsksForReads says that a rule also subscribes to read events, which are not reported.
	AsksForReads bool `json:"asks_for_reads,omitempty"`
}

// WebhookOf converts a webhook from the wire format.
func WebhookOf(info *pb.WebhookInfo) Webhook {
	w := info.GetWebhook()
	out := Webhook{
		Name: w.GetName(), ARN: protocol.WebhookARN(w.GetName()), URL: w.GetUrl(), Buckets: w.GetBuckets(),
		HasToken: info.GetHasToken(), HasCA: len(w.GetCa()) > 0, Batch: max(1, w.GetBatch()), Format: "s3", Deliveries: []Delivery{},
	}
	if w.GetMinioFormat() {
		out.Format = "minio"
	}
	for _, d := range info.GetDeliveries() {
		cursor := pbversion.From(d.GetCursor())
		one := Delivery{
			Bucket: d.GetBucket(), Cursor: cursor.String(), BehindEvents: d.GetLag().GetEvents(),
			Gaps: d.GetGaps(), Failure: d.GetFailure(), AsksForReads: d.GetAsksForReads(),
		}
		if one.BehindEvents > 0 {
			one.BehindSince = time.UnixMilli(d.GetLag().GetSinceUnixMs()).UTC()
		}
		if d.GetLag().GetExpired() { // The log records this gap when it ends.
			one.Gaps++
		}
		out.Deliveries = append(out.Deliveries, one)
	}
	return out
}
