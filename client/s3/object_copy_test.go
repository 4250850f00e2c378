package s3_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
)

func testCopies(t *testing.T, w *world) {
	w.must(200, "PUT", "/copies", "")
	w.must(200, "PUT", "/copies-2", "")
	content := text(2<<20 + 5)
	put := w.must(200, "PUT", "/copies/a b+%21", content, "Content-Type", "text/plain", "X-Amz-Meta-Color", "red", "Cache-Control", "no-store")
	etag := put.header.Get("ETag")
	for _, source := range []string{"/copies/a+b%2B%2521", "copies/a%20b%2B%2521", "copies/a b%2B%2521?versionId=null"} {
		got := w.must(200, "PUT", "/copies-2/b", "", "X-Amz-Copy-Source", source)
		if !strings.Contains(got.body, "CopyObjectResult") || !strings.Contains(got.body, strings.Trim(etag, `"`)) || !strings.Contains(got.body, "LastModified") {
			t.Errorf("%s: %s", source, got.body)
		}
		got = w.must(200, "GET", "/copies-2/b", "")
		if got.body != content || got.header.Get("ETag") != etag || got.header.Get("Content-Type") != "text/plain" || got.header.Get("X-Amz-Meta-Color") != "red" || got.header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s: %d bytes, %v", source, len(got.body), got.header)
		}
		w.must(204, "DELETE", "/copies-2/b", "")
	}
	// aws sends EXCLUDE with each copy of a small object.
	for _, directive := range []string{"COPY", "EXCLUDE"} {
		w.must(200, "PUT", "/copies-2/b", "", "X-Amz-Copy-Source", "copies/a b%2B%2521", "X-Amz-Object-Annotation-Directive", directive)
	}
	// An object can get other metadata in its place.
	const itself = "/copies/a%20b%2B%2521"
	w.must(200, "PUT", "/copies/a b+%21", "", "X-Amz-Copy-Source", itself, "X-Amz-Metadata-Directive", "REPLACE", "X-Amz-Meta-Size", "large", "Content-Type", "text/html")
	got := w.must(200, "GET", "/copies/a b+%21", "")
	if got.body != content || got.header.Get("ETag") != etag || got.header.Get("Content-Type") != "text/html" || got.header.Get("X-Amz-Meta-Color") != "" || got.header.Get("X-Amz-Meta-Size") != "large" {
		t.Errorf("with other metadata: %d bytes, %v", len(got.body), got.header)
	}
	for _, c := range []struct {
		code   string
		header []string
	}{
		{"InvalidRequest", []string{"X-Amz-Copy-Source", itself}},
		{"InvalidArgument", []string{"X-Amz-Copy-Source", itself, "X-Amz-Metadata-Directive", "x"}},
		{"InvalidArgument", []string{"X-Amz-Copy-Source", "copies"}},
		{"InvalidArgument", []string{"X-Amz-Copy-Source", "copies/%zz"}},
		{"NoSuchKey", []string{"X-Amz-Copy-Source", "copies/none"}},
		{"NoSuchBucket", []string{"X-Amz-Copy-Source", "copies-none/none"}},
		{"AccessDenied", []string{"X-Amz-Copy-Source", s3.StateBucket + "/bucket/copies"}},
		{"PreconditionFailed", []string{"X-Amz-Copy-Source", itself, "X-Amz-Copy-Source-If-Match", "x"}},
		{"PreconditionFailed", []string{"X-Amz-Copy-Source", itself, "X-Amz-Copy-Source-If-None-Match", etag}},
		{"PreconditionFailed", []string{"X-Amz-Copy-Source", "copies-2/c", "If-None-Match", "*"}},
		{"InvalidRequest", []string{"X-Amz-Copy-Source", "copies-2/c", "X-Amz-Copy-Source-Server-Side-Encryption-Customer-Algorithm", "AES256"}},
		{"NotImplemented", []string{"X-Amz-Copy-Source", "copies-2/c", "X-Amz-Copy-Source-Range", "bytes=0-1"}},
		{"NotImplemented", []string{"X-Amz-Copy-Source", "copies-2/c", "X-Amz-Object-Annotation-Directive", "REPLACE"}},
		{"InvalidRequest", []string{"X-Amz-Copy-Source", "copies-2/c", "X-Amz-Checksum-Algorithm", "SHA3"}},
	} {
		w.must(200, "PUT", "/copies-2/c", "x")
		if got := w.do("PUT", "/copies/a b+%21", "", c.header...); got.code() != c.code {
			t.Errorf("%v: %d %s", c.header, got.status, got.body)
		}
	}
	if got := w.must(200, "GET", "/copies/a b+%21", ""); got.body != content {
		t.Errorf("a refused copy has changed the object to %d bytes", len(got.body))
	}
}
