//go:build scenarios

package metrics

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestMeasuredBucketsAreBounded(t *testing.T) {
	var all []*pb.BucketUsage
	for i := range uint64(1000) {
		u := &pb.BucketUsage{Bucket: fmt.Sprint(i), Total: &pb.Amount{Objects: 1, Bytes: i}}
		if i < 500 {
			u.Quota = &pb.Amount{Objects: 1 + i}
		}
		all = append(all, u)
	}
	own, others := splitMeasured(all)
	has := func(name string) bool {
		return slices.ContainsFunc(own, func(u *pb.BucketUsage) bool { return u.Bucket == name })
	}
	if len(own) != 2*maxMeasuredBuckets || len(own)+len(others) != len(all) || !has("999") || !has("0") || has("499") {
		t.Errorf("%d buckets have series, and %d have none", len(own), len(others))
	}
}
