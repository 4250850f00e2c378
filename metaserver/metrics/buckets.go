package metrics

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxMeasuredBuckets bounds the metric cardinality: this many of the largest buckets, and this many of those nearest to
// their quota, get their own series. The rest are summed under otherBuckets, which is not a valid bucket name.
const (
	maxMeasuredBuckets = 100
	otherBuckets       = "(other)"
)

var (
	bucketBytesDesc   = prometheus.NewDesc("ashlar_meta_bucket_bytes", "Logical bytes of a bucket, by kind.", []string{"bucket", "kind"}, nil)
	bucketObjectsDesc = prometheus.NewDesc("ashlar_meta_bucket_objects", "Objects of a bucket, by kind.", []string{"bucket", "kind"}, nil)
	quotaDesc         = prometheus.NewDesc("ashlar_meta_bucket_quota", "Quota of a bucket, in bytes or objects.", []string{"bucket", "unit"}, nil)
	quotaUsedDesc     = prometheus.NewDesc("ashlar_meta_bucket_quota_used_ratio",
		"Share of its quota that a bucket uses; the larger one if it has two.", []string{"bucket"}, nil)
)

// measuredKinds are the values of the label kind.
var measuredKinds = map[string]func(*pb.BucketUsage) *pb.Amount{
	"current": (*pb.BucketUsage).GetCurrent, "noncurrent": (*pb.BucketUsage).GetNoncurrent, "delete_markers": (*pb.BucketUsage).GetDeleteMarkers,
	"trash": (*pb.BucketUsage).GetTrash, "uploads": (*pb.BucketUsage).GetUploads, "puts": (*pb.BucketUsage).GetPuts,
	"snapshots": (*pb.BucketUsage).GetSnapshots,
}

// collectBuckets sends nothing while usage is incomplete, because a graph would show false growth.
func collectBuckets(out chan<- prometheus.Metric, v state.Reader) {
	var all []*pb.BucketUsage
	cluster, err := state.ClusterRow(v)
	if err == nil && cluster.GetUsageCounted() && state.ScanUsage(v, func(u *pb.BucketUsage) { all = append(all, u) }) == nil {
		sendBuckets(out, all)
	}
}

func sendBuckets(out chan<- prometheus.Metric, all []*pb.BucketUsage) {
	send := func(desc *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	}
	sendSum := func(name string, buckets ...*pb.BucketUsage) {
		for kind, of := range measuredKinds {
			var bytes, objects uint64
			for _, u := range buckets {
				bytes, objects = bytes+of(u).GetBytes(), objects+of(u).GetObjects()
			}
			send(bucketBytesDesc, float64(bytes), name, kind)
			send(bucketObjectsDesc, float64(objects), name, kind)
		}
	}
	own, others := splitMeasured(all)
	for _, u := range own {
		sendSum(u.Bucket, u)
		for unit, quota := range map[string]uint64{"bytes": u.Quota.GetBytes(), "objects": u.Quota.GetObjects()} {
			if quota > 0 {
				send(quotaDesc, float64(quota), u.Bucket, unit)
			}
		}
		if u.Quota != nil {
			send(quotaUsedDesc, state.QuotaShare(u), u.Bucket)
		}
	}
	sendSum(otherBuckets, others...)
}

// splitMeasured reorders all, and returns the buckets that get series of their own, and the others.
func splitMeasured(all []*pb.BucketUsage) (own, others []*pb.BucketUsage) {
	slices.SortStableFunc(all, func(x, y *pb.BucketUsage) int { return cmp.Compare(y.Total.GetBytes(), x.Total.GetBytes()) })
	n := min(len(all), maxMeasuredBuckets)
	slices.SortStableFunc(all[n:], func(x, y *pb.BucketUsage) int { return cmp.Compare(state.QuotaShare(y), state.QuotaShare(x)) })
	for n < min(len(all), 2*maxMeasuredBuckets) && state.QuotaShare(all[n]) > 0 {
		n++
	}
	return all[:n], all[n:]
}
