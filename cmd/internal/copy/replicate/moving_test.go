package replicate

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/movemark"
)

func TestReplicationWaitsForMoveFromMinIO(t *testing.T) {
	tier.Need(t, tier.CI)
	start := func() *client.Client {
		return ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)).Client()
	}
	s := &sites{T: t, source: start(), target: start(), bucket: "moving"}
	s.reader = s.source
	ctx := t.Context()
	s.check(s.source.CreateBucket(ctx, s.bucket, client.BucketChange{FeedKeep: new(time.Hour)}))
	move, err := moving.Open(ctx, moving.Config{Client: s.source})
	s.must(err)
	s.must(move.Begin(ctx, s.bucket, 0))

	running := newBucket(newReplicator(s.config(Config{})), s.bucket)
	for done := false; err == nil; {
		if done, err = running.takeTurn(ctx); done {
			t.Fatal("the replica of a moving bucket has caught up")
		}
	}
	if !movemark.IsRefusal(err) || isLasting(err) {
		t.Fatalf("replication does not wait: %v", err)
	}

	s.check(s.source.Put(moving.Context(ctx), s.bucket, "late", strings.NewReader("content"), client.Importing(client.Import{Modified: time.Now()})))
	s.must(move.Finish(ctx, s.bucket))
	s.replicate(Config{})
	s.expect(s.target, "late", "content")
}
