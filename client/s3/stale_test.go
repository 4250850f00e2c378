package s3_test

import (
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
}
