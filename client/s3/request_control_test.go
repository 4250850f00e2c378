package s3_test

import "testing"

func TestS3ControlNamesNoObject(t *testing.T) {
	const path = "/v20180820/tags/docs"
	w := newWorld(t)
	w.must(200, "PUT", "/v20180820", "")
	w.must(200, "PUT", path, "content")
	for _, method := range []string{"GET", "PUT", "POST", "DELETE"} {
		w.has(w.must(405, method, path, "", "X-Amz-Account-Id", "123456789012"), "<ErrorResponse", "MethodNotAllowed", "GetBucketTagging")
	}
	w.mustRead("", path, "content")
}

// testEmptyLists has what AWS's controller for Kubernetes reads of each bucket.
func testEmptyLists(_ *testing.T, w *world) {
	w.must(200, "PUT", "/controlled", "")
	for _, list := range []string{"analytics", "intelligent-tiering", "inventory", "metrics"} {
		w.has(w.must(200, "GET", "/controlled?"+list, ""), "<IsTruncated>false</IsTruncated>")
		w.has(w.must(404, "GET", "/controlled?id=a&"+list, ""), "NoSuchConfiguration")
		w.has(w.must(404, "GET", "/controlled-none?"+list, ""), "NoSuchBucket")
		w.must(501, "PUT", "/controlled?id=a&"+list, "<Configuration/>")
	}
	w.has(w.must(200, "GET", "/controlled?abac", ""), "<Status>Disabled</Status>")
}
