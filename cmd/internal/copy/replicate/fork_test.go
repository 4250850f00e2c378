package replicate

import (
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// testFork: a complete fork is copied like any bucket. An incomplete one is not, because its copy would not say so.
func testFork(s *sites) {
	ctx, source := s.Context(), s.bucket
	s.put(s.source, "a", "content")
	s.check(s.source.CreateBucket(ctx, "fork-small", client.BucketChange{QuotaBytes: new(int64(1))}))
	s.check(s.source.DeleteBucket(ctx, "fork-small"))
	past, err := s.source.CreateSnapshot(ctx, source, "past")
	s.must(err)
	if _, err := s.source.ForkBucket(ctx, source, "fork-small", client.Fork{At: past.At}); protocol.KindOf(err) != protocol.QuotaExceeded {
		s.Errorf("a fork that cannot fit: %v", err)
	}
	for name, fits := range map[string]bool{"fork-whole": true, "fork-small": false} {
		var begun pb.CopyPrefixAnswer // ForkBucket would not start a fork that cannot fit.
		s.must(s.source.Ask(ctx, protocol.PathBucketFork, &pb.BucketForkRequest{Bucket: source, ToBucket: name, At: pbversion.To(past.At)}, &begun))
		_, err = s.source.WaitFork(ctx, pbversion.From(begun.Job), nil)
		s.check(s.source.SetBucket(ctx, name, client.BucketChange{FeedKeep: new(time.Hour)}))
		s.bucket = name
		if r := s.try(Config{}); (err == nil) != fits || r.IsComplete() != fits || strings.Contains(r.Error, "incomplete fork") == fits {
			s.Errorf("%s: %v, %+v", name, err, r)
		}
	}
}
