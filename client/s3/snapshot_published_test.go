package s3_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
)

// publish shows a new snapshot of a bucket as another bucket.
func (w *world) publish(bucket, as string) {
	w.t.Helper()
	_, err := w.c.CreateSnapshot(w.t.Context(), bucket, as)
	if err == nil {
		_, err = w.c.CreateBucket(w.t.Context(), as, client.BucketChange{Shows: client.SnapshotRef{Bucket: bucket, Snapshot: as}})
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

func testPublishedSnapshot(t *testing.T, w *world) {
	open, long := w.openBucket("pub-live"), strings.Repeat("0123456789", 30_000)
	etag := open.must(200, "PUT", "/pub-live/dir/long", long, "X-Amz-Acl", "public-read", "X-Amz-Tagging", "k=v").header.Get("ETag")
	w.must(200, "PUT", "/pub-live/short", "old")
	w.publish("pub-live", "pub-shown")
	w.must(204, "DELETE", "/pub-live/dir/long", "")
	w.must(200, "PUT", "/pub-live/short", "new")
	w.must(200, "PUT", "/pub-live/later", "new")

	if got := w.must(200, "GET", "/pub-shown/dir/long", ""); got.body != long || got.header.Get("ETag") != etag {
		t.Errorf("%d bytes, %v", len(got.body), got.header)
	}
	if got := w.must(206, "GET", "/pub-shown/short", "", "Range", "bytes=-2"); got.body != "ld" {
		t.Errorf("the end is %q", got.body)
	}
	w.must(404, "GET", "/pub-shown/later", "")
	for _, query := range []string{"list-type=2&", "", "versions=&"} {
		if got := w.must(200, "GET", "/pub-shown?"+query+"delimiter=/", "").body; !strings.Contains(got, "<Key>short<") || !strings.Contains(got, "<Prefix>dir/<") || strings.Contains(got, "later") {
			t.Errorf("%s: %s", query, got)
		}
	}
	if got := open.send(open.request("GET", "/pub-shown/dir/long", "")); got.status != 403 {
		t.Errorf("an ACL of the past gives status %d", got.status)
	}

	w.must(200, "PUT", "/pub-live/back", "", "X-Amz-Copy-Source", "pub-shown/dir/long")
	if w.must(200, "GET", "/pub-live/back", "").body != long || !strings.Contains(w.must(200, "GET", "/pub-live/back?tagging", "").body, "<Value>v<") {
		t.Error("a copy differs from its source")
	}
	for _, change := range [][3]string{
		{"PUT", "/short", "x"},
		{"DELETE", "/short"},
		{"DELETE", "/short?tagging"},
		{"POST", "/new?uploads"},
		{"PUT", "?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"},
	} {
		if got := w.must(403, change[0], "/pub-shown"+change[1], change[2]); !strings.Contains(got.body, "read-only") {
			t.Errorf("%v: %s", change, got.body)
		}
	}

	// The gateway must not go by what it remembers of the bucket.
	if _, err := w.c.DeleteBucket(t.Context(), "pub-shown"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.c.CreateBucket(t.Context(), "pub-shown", client.BucketChange{}); err != nil {
		t.Fatal(err)
	}
	w.must(200, "PUT", "/pub-shown/short", "x")
}

// TestProgramsWithSnapshots: other people's programs restore a folder from a published snapshot.
func TestProgramsWithSnapshots(t *testing.T) {
	if tier.Raced {
		t.Skip("TestGateway sends the same kinds of requests")
	}
	tier.Need(t, tier.Full)
	w := newWorld(t)
	w.must(200, "PUT", "/live", "")
	w.must(200, "PUT", "/live/dir/name", "old")
	w.publish("live", "shown")
	w.must(200, "PUT", "/live/dir/name", "new")
	for program, script := range map[string]string{
		"aws":    `aws s3 sync s3://shown back; if aws s3 rm s3://shown/dir/name; then false; fi`,
		"mc":     `mc mirror a/shown back; if mc rm a/shown/dir/name; then false; fi`,
		"rclone": `rclone copy a:shown back; rclone check a:shown back`,
	} {
		t.Run(program, func(t *testing.T) { w.in(t).runProgram(program, script+`; [ "$(cat back/dir/name)" = old ]`, nil) })
	}
}
