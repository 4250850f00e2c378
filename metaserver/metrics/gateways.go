package metrics

import (
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/ashlar/ashlar/internal/health/gatewaymetrics"
)

// maxGatewaySeries bounds the series of all gateways together, and so the leader's memory for a scrape. A gateway that would
// exceed it is left out.
const maxGatewaySeries = 100_000

// Others gathers the metrics that a metaserver serves for others.
type Others struct {
	// Process has those of the process that the metaserver runs in. It may be nil.
	Process prometheus.Gatherer
	// Gateways returns those of the separate gateways, as api.API.ScrapeGateways does.
	Gateways func() map[string][]byte
}

// Gather leaves out what is malformed, and never fails. Otherwise one gateway could end all alerts.
func (o Others) Gather() ([]*dto.MetricFamily, error) {
	var all []*dto.MetricFamily
	if o.Process != nil {
		all, _ = o.Process.Gather()
	}
	encoded, series := o.Gateways(), 0
	for _, id := range slices.Sorted(maps.Keys(encoded)) {
		families, _ := gatewaymetrics.Decode(encoded[id], id)
		if more := countSeries(families); series+more <= maxGatewaySeries {
			series += more
			all = append(all, families...)
		}
	}
	// Another release may describe a metric in other words, which the merge would refuse.
	help := map[string]*string{}
	for _, f := range all {
		help[f.GetName()] = f.Help
	}
	for _, f := range all {
		f.Help = help[f.GetName()]
	}
	merged, _ := prometheus.Gatherers{prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return all, nil })}.Gather()
	return merged, nil
}

func countSeries(families []*dto.MetricFamily) (n int) {
	for _, f := range families {
		n++ // Even an empty family takes memory.
		for _, m := range f.Metric {
			n += 1 + len(m.GetHistogram().GetBucket())
		}
	}
	return n
}
