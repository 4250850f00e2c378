package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
)

// maxMeasuredOwners bounds the metric cardinality: this many of the owners that are nearest to their quota have series.
const maxMeasuredOwners = 100

var (
	ownerUsageDesc = prometheus.NewDesc("ashlar_meta_owner_usage",
		"Usage of an owner that has a quota, in bytes, objects or buckets.", []string{"owner", "unit"}, nil)
	ownerQuotaDesc = prometheus.NewDesc("ashlar_meta_owner_quota",
		"Quota of an owner, in bytes, objects or buckets.", []string{"owner", "unit"}, nil)
	ownerQuotaUsedDesc = prometheus.NewDesc("ashlar_meta_owner_quota_used_ratio",
		"Share of its quota on bytes or objects that an owner uses, whichever is larger.", []string{"owner"}, nil)
)

func collectOwners(out chan<- prometheus.Metric, v state.Reader) {
	owners, err := state.OwnersWithQuota(v)
	if err != nil {
		return
	}
	for _, u := range owners[:min(len(owners), maxMeasuredOwners)] {
		send := func(unit string, used, quota uint64) {
			out <- prometheus.MustNewConstMetric(ownerUsageDesc, prometheus.GaugeValue, float64(used), u.Owner, unit)
			if quota > 0 {
				out <- prometheus.MustNewConstMetric(ownerQuotaDesc, prometheus.GaugeValue, float64(quota), u.Owner, unit)
			}
		}
		send("bytes", u.Bytes, u.Limit.QuotaBytes)
		send("objects", u.Objects, u.Limit.QuotaObjects)
		send("buckets", u.Buckets, u.Limit.QuotaBuckets)
		out <- prometheus.MustNewConstMetric(ownerQuotaUsedDesc, prometheus.GaugeValue, identities.QuotaShare(u), u.Owner)
	}
}
