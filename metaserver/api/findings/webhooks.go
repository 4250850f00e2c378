package findings

import (
	"cmp"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
)

const (
	// webhookLate is how long an event may wait for a webhook before that is a finding.
	webhookLate = 5 * time.Minute
	// gapShown is how long a gap of lost events is reported.
	gapShown = 24 * time.Hour
)

// judgeWebhooks warns only of lost events. A receiver that is down loses nothing yet, and the cluster itself is healthy.
func (j *judge) judgeWebhooks() {
	var late, lost, reads []string
	for _, w := range j.Webhooks {
		for _, d := range w.GetDeliveries() {
			name, lag := fmt.Sprintf("%s of bucket %s", w.GetWebhook().GetName(), d.GetBucket()), d.GetLag()
			if lag.GetExpired() || d.GetGaps() > 0 && j.Now.Sub(time.UnixMilli(d.GetGapUnixMs())) < gapShown {
				lost = append(lost, name)
			}
			if d.GetAsksForReads() {
				reads = append(reads, name)
			}
			if age := j.Now.Sub(time.UnixMilli(lag.GetSinceUnixMs())); lag.GetEvents() > 0 && age >= webhookLate {
				late = append(late, fmt.Sprintf("%s (for %s: %s)", name, age.Round(time.Minute), cmp.Or(d.GetFailure(), "no request has failed")))
			}
		}
	}
	if len(lost) > 0 {
		next := steps{
			advice.Read("let the receiver list the bucket again"),
			advice.Show("once the receiver works again, see which events it has missed", "audit", "--kind", "webhook-gap"),
		}
		j.add(advice.WebhookGap, "", next,
			"the change feed has deleted events before these webhooks had them: %s", nameSome(lost, maxNamed))
	}
	if len(reads) > 0 {
		next := steps{advice.Read("if the receiver needs no reads, take s3:ObjectAccessed out of the rule; with mc, write `--event put,delete`")}
		j.add(advice.WebhookReads, "", next,
			"reads are not reported, although the rules of these webhooks ask for them: %s", nameSome(reads, maxNamed))
	}
	if len(late) > 0 {
		next := steps{
			advice.Show("see the backlog", "webhook", "list"),
			advice.Read("repair the receiver before the feed's events expire; `ashlar webhook skip` discards them"),
		}
		j.add(advice.WebhookBehind, "", next,
			"events wait for webhooks: %s", nameSome(late, maxNamed))
	}
}
