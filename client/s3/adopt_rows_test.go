package s3_test

import "testing"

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
