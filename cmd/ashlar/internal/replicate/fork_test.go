package replicate

import (
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
)

// testFork: a complete fork is copied like any bucket. An incomplete one is not, because its copy would not say so.
func testFork(s *sites) {
	ctx, source := s.Context(), s.bucket
	s.put(s.source, "a", "content")
	s.check(s.source.CreateBucket(ctx, "fork-small", client.BucketChange{QuotaBytes: new(int64(1))}))
	s.check(s.source.DeleteBucket(ctx, "fork-small"))
	past, err := s.source.CreateSnapshot(ctx, source, "past")
	s.must(err)
	for name, fits := range map[string]bool{"fork-whole": true, "fork-small": false} {
		job, err := s.source.ForkBucket(ctx, source, name, client.Fork{At: past.At})
		s.must(err)
		_, err = s.source.WaitFork(ctx, job, nil)
		s.check(s.source.SetBucket(ctx, name, client.BucketChange{FeedKeep: new(time.Hour)}))
		s.bucket = name
		if r := s.try(Config{}); (err == nil) != fits || r.IsComplete() != fits || strings.Contains(r.Error, "incomplete fork") == fits {
			s.Errorf("%s: %v, %+v", name, err, r)
		}
	}
}
