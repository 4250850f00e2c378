package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/state"
)

var (
	webhookEventsDesc = prometheus.NewDesc("ashlar_meta_webhook_lag_events",
		"Events that wait for a webhook, also those that no rule selects.", []string{"webhook"}, nil)
	webhookAgeDesc  = prometheus.NewDesc("ashlar_meta_webhook_lag_seconds", "Age of the oldest of these events.", []string{"webhook"}, nil)
	webhookGapsDesc = prometheus.NewDesc("ashlar_meta_webhook_gaps_total",
		"How often a feed has deleted events before a webhook had them.", []string{"webhook"}, nil)
)

// collectWebhooks sends each webhook's delivery metrics, summed over its buckets.
func collectWebhooks(out chan<- prometheus.Metric, v state.Reader) {
	list, _ := state.ListWebhooks(v, nil)
	for _, w := range list.GetWebhooks() {
		var events, gaps uint64
		var age time.Duration
		for _, d := range w.GetDeliveries() {
			if d.GetLag().GetExpired() { // The log records this gap when it ends.
				gaps++
			}
			if events, gaps = events+d.GetLag().GetEvents(), gaps+d.GetGaps(); d.GetLag().GetEvents() > 0 {
				age = max(age, time.Since(time.UnixMilli(d.GetLag().GetSinceUnixMs())))
			}
		}
		name := w.GetWebhook().GetName()
		out <- prometheus.MustNewConstMetric(webhookEventsDesc, prometheus.GaugeValue, float64(events), name)
		out <- prometheus.MustNewConstMetric(webhookAgeDesc, prometheus.GaugeValue, age.Seconds(), name)
		out <- prometheus.MustNewConstMetric(webhookGapsDesc, prometheus.CounterValue, float64(gaps), name)
	}
}
