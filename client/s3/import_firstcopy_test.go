package s3_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
)

// testImportIntoEmptyBucket imports into a bucket that clients may use already.
func testImportIntoEmptyBucket(_ *testing.T, w *importWorld) {
	at := "/" + w.bucket
	refuse := func(matches func(*http.Request) bool) {
		w.setFault(func(_ http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
			if matches(r) {
				ans.Code = http.StatusForbidden
			}
			return false
		})
	}
	w.put("good", "content")
	w.put("bad", "content")
	w.to.must(200, "PUT", at, "")

	// An import that is refused before its first object changes nothing for clients.
	refuse(func(r *http.Request) bool { return r.URL.Query().Has("policy") })
	w.run(s3.Import{}, s3.ImportProgress{}, "policy", "--accept-wider-access")
	w.to.must(200, "GET", at+"?list-type=2", "")

	// A failed object keeps the copy unfinished. Clients can read what is there, and write.
	refuse(func(r *http.Request) bool { return readsContent(r) && strings.HasSuffix(r.URL.Path, "/bad") })
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1}, "403")
	w.to.must(503, "GET", at+"?list-type=2", "")
	w.to.must(503, "GET", at+"/bad", "")
	w.to.must(200, "GET", at+"/good", "")
	w.to.must(200, "PUT", at+"/own", "content")
	w.to.must(200, "PUT", at+"/copy", "", "X-Amz-Copy-Source", at+"/own")
	w.to.must(204, "DELETE", at+"/copy", "")
	w.to.must(204, "DELETE", at+"/missing", "")

	w.run(s3.Import{SkipFailed: true}, s3.ImportProgress{Present: 1}, "403")
	w.to.must(404, "GET", at+"/bad", "")
	w.run(s3.Import{}, s3.ImportProgress{Present: 1}, "403")
	w.to.must(200, "GET", at+"?list-type=2", "")
}
