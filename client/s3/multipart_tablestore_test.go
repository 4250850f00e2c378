package s3_test

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
)

// testTableFollows takes an object whose table of parts has a block along every way, with a sweep after each step.
func testTableFollows(t *testing.T, w *world, u unevenParts) {
	const count = 130
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, before := t.Context(), w.sweepTables()
	must(w.c.CreateBucket(ctx, "follows", client.BucketChange{TrashKeep: new(time.Hour)}))
	must(w.c.CreateBucket(ctx, "plain", client.BucketChange{}))
	u.upload(w, "/follows/a/x", count, "X-Amz-Checksum-Algorithm", "SHA256")
	for e, err := range w.c.List(ctx, s3.StateBucket, client.WithPrefix("part-table/follows/")) {
		if err != nil || e.Blocks == 0 {
			t.Fatalf("the table has no block: %+v, %v", e, err)
		}
	}
	has := func(path string) {
		t.Helper()
		w.sweepTables()
		u.check(w, path, count, true)
	}
	wait := func(id client.Version, err error) {
		t.Helper()
		must(id, err)
		if job, err := w.c.WaitPrefix(ctx, id, nil); err != nil || job.Objects != 1 {
			t.Fatalf("%+v, %+v, %v", job, job.Copy, err)
		}
	}

	w.must(204, "DELETE", "/follows/a/x", "")
	w.sweepTables()
	must(w.c.Undelete(ctx, "follows", "a/x"))
	has("/follows/a/x")
	must(w.c.Move(ctx, client.Source{Bucket: "follows", Name: "a/x"}, "plain", "b/\tx"))
	w.sweepTables()
	must(w.c.Move(ctx, client.Source{Bucket: "plain", Name: "b/\tx"}, "plain", "b/x"))
	has("/plain/b/x")
	wait(w.c.MovePrefix(ctx, "plain", "b/", "plain", "c/"))
	has("/plain/c/x")

	// Only a snapshot has the object.
	w.publish("plain", "plain-shown")
	past, err := w.c.Past(ctx, "plain")
	must(past, err)
	w.must(204, "DELETE", "/plain/c/x", "")
	w.sweepTables()
	must(w.c.Copy(ctx, client.Source{Bucket: "plain-shown", Name: "c/x"}, "plain", "shown"))
	has("/plain/shown")
	wait(w.c.CopyPrefix(ctx, "plain-shown", "c/", "plain", "d/"))
	has("/plain/d/x")
	wait(w.c.RestorePrefix(ctx, "plain", "c/", past.Snapshots[0].At, client.Restore{}))
	has("/plain/c/x")

	// The trash outlasts its bucket.
	must(w.c.DeleteBucket(ctx, "follows"))
	w.sweepTables()
	must(w.c.Undelete(ctx, "follows", "a/x"))
	has("/follows/a/x")

	// A sweep that has seen the table before the object came back cannot delete it.
	w.must(204, "DELETE", "/follows/a/x", "")
	for seen, err := range w.c.List(ctx, s3.StateBucket, client.WithPrefix("part-table/follows/")) {
		must(seen, err)
		must(w.c.Undelete(ctx, "follows", "a/x"))
		if w.c.Delete(ctx, s3.StateBucket, seen.Name, client.IfVersion(seen.Version)) == nil {
			t.Error("a late delete has removed the table")
		}
	}

	// The trash of a former bucket is hidden from the sweep.
	must(w.c.Copy(ctx, client.Source{Bucket: "follows", Name: "a/x"}, "follows", "former"))
	w.must(204, "DELETE", "/follows/former", "")
	w.must(204, "DELETE", "/follows/a/x", "")
	must(w.c.DeleteBucket(ctx, "follows"))
	must(w.c.CreateBucket(ctx, "follows", client.BucketChange{}))
	w.sweepTables()
	must(w.c.Undelete(ctx, "follows", "former", client.Former()))
	has("/follows/former")
	must(w.c.EmptyTrash(ctx, "follows", client.Former()))

	must(w.c.DeleteBucket(ctx, "plain-shown"))
	must(w.c.DeleteSnapshot(ctx, "plain", "plain-shown"))
	for _, path := range []string{"/follows/former", "/plain/shown", "/plain/d/x", "/plain/c/x"} {
		w.must(204, "DELETE", path, "")
	}
	must(w.c.EmptyTrash(ctx, "follows"))
	if left := w.sweepTables(); left != before {
		t.Errorf("%d tables are left without an object", left-before)
	}
}
