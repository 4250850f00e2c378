package metrics

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func newReplicaDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"bucket"}, nil)
}

var (
	replicaCurrentDesc = newReplicaDesc("ashlar_meta_second_site_current_timestamp_seconds",
		"Date up to which a bucket has its source's changes; 0 until the first copy is finished.")
	replicaChangesDesc = newReplicaDesc("ashlar_meta_second_site_pending_changes", "Changes of the source that a bucket lacks.")
	replicaBytesDesc   = newReplicaDesc("ashlar_meta_second_site_pending_bytes", "Size of the objects that those changes store.")
	replicaLeftOutDesc = newReplicaDesc("ashlar_meta_second_site_left_out",
		"Changes that were left out because of conflicts or errors, and other things that the second site lacks.")
	replicaFailedDesc = newReplicaDesc("ashlar_meta_second_site_failed", "1 if the replication of a bucket needs an operator.")
)

// collectReplicas sends the maxMeasuredBuckets replicated buckets that are furthest behind. The values come from the
// log, not from the replicator, so the series continue after the replicator exits.
func collectReplicas(out chan<- prometheus.Metric, v state.Reader) {
	all, _ := state.Replicas(v)
	slices.SortStableFunc(all, func(x, y *pb.Replica) int {
		return cmp.Compare(x.GetReport().GetCurrentUnixMs(), y.GetReport().GetCurrentUnixMs())
	})
	for _, one := range all[:min(len(all), maxMeasuredBuckets)] {
		r := one.GetReport()
		for desc, value := range map[*prometheus.Desc]float64{
			replicaCurrentDesc: float64(r.GetCurrentUnixMs()) / 1000,
			replicaChangesDesc: float64(r.GetPendingChanges()),
			replicaBytesDesc:   float64(r.GetPendingBytes()),
			replicaLeftOutDesc: float64(r.GetConflicts() + r.GetFailures() + uint64(len(r.GetLacks()))),
			replicaFailedDesc:  float64(oneIf(r.GetPhase() == protocol.PhaseFailed)),
		} {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, one.GetBucket())
		}
	}
}
