package gateway

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
)

// TestBucketLabels: clients cannot make more series than the limit, and buckets that do not exist get none.
func TestBucketLabels(t *testing.T) {
	m := NewMetrics()
	m.Count(s3.Served{Bucket: "missing", Operation: "GetObject", Code: "NoSuchBucket"})
	for i := range maxBucketLabels + 10 {
		m.Count(s3.Served{Bucket: fmt.Sprint("bucket-", i), Operation: "GetObject", Sent: 5})
	}
	m.Count(s3.Served{Bucket: "bucket-0", Operation: "GetObject", Code: "NoSuchKey"})
	m.Count(s3.Served{Operation: "ListBuckets"})
	families, err := m.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, family := range families {
		if family.GetName() != "ashlar_s3_bucket_requests_total" {
			continue
		}
		for _, series := range family.GetMetric() {
			for _, label := range series.GetLabel() {
				if label.GetName() == "bucket" {
					got[label.GetValue()] += series.GetCounter().GetValue()
				}
			}
		}
	}
	if len(got) != maxBucketLabels+1 || got["bucket-0"] != 2 || got[otherBuckets] != 11 {
		t.Errorf("%d series, %v for bucket-0, %v for other buckets", len(got), got["bucket-0"], got[otherBuckets])
	}
}
