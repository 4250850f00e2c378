package s3_test

import (
	"net/http/httptest"
	"net/url"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
)

// testLongUploadNames: uploads whose names differ only near byte 1024 are told apart, and listed in order.
func testLongUploadNames(t *testing.T, w *world) {
	w.must(200, "PUT", "/long-names", "")
	stem, ids := strings.Repeat("日", 340), map[string]string{}
	for _, end := range []string{"dddd", "b/2", "c", "b/1", "a"} {
		ids[end] = w.beginUpload("/long-names/" + stem + end)
	}
	for query, want := range map[string][]string{
		"": {"a", "b/1", "b/2", "c", "dddd"}, "&delimiter=/": {"a", "b/", "c", "dddd"}, "&prefix=" + url.QueryEscape(stem) + "b": {"b/1", "b/2"},
	} {
		var got []string
		for after, more := "", true; more && len(got) <= len(want); {
			page := w.must(200, "GET", "/long-names?uploads&max-uploads=1"+query+after, "").body
			got = append(got, between(page, "<Key>"+stem, "<")+between(page, "<CommonPrefixes><Prefix>"+stem, "<"))
			after = "&key-marker=" + url.QueryEscape(between(page, "<NextKeyMarker>", "<")) + "&upload-id-marker=" + between(page, "<NextUploadIdMarker>", "<")
			more = strings.Contains(page, "<IsTruncated>true")
		}
		if !slices.Equal(got, want) {
			t.Errorf("%.20s: %q, not %q", query, got, want)
		}
	}
	path, id := "/long-names/"+stem+"dddd", ids["dddd"]
	w.must(404, "DELETE", path+"?uploadId="+ids["a"], "")
	w.must(200, "POST", path+"?uploadId="+id, completion(w.putPart(path, id, 1, "content")))
	if got := w.must(200, "GET", path, ""); got.body != "content" {
		t.Error(got.body)
	}
	w.mustLeaveNothing(id)
}

// testUploadsOfDeletedBucket: uploads end with their bucket, and a new bucket has none.
func testUploadsOfDeletedBucket(_ *testing.T, w *world) {
	w.must(200, "PUT", "/left", "")
	other := *w
	other.server = w.serve(s3.Config{})
	id := other.beginUpload("/left/name")
	w.putPart("/left/name", id, 1, "content")
	w.must(204, "DELETE", "/left", "")
	w.mustLeaveNothing(id)
	other.do("POST", "/left/late?uploads", "") // This gateway still remembers the bucket.
	w.must(200, "PUT", "/left", "")
	w.mustLeaveNothing("upload/left/")
}

// testUploadsOfPrefix: a key that may list a prefix sees the uploads with that prefix, and no others.
func testUploadsOfPrefix(t *testing.T, w *world) {
	w.must(200, "PUT", "/prefixed", "")
	w.beginUpload("/prefixed/mine")
	id := w.beginUpload("/prefixed/mine too")
	w.server = w.serve(s3.Config{Keys: only{s3.List, "prefixed", "mine "}})
	if got := w.must(200, "GET", "/prefixed?uploads&prefix=mine%20", "").body; strings.Count(got, "<Upload>") != 1 || !strings.Contains(got, id) {
		t.Error(got)
	}
	w.must(403, "GET", "/prefixed?uploads", "")
}

// testSlowBucketDelete: a deletion that others overtake leaves their new bucket alone.
func testSlowBucketDelete(t *testing.T, w *world) {
	w.must(200, "PUT", "/again", "")
	var id string
	// The gateway reads its clock when it has found the bucket.
	g, err := s3.New(s3.Config{Client: w.c, Keys: w.key, Now: func() time.Time {
		if id == "" && strings.Contains(string(debug.Stack()), "findBucket") {
			w.must(204, "DELETE", "/again", "")
			w.must(200, "PUT", "/again", "")
			w.do("PUT", "/again?tagging", laterTags)
			id = w.beginUpload("/again/name")
		}
		return time.Now()
	}})
	if err != nil {
		t.Fatal(err)
	}
	r, response := httptest.NewRequest("DELETE", "/again", nil), httptest.NewRecorder()
	sign(r, w.key, time.Now(), "")
	if g.ServeHTTP(response, r); response.Code != 404 {
		t.Errorf("status %d: %s", response.Code, response.Body)
	}
	w.must(200, "GET", "/again?tagging", "")
	w.must(204, "DELETE", "/again/name?uploadId="+id, "")
}
