//go:build scenarios

package console_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol/pb"
)

var (
	scaleObjects = flag.Int("objects", 1_000_000, "objects in the bucket of BenchmarkBrowsePages")
	scaleBuckets = flag.Int("buckets", 10_000, "buckets in BenchmarkBrowsePages")
)

// BenchmarkBrowsePages measures whole requests, with a real cluster behind the console. Each page should take less than 200 ms.
func BenchmarkBrowsePages(b *testing.B) {
	const perFolder = 1000
	s, ctx := openSite(b, "docs", withHistory), b.Context()
	inParallel(b, perFolder, func(i int) error {
		_, err := s.Client.Put(ctx, "docs", fmt.Sprintf("0000/%04d.txt", i), strings.NewReader("content"))
		return err
	})
	for folder := 1; folder < *scaleObjects/perFolder; folder++ {
		job, err := s.Client.CopyPrefix(ctx, "docs", "0000/", "docs", fmt.Sprintf("%04d/", folder))
		must(b, err)
		_, err = s.Client.WaitPrefix(ctx, job, nil)
		must(b, err)
	}
	s.put("tagged", "content", client.WithTags(client.Tags{"k": "v"}))
	_, err := s.Client.CreateSnapshot(ctx, "docs", "monday")
	must(b, err)
	_, err = s.Client.DeletePrefix(ctx, "docs", "0001/")
	must(b, err)
	s.awaitJobs()
	inParallel(b, *scaleBuckets, func(i int) error {
		_, err := s.Client.CreateBucket(ctx, fmt.Sprintf("bucket-%05d", i), client.BucketChange{})
		return err
	})
	oneBucket := s.as("all:docs")
	withPolicy := func(owner, resource string) *site {
		policy := `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::` + resource + `"}]}`
		return &site{s.Console, s.SignIn(s.CreateKeyAs(&pb.KeyCreateRequest{Owner: owner, Policy: policy})), b, s.bucket}
	}
	for _, page := range []struct {
		name    string
		who     *site
		address string
	}{
		{"buckets", s, "/buckets"},
		{"buckets-later", s, "/buckets?after=bucket-00500"},
		{"buckets-of-one-key", oneBucket, "/buckets"},
		{"buckets-of-a-policy", withPolicy("", "docs*"), "/buckets"},
		{"buckets-of-a-wide-policy", withPolicy("", "*"), "/buckets"},
		{"buckets-of-another-owner", withPolicy("tenant", "*"), "/buckets"},
		{"folders", s, s.url("")},
		{"objects", s, s.url("", "prefix", "0002/", "after", "0002/0500")},
		{"versions", s, s.url("", "prefix", "0002/", "versions", "1")},
		{"tag", s, s.url("", "tag", "k=v")},
		{"name-that-is-nowhere", s, s.url("", "name", "*.jpg")},
		{"object", s, s.url("/object", "name", "0002/0500.txt")},
		{"trash", s, s.url("/trash")},
		{"snapshots", s, s.url("/snapshots")},
		{"folders-of-snapshot", s, s.url("", "at", "monday")},
		{"restore", s, s.url("/restore", "at", "monday")},
	} {
		b.Run(page.name, func(b *testing.B) {
			var slowest time.Duration
			for b.Loop() {
				began := time.Now()
				page.who.Get(page.address).Expect(200)
				slowest = max(slowest, time.Since(began))
			}
			b.ReportMetric(float64(slowest.Microseconds())/1000, "slowest-ms")
		})
	}
}
