package state_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

type seekCounter struct {
	state.Reader
	seeks, rows int
}

func (c *seekCounter) Get(key []byte) ([]byte, bool, error) {
	c.seeks++
	return c.Reader.Get(key)
}

func (c *seekCounter) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	c.seeks++
	return c.Reader.Scan(lower, upper, func(key, value []byte) bool {
		c.rows++
		return fn(key, value)
	})
}

func TestListBucketsReadsOnePageWithFewSeeks(t *testing.T) {
	const buckets, objects, page = 60, 40, 20
	b := newBucketTest(t)
	for i := range buckets {
		b.mustApply(createBucketCommand(fmt.Sprintf("bucket%02d", i), nil))
	}
	for i := range objects {
		b.store(&pb.CommitRequest{Bucket: "bucket05", Name: fmt.Sprint(i)})
	}
	counter := &seekCounter{Reader: b.table}
	ans, err := state.ListBuckets(counter, &pb.BucketListRequest{Limit: page}, []access.BucketRange{{IsPrefix: true}})
	if err != nil || len(ans.Buckets) != page || counter.seeks > 6 || counter.rows > page+5 {
		t.Errorf("%d buckets after %d seeks and %d rows: %v", len(ans.GetBuckets()), counter.seeks, counter.rows, err)
	}
}
