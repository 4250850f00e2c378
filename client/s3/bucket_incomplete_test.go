package s3_test

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// readsOfAbsence returns the errors of the calls from which a program concludes that an object does not exist.
func readsOfAbsence(w *world, bucket, name string) map[string]error {
	ctx := w.t.Context()
	return map[string]error{
		"List":         firstError(w.c.List(ctx, bucket)),
		"ListVersions": firstError(w.c.ListVersions(ctx, bucket)),
		"Find":         firstError(w.c.Find(ctx, bucket, client.Query{Name: "*"})),
		"ReadDir":      errorOf(fs.ReadDir(w.c.FS(ctx, bucket), ".")),
		"Stat":         errorOf(w.c.Stat(ctx, bucket, name)),
		"Get":          errorOf(w.c.Get(ctx, bucket, name)),
	}
}

func TestMissingBucketIsNotEmpty(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t), t.Context()
	w.must(200, "PUT", "/created", "")
	w.check(w.c.Put(ctx, "implicit", "a", strings.NewReader("text")))
	for _, bucket := range []string{"created", "implicit", "mistyped", s3.StateBucket} {
		for call, err := range readsOfAbsence(w, bucket, "none") {
			isLookup := call == "Stat" || call == "Get"
			if errors.Is(err, client.ErrNoSuchBucket) != (bucket == "mistyped") || errors.Is(err, client.ErrNotFound) != isLookup {
				t.Errorf("%s in %s: %v", call, bucket, err)
			}
		}
	}
	if err := firstError(w.c.List(ctx, "mistyped", client.AcceptIncomplete())); err != nil {
		t.Errorf("the target of a copy: %v", err)
	}
}

// TestUnfinishedForkIsNotShort: the job waits at the large object, because the name asks for more copies and none are made.
func TestUnfinishedForkIsNotShort(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1))
	w, ctx := &world{t: t, cluster: cluster, c: cluster.Client(), key: s3.OneKey{ID: "main", Secret: "mainsecret"}}, t.Context()
	w.server = w.serve(s3.Config{})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const redundancyWork = 1 << 1
	must(w.c.Ask(ctx, protocol.PathWorkSet, &pb.WorkSetRequest{Pause: redundancyWork}, &pb.WorkSetAnswer{}))
	must(errorOf(w.c.CreateBucket(ctx, "docs", client.BucketChange{Redundancy: new(1)})))
	w.must(200, "PUT", "/docs/large", strings.Repeat("content ", 10_000))
	w.must(200, "PUT", "/docs/small", "text")
	begin := func(name string) client.Version {
		must(errorOf(w.c.SetBucket(ctx, name, client.BucketChange{Redundancy: new(3)})))
		job, err := w.c.ForkBucket(ctx, "docs", name, client.Fork{})
		must(err)
		wait.Until(t, "the small object", func() bool { return w.do("GET", "/"+name+"/small", "").status == 200 })
		return job
	}
	running := begin("running")
	must(w.c.CancelPrefix(ctx, begin("canceled")))

	for _, bucket := range []string{"running", "canceled"} {
		for _, path := range []string{"", "?list-type=2", "?versions", "/large"} {
			w.has(w.must(503, "GET", "/"+bucket+path, ""), "fork")
		}
		w.must(503, "HEAD", "/"+bucket+"/large", "")
		for call, err := range readsOfAbsence(w, bucket, "large") {
			if !errors.Is(err, client.ErrIncomplete) || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s in %s: %v", call, bucket, err)
			}
		}
		for _, err := range []error{errorOf(w.c.CopyPrefix(ctx, bucket, "", "copy", "")), errorOf(w.c.CreateSnapshot(ctx, bucket, "now"))} {
			if !errors.Is(err, client.ErrIncomplete) {
				t.Errorf("a copy of %s: %v", bucket, err)
			}
		}
		must(firstError(w.c.List(ctx, bucket, client.AcceptIncomplete())))
	}

	must(w.c.Ask(ctx, protocol.PathWorkSet, &pb.WorkSetRequest{Resume: redundancyWork}, &pb.WorkSetAnswer{}))
	must(errorOf(w.c.WaitFork(ctx, running, nil)))
	w.has(w.must(200, "GET", "/running?list-type=2", ""), "<KeyCount>2<")
	w.must(404, "GET", "/running/none", "")
}
