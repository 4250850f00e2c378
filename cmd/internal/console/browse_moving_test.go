//go:build scenarios

package console_test

import (
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/moving"
)

func TestMovingBucketIsNotShownAsWhole(t *testing.T) {
	const tooLow = "these numbers are too low"
	s := openSite(t, "docs", client.BucketChange{})
	s.put("copied.txt", "content")
	move, err := moving.Open(t.Context(), moving.Config{Client: s.Client})
	must(t, err)
	must(t, move.Begin(t.Context(), s.bucket, 0))
	s.Get(s.url("")).Expect(409, "still moving in from MinIO").ExpectNo("copied.txt")
	s.Get("/buckets").Expect(200, tooLow)
	s.Get(s.url("/settings")).Expect(200, tooLow)
	must(t, move.Finish(t.Context(), s.bucket))
	s.Get(s.url("")).Expect(200, "copied.txt")
	s.Get("/buckets").Expect(200).ExpectNo(tooLow)
}
