package s3_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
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

func testRepeatedParameter(t *testing.T, w *world) {
	w.must(200, "PUT", "/repeats", "")
	upload := func(query string, header ...string) reply {
		r := w.request("PUT", "/repeats/a?"+query, "content", header...)
		signed, err := url.Parse(sigv4.Presign("PUT", *r.URL, w.key.ID, w.key.Secret, "here", time.Now(), time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		r.URL = signed
		return w.send(r)
	}
	w.responses(upload("x-amz-tagging=team%3Dred", "X-Amz-Tagging", "team=red"), 200, "")
	w.responses(upload("x-amz-tagging=team%3Dred", "X-Amz-Tagging", "team=blue"), 403, "AccessDenied")
	w.responses(upload("x-amz-acl=private", "X-Amz-Tagging", "team=blue"), 403, "AccessDenied")
	w.responses(upload("x-amz-checksum-crc32=AAAAAA%3D%3D", "X-Amz-Checksum-Crc32", "AAAAAA=="), 400, "BadDigest")
	w.has(w.must(200, "GET", "/repeats/a?tagging", ""), "red")
}
