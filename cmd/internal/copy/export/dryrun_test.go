package export

import (
	"context"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestADryRunGoesOnPastAnIncompleteFork(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t), t.Context()
	must(w.c.CreateBucket(ctx, "source", client.BucketChange{}))
	w.put("source/a", "content")
	must(w.c.CreateBucket(ctx, "fork", client.BucketChange{QuotaBytes: new(int64(1))}))
	must(w.c.DeleteBucket(ctx, "fork"))
	past := must(w.c.CreateSnapshot(ctx, "source", "past"))
	var begun pb.CopyPrefixAnswer // ForkBucket would not start a fork that cannot fit.
	check(w.c.Ask(ctx, protocol.PathBucketFork, &pb.BucketForkRequest{Bucket: "source", ToBucket: "fork", At: pbversion.To(past.At)}, &begun))
	if _, err := w.c.WaitFork(ctx, pbversion.From(begun.Job), nil); err == nil {
		t.Fatal("the fork is complete")
	}
	must(w.call(func(ctx context.Context, cfg Config) (Result, error) {
		p, err := DryRun(ctx, cfg, false)
		if !slices.ContainsFunc(p.Buckets, func(b Progress) bool { return b.Bucket == "source" }) {
			t.Errorf("the preview has %+v: %v", p.Buckets, err)
		}
		return Result{}, err
	}, &faulty{}))
	w.expectNotice("the real run would leave the bucket out")
}
