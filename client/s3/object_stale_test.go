package s3_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
)

// testStaleETags: what the SDK makes of an object has its ETag and checksum only if it has its content.
func testStaleETags(t *testing.T, w *world) {
	w.must(200, "PUT", "/stale", "")
	etag := w.must(200, "PUT", "/stale/old", "hello", "X-Amz-Checksum-Crc32", "NhCmhg==", "Cache-Control", "no-cache").header.Get("ETag")
	ctx, whole := t.Context(), client.Source{Bucket: "stale", Name: "old"}
	old := client.WithUserMetadata(w.check(w.c.Stat(ctx, "stale", "old")).UserMetadata)
	w.check(w.c.Copy(ctx, whole, "stale", "copy"))
	w.check(w.c.Copy(ctx, whole, "stale", "edited", old))
	w.check(w.c.Copy(ctx, client.Source{Bucket: "stale", Name: "old", Length: 2}, "stale", "range"))
	w.check(w.c.Compose(ctx, "stale", "twice", []client.Source{whole, whole}, old))
	w.check(w.c.Put(ctx, "stale", "old", strings.NewReader("other"), old))
	for name, same := range map[string]bool{"copy": true, "edited": true, "range": false, "twice": false, "old": false} {
		got := w.must(200, "HEAD", "/stale/"+name, "", "X-Amz-Checksum-Mode", "ENABLED").header
		if (got.Get("ETag") == etag) != same || (got.Get("X-Amz-Checksum-Crc32") != "") != same || got.Get("Cache-Control") != "no-cache" {
			t.Errorf("%s: %v", name, got)
		}
	}
	w.must(412, "PUT", "/stale/old", "late", "If-Match", etag)

	id := w.beginUpload("/stale/parts")
	w.must(200, "POST", "/stale/parts?uploadId="+id, completion(w.putPart("/stale/parts", id, 1, "x")))
	old = client.WithUserMetadata(w.check(w.c.Stat(ctx, "stale", "parts")).UserMetadata)
	if got := w.check(w.c.Put(ctx, "stale", "parts", strings.NewReader("y"), old)).UserMetadata; len(got) > 0 {
		t.Errorf("new content has %v of a multipart upload", got)
	}
}

// testUnmarkedKeys: a program may use the names of the gateway's keys for its own notes.
func testUnmarkedKeys(t *testing.T, w *world) {
	ctx := t.Context()
	first, second := map[string]string{"s3:etag": "one", "s3:md5": "two"}, map[string]string{"s3:etag": "three"}
	w.check(w.c.Put(ctx, "notes", "put", strings.NewReader("x"), client.WithUserMetadata(first)))
	w.check(w.c.Copy(ctx, client.Source{Bucket: "notes", Name: "put"}, "notes", "edited", client.WithUserMetadata(second)))
	w.must(200, "PUT", "/notes/s3-copy", "", "X-Amz-Copy-Source", "notes/put", "X-Amz-Metadata-Directive", "REPLACE")
	for name, want := range map[string]map[string]string{"put": first, "edited": second, "s3-copy": first} {
		if got := w.check(w.c.Stat(ctx, "notes", name)).UserMetadata; !maps.Equal(got, want) {
			t.Errorf("%s has %v, not %v", name, got, want)
		}
	}
}
