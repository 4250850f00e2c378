package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/state"
)

var lastExportDesc = prometheus.NewDesc("ashlar_meta_last_export_timestamp_seconds",
	"Start of the last complete export to a target, in Unix seconds; 0 until the first is complete.", []string{"target"}, nil)

func collectExports(out chan<- prometheus.Metric, v state.Reader) {
	all, _ := api.LastExports(v)
	for _, e := range all {
		out <- prometheus.MustNewConstMetric(lastExportDesc, prometheus.GaugeValue, float64(e.GetStartedUnixMs())/1000, e.GetTarget())
	}
}
