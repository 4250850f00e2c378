package s3_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"
)

// rawHead returns the status line and the headers of a response, as they were on the wire.
func (w *world) rawHead(method, path, body string, header ...string) string {
	w.t.Helper()
	r := w.request(method, path, body, header...)
	r.Close = true
	sign(r, w.key, time.Now(), hashHex(body))
	conn, err := net.Dial("tcp", w.server.Listener.Addr().String())
	if err != nil {
		w.t.Fatal(err)
	}
	defer conn.Close()
	if err := r.Write(conn); err != nil {
		w.t.Fatal(err)
	}
	raw, err := io.ReadAll(conn)
	if err != nil {
		w.t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(raw), "\r\n\r\n")
	return head
}

var canonicalName = regexp.MustCompile(`\n(Etag|X-Amz)`)

func testSpelling(t *testing.T, w *world) {
	w.must(200, "PUT", "/spelling", "")
	w.must(200, "PUT", "/spelling?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	w.must(200, "PUT", "/spelling/large", text(1<<20))
	check := func(head string, names ...string) {
		t.Helper()
		for _, name := range append(names, "x-amz-request-id") {
			if strings.Count(head, "\r\n"+name+": ") != 1 || canonicalName.MatchString(head) {
				t.Errorf("want %s once, and all names in S3's spelling:\n%s", name, head)
			}
		}
	}
	check(w.rawHead("PUT", "/spelling/a", "a", "X-Amz-Tagging", "a=b", "X-Amz-Meta-Color", "red"), "ETag", "x-amz-version-id")
	check(w.rawHead("HEAD", "/spelling/a", ""), "ETag", "Last-Modified", "x-amz-meta-color", "x-amz-tagging-count")
	check(w.rawHead("GET", "/spelling/a", "", "If-None-Match", "*"), "ETag")
	check(w.rawHead("GET", "/spelling/large", ""), "ETag", "Content-Length")
	check(w.rawHead("DELETE", "/spelling/a", ""), "x-amz-delete-marker")
	check(w.rawHead("GET", "/spelling/a", ""), "x-amz-delete-marker", "Content-Type")

	// Programs that embed the gateway find the headers with Get: in a recorder, and after the response.
	gateway, seen := w.server.Config.Handler, make(chan string, 3)
	around := *w
	around.server = httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		recorder := httptest.NewRecorder()
		gateway.ServeHTTP(recorder, r)
		gateway.ServeHTTP(struct{ http.ResponseWriter }{out}, r)
		for _, h := range []http.Header{recorder.Header(), recorder.Result().Header, out.Header()} {
			seen <- h.Get("ETag")
		}
	}))
	defer around.server.Close()
	check(around.rawHead("HEAD", "/spelling/large", ""), "ETag")
	for i := range cap(seen) {
		if <-seen == "" {
			t.Errorf("header map %d has no ETag", i)
		}
	}
}
