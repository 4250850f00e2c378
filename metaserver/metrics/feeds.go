package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/state"
)

var (
	feedBytesDesc    = prometheus.NewDesc("ashlar_meta_feed_bytes", "Metadata that the events of all change feeds take.", nil, nil)
	readerEventsDesc = prometheus.NewDesc("ashlar_meta_feed_reader_lag_events",
		"Events that a registered reader of a change feed lacks.", []string{"bucket", "reader"}, nil)
	readerBytesDesc = prometheus.NewDesc("ashlar_meta_feed_reader_lag_bytes",
		"Size of the objects that those events have stored.", []string{"bucket", "reader"}, nil)
)

// collectFeeds sends the metrics of change feed consumers, for the first maxMeasuredBuckets buckets that have any.
func collectFeeds(out chan<- prometheus.Metric, v state.Reader) {
	cluster, err := state.ClusterRow(v)
	if err != nil {
		return
	}
	out <- prometheus.MustNewConstMetric(feedBytesDesc, prometheus.GaugeValue, float64(cluster.GetFeedBytes()))
	feeds, _ := state.DescribeHeldFeeds(v)
	for _, feed := range feeds[:min(len(feeds), maxMeasuredBuckets)] {
		for _, r := range feed.GetReaders() {
			out <- prometheus.MustNewConstMetric(readerEventsDesc, prometheus.GaugeValue, float64(r.GetLag().GetEvents()), feed.GetBucket(), r.GetName())
			out <- prometheus.MustNewConstMetric(readerBytesDesc, prometheus.GaugeValue, float64(r.GetLag().GetBytes()), feed.GetBucket(), r.GetName())
		}
	}
}
