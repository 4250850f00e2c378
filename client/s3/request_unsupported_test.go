package s3_test

import (
	"strings"
	"testing"
	"time"
)

// TestIgnored: what S3 ignores does not stop a request, and changes nothing.
func TestIgnored(t *testing.T) {
	w := newWorld(t).openBucket("ignored")
	w.must(200, "PUT", "/ignored/name?x-customer=7&x-id=PutObject", "content", "X-Amz-Acl", "public-read", "X-Amz-Something-New", "x",
		"X-Amz-Checksum-Algorithm", "CRC32", "X-Amz-Server-Side-Encryption", "", "X-Amz-Metadata-Directive", "COPY")
	for _, query := range []string{"v=3", "1699999999", "a=1;b=2", "location=home&session=1&id=2", "response-x-frame-options=x"} {
		if got := w.anonymous("GET", "/ignored/name?"+query, ""); got.body != "content" || got.header.Get("X-Frame-Options") != "" {
			t.Errorf("?%s: %d %v %s", query, got.status, got.header, got.body)
		}
	}
	if got := w.must(200, "GET", "/ignored/name?response-set-cookie=a", "", "X-Amz-Tagging", "a=b"); got.header.Get("Set-Cookie") != "" {
		t.Errorf("a query has set any header: %v", got.header)
	}
	if got := w.must(200, "GET", "/ignored?list-type=2&metadata=true", ""); !strings.Contains(got.body, "<Key>name</Key>") {
		t.Errorf("the listing of mc mirror --preserve: %s", got.body)
	}
	w.must(200, "POST", "/ignored/parts?uploads", "", "X-Amz-Copy-Source", "ignored/name", "X-Amz-Copy-Source-If-Match", "x")
	for _, setting := range []string{"policy", "lifecycle", "website", "encryption", "replication"} {
		w.must(204, "DELETE", "/ignored?"+setting, "")
		w.must(404, "DELETE", "/ignored-none?"+setting, "")
	}

	// A CDN adds headers after the client has signed, and writes a semicolon as it is.
	r := w.request("GET", "/ignored/name?response-content-disposition=attachment%3Bfilename%3Da", "")
	sign(r, w.key, time.Now(), "")
	r.URL.RawQuery = strings.ReplaceAll(r.URL.RawQuery, "%3B", ";")
	for _, name := range []string{"X-Amz-Cf-Id", "X-Amzn-Trace-Id", "Cdn-Loop", "Via", "X-Forwarded-For"} {
		r.Header.Set(name, "x")
	}
	if got := w.send(r); got.body != "content" || got.header.Get("Content-Disposition") != "attachment;filename=a" {
		t.Errorf("through a CDN: %d %v %s", got.status, got.header, got.body)
	}

	if got := w.must(501, "DELETE", "/ignored/name", "", "X-Amz-Server-Side-Encryption-Customer-Key", "hush"); strings.Contains(got.body, "hush") {
		t.Errorf("the refusal repeats an encryption key: %s", got.body)
	}
}
