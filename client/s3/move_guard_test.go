package s3_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/movemark"
)

func TestOthersWaitForTheMove(t *testing.T) {
	b := newMoveBed(t, func(b *moveBed) { // The metaserver has the bucket in its cache when the move begins.
		ctx, c := t.Context(), b.cluster.Client()
		b.succeed(errorOf(c.CreateBucket(ctx, "plain", client.BucketChange{})))
		b.succeed(firstError(c.List(ctx, "plain")))
	})
	ctx, c := t.Context(), b.cluster.Client()
	b.must(200, "PUT", "/own", "")
	b.must(200, "PUT", "/own/a", "a")
	b.must(200, "PUT", "/plain/new", "new")
	source := client.Source{Bucket: "plain", Name: "new"}
	set := func(change client.BucketChange) func() error {
		return func() error { return errorOf(c.SetBucket(ctx, "suspended", change)) }
	}
	requests := []func() error{
		func() error { return errorOf(c.Stat(ctx, "plain", "large")) },
		func() error { return firstError(c.List(ctx, "plain")) },
		func() error { return firstError(c.ListVersions(ctx, "versioned")) },
		func() error { return errorOf(c.Put(ctx, "plain", "a", strings.NewReader("a"))) },
		func() error { return errorOf(c.Copy(ctx, source, "own", "b")) },
		func() error { return errorOf(c.Compose(ctx, "own", "c", []client.Source{source, source})) },
		func() error { return errorOf(c.Copy(ctx, client.Source{Bucket: "own", Name: "a"}, "plain", "b")) },
		func() error { return c.SetAttributes(ctx, "plain", "new", client.AttributeChange{ReplaceTags: true}) },
		func() error { return c.Delete(ctx, "plain", "empty") },
		func() error { return errorOf(c.DeletePrefix(ctx, "plain", "dir")) },
		func() error { return errorOf(c.ForkBucket(ctx, "plain", "fork", client.Fork{})) },
		func() error { return errorOf(c.CreateSnapshot(ctx, "plain", "half")) },
		func() error {
			return errorOf(c.ImportMarker(ctx, "versioned", "b", client.Import{VersionID: versionOfFixture, Modified: time.Now()}))
		},
		set(client.BucketChange{QuotaObjects: new(int64(100))}),
		set(client.BucketChange{Versioning: client.VersioningEnabled}),
		set(client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true}),
	}
	for i, send := range requests {
		if err := send(); !movemark.IsRefusal(err) {
			t.Errorf("request %d during the move: %v", i, err)
		}
	}
	b.must(409, "DELETE", "/suspended", "")
	for _, name := range []string{"a", "deleted"} {
		for _, id := range strings.Split(b.must(200, "GET", "/suspended?versions&prefix="+name, "").body, "<VersionId>")[1:] {
			b.must(204, "DELETE", "/suspended/"+name+"?versionId="+between(">"+id, ">", "<"), "")
		}
	}
	other := *b.world
	other.server = b.serve(s3.Config{})
	for _, got := range []reply{
		other.do("GET", "/plain/large", ""), other.do("GET", "/plain", ""), other.do("PUT", "/plain/large", "new"), other.do("DELETE", "/plain/large", ""),
		b.do("DELETE", "/suspended", ""), b.do("PUT", "/plain?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
	} {
		if got.status != 503 || !strings.Contains(got.body, "still moving in from MinIO") {
			t.Errorf("an S3 client gets %+v", got)
		}
	}
	other.must(200, "GET", "/own/a", "")
	b.must(200, "PUT", "/versioned?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	b.succeed(set(client.BucketChange{TrashKeep: new(time.Hour)})())
	if row, err := c.Bucket(ctx, "versioned"); err != nil || row.Quota.Bytes != 0 {
		t.Errorf("the quota does not wait: %+v, %v", row.Quota, err)
	}

	// A policy must not stop the copy.
	b.must(204, "PUT", "/locked?policy", `{"Statement":[{"Effect":"Deny","Principal":"*","Action":["s3:Get*","s3:List*"],`+
		`"Resource":["arn:aws:s3:::locked","arn:aws:s3:::locked/*"]}]}`)
	b.copyAll()
	b.finish()
	for i, send := range requests {
		if err := send(); err != nil {
			t.Errorf("request %d after the move: %v", i, err)
		}
	}
	other.must(200, "GET", "/plain/large", "")
	if row, err := c.Bucket(ctx, "versioned"); err != nil || row.Quota.Bytes != 10<<30 {
		t.Errorf("MinIO's quota is not set: %+v, %v", row.Quota, err)
	}
	if err := errorOf(c.Stat(moving.Context(ctx), "locked", "held")); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("the policy does not apply after the move: %v", err)
	}
}

func TestHalfBucketIsNotTakenForWhole(t *testing.T) {
	b := newMoveBed(t, func(*moveBed) {})
	ctx, c := t.Context(), b.cluster.Client()
	b.succeed(errorOf(c.SetBucket(ctx, "plain", client.BucketChange{TrashKeep: new(time.Hour)})))
	b.must(200, "PUT", "/plain/new", "new")
	during, err := c.Usage(ctx, "plain")
	if err != nil || !during.Counting {
		t.Errorf("the usage of a moving bucket seems exact: %+v, %v", during, err)
	}
	b.copyAll()
	b.finish()
	after, err := c.Usage(ctx, "plain")
	if err != nil || after.Counting {
		t.Errorf("the usage after the move: %+v, %v", after, err)
	}
	for i, err := range []error{
		errorOf(c.RestorePrefix(ctx, "plain", "", during.Version, client.Restore{})),
		errorOf(c.ForkBucket(ctx, "plain", "fork", client.Fork{At: during.Version})),
		firstError(c.List(ctx, "plain", client.At(during.Version))),
	} {
		if !errors.Is(err, client.ErrBeyondHorizon) {
			t.Errorf("request %d for a moment of the move: %v", i, err)
		}
	}
	b.succeed(errorOf(c.Stat(ctx, "plain", "large", client.At(after.Version))))
}

func TestOnlyClientsSendEventsDuringMove(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newMoveBed(t, func(*moveBed) {})
	r := startEventReceiver(b.world, "receiver")
	r.bucket = "plain"
	r.register("/up", false)
	r.subscribe("<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>")
	lines := b.watch("/plain?events=s3:ObjectCreated:*")
	b.must(204, "DELETE", "/plain/headers", "")
	b.must(200, "PUT", "/plain/large", "new")
	b.copyAll()
	b.must(200, "PUT", "/plain/last", "new")
	var got []string
	for _, record := range r.await("last") {
		got = append(got, fmt.Sprint(record.S3.Object.Key, " ", record.EventName))
	}
	if want := []string{"headers ObjectRemoved:Delete", "large ObjectCreated:Put", "last ObjectCreated:Put"}; !slices.Equal(got, want) {
		t.Errorf("the webhook got %q", got)
	}
	for lines.Scan() && !strings.Contains(lines.Text(), `"last"`) {
		if strings.Contains(lines.Text(), "eventName") && !strings.Contains(lines.Text(), `"large"`) {
			t.Errorf("a watcher got %s", lines.Text())
		}
	}
}
