package s3_test

import (
	"strings"
	"testing"
)

// testIfRange: a client resumes a download if the object is the same, and gets all of it otherwise.
func testIfRange(t *testing.T, w *world) {
	w.must(200, "PUT", "/resume", "")
	const all = "0123456789"
	w.must(200, "PUT", "/resume/name", all)
	h := w.must(200, "HEAD", "/resume/name", "").header
	for _, c := range []struct {
		condition, bytes string
		status           int
		body             string
	}{
		{h.Get("ETag"), "7-", 206, "789"},
		{h.Get("ETag"), "-2", 206, "89"},
		{`"other"`, "7-", 200, all},
		{`"other"`, "70-", 200, all},
		{"W/" + h.Get("ETag"), "7-", 200, all},
		{h.Get("Last-Modified"), "7-", 200, all},
	} {
		header := []string{"If-Range", c.condition, "Range", "bytes=" + c.bytes}
		w.must(c.status, "HEAD", "/resume/name", "", header...)
		if got := w.must(c.status, "GET", "/resume/name", "", header...); got.body != c.body {
			t.Errorf("%+v: %q", c, got.body)
		}
	}
}

// testVersionIDs: every request about an object knows the version null, and no other.
func testVersionIDs(t *testing.T, w *world) {
	w.must(200, "PUT", "/version-ids", "")
	w.must(200, "PUT", "/version-ids/name", "x")
	for _, c := range [][]string{
		{"GET", "tagging&", ""},
		{"PUT", "tagging&", laterTags},
		{"DELETE", "tagging&", ""},
		{"GET", "acl&", ""},
		{"PUT", "acl&", "", "X-Amz-Acl", "private"},
		{"GET", "", ""},
		{"DELETE", "", ""},
	} {
		for version, code := range map[string]string{"null": "", "bogus": "NoSuchVersion"} {
			if got := w.do(c[0], "/version-ids/name?"+c[1]+"versionId="+version, c[2], c[3:]...); got.code() != code {
				t.Errorf("%s ?%sversionId=%s: %d %s", c[0], c[1], version, got.status, got.body)
			}
		}
	}
	w.must(501, "PUT", "/version-ids/name?versionId=null", "x")
}

// testCORSOfErrors: a page may read why its request was refused.
func testCORSOfErrors(t *testing.T, w *world) {
	w.must(200, "PUT", "/cors-errors", "")
	w.must(200, "PUT", "/cors-errors?cors", "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://a.test</AllowedOrigin></CORSRule></CORSConfiguration>")
	wrong := *w
	wrong.key.Secret = strings.ToUpper(w.key.Secret)
	for origin, want := range map[string]string{"https://a.test": "https://a.test", "https://b.test": ""} {
		for _, got := range []reply{wrong.must(403, "GET", "/cors-errors/name", "", "Origin", origin), w.must(501, "GET", "/cors-errors/name?torrent", "", "Origin", origin)} {
			if got.header.Get("Access-Control-Allow-Origin") != want {
				t.Errorf("%s for %s: %v", got.code(), origin, got.header)
			}
		}
	}
}
