package s3_test

import (
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
)

// testDeleteInGoneBucket: a gateway that recalls a bucket does not acknowledge a delete after somebody else has removed it.
func testDeleteInGoneBucket(t *testing.T, w *world) {
	w.must(200, "PUT", "/recalled", "")
	w.must(200, "PUT", "/recalled/a", "x")
	w.must(204, "DELETE", "/recalled/a", "")
	w.must(204, "DELETE", "/recalled/a", "")
	if _, err := w.c.DeleteBucket(t.Context(), "recalled"); err != nil {
		t.Fatal(err)
	}
	w.must(404, "DELETE", "/recalled/a", "")
}

// testDeletedBucket: no gateway brings a deleted bucket back, not even by an upload that has begun before.
func testDeletedBucket(t *testing.T, w *world) {
	other := *w
	other.server = w.serve(s3.Config{})
	w.must(200, "PUT", "/deleted-source", "")
	w.must(200, "PUT", "/deleted-source/name", "x")
	for _, c := range [][]string{
		{"PUT", "/deleted/late"},
		{"GET", "/deleted/name"},
		{"GET", "/deleted"},
		{"DELETE", "/deleted/name"},
		{"POST", "/deleted/late?uploads"},
		{"PUT", "/deleted/late", "X-Amz-Copy-Source", "deleted-source/name"},
	} {
		w.must(200, "PUT", "/deleted", "")
		other.must(200, "PUT", "/deleted/name", "x")
		w.must(204, "DELETE", "/deleted/name", "")
		w.must(204, "DELETE", "/deleted", "")
		if got := other.do(c[0], c[1], "", c[2:]...); got.code() != "NoSuchBucket" || w.stateOf("deleted") != client.BucketAbsent {
			t.Fatalf("%v: %d %s", c, got.status, got.body)
		}
	}

	w.must(200, "PUT", "/deleted", "")
	r, response := httptest.NewRequest("PUT", "/deleted/slow", strings.NewReader("x")), httptest.NewRecorder()
	r.Body = io.NopCloser(io.MultiReader(readerFunc(func([]byte) (int, error) {
		if got := w.do("DELETE", "/deleted", ""); got.status != 204 {
			t.Errorf("during the upload: %d %s", got.status, got.body)
		}
		return 0, io.EOF
	}), strings.NewReader("x")))
	sign(r, w.key, time.Now(), "")
	r.Header.Set("Content-Length", "1")
	if other.server.Config.Handler.ServeHTTP(response, r); response.Code != 404 || w.stateOf("deleted") != client.BucketAbsent {
		t.Errorf("an upload that has begun before: %d %s", response.Code, response.Body)
	}

	// A gateway that remembers the bucket serves the next one of its name.
	w.must(200, "PUT", "/deleted", "")
	other.must(404, "HEAD", "/deleted/name", "")
	w.must(204, "DELETE", "/deleted", "")
	w.must(200, "PUT", "/deleted", "")
	other.must(200, "PUT", "/deleted/name", "x")
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
