package s3_test

import (
	"encoding/xml"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

// TestFewerRoundTrips: requests that save a call to the metaservers still obey every rule.
func TestFewerRoundTrips(t *testing.T) {
	newWorld(t).run(map[string]func(*testing.T, *world){
		"DeleteByOldRow": testDeleteByOldRow, "RefusedBatches": testRefusedBatches, "EndOfListing": testEndOfListing,
	})
}

func denyDeletes(resource string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::` + resource + `"}]}`
}

// testDeleteByOldRow changes a bucket behind a gateway that recalls it.
func testDeleteByOldRow(t *testing.T, w *world) {
	alice, bob := w.share(s3.Config{})
	now := time.Now()
	behind, _ := w.share(s3.Config{Now: func() time.Time { return now }}) // It forgets no row.
	for _, bucket := range []string{"/denied", "/versioned", "/given-away", "/replaced"} {
		alice.must(200, "PUT", bucket, "")
		behind.must(200, "PUT", bucket+"/a", "old")
	}

	alice.must(204, "PUT", "/denied?policy", denyDeletes("denied/*"))
	behind.must(403, "DELETE", "/denied/a", "")
	behind.must(403, "DELETE", "/denied/missing", "")
	alice.must(200, "HEAD", "/denied/a", "")

	alice.must(200, "PUT", "/versioned?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	if h := behind.must(204, "DELETE", "/versioned/a", "").header; h.Get("X-Amz-Delete-Marker") != "true" || h.Get("X-Amz-Version-Id") == "" {
		t.Errorf("the response names no delete marker: %v", h)
	}
	alice.must(200, "HEAD", "/versioned/a?versionId=null", "")

	alice.must(204, "DELETE", "/given-away/a", "")
	alice.must(204, "DELETE", "/given-away", "")
	bob.must(200, "PUT", "/given-away", "")
	bob.must(200, "PUT", "/given-away/a", "of bob")
	behind.must(403, "DELETE", "/given-away/a", "")
	behind.must(403, "DELETE", "/given-away/a", "", "If-Match", `"other"`)
	bob.must(200, "HEAD", "/given-away/a", "")

	old := alice.must(200, "HEAD", "/replaced/a", "").header.Get("Etag")
	fresh := alice.must(200, "PUT", "/replaced/a", "new").header.Get("Etag")
	behind.must(412, "DELETE", "/replaced/a", "", "If-Match", old)
	behind.must(204, "DELETE", "/replaced/a", "", "If-Match", fresh)
}

// testRefusedBatches: a policy refuses more whole batches of a DeleteObjects than are sent at once, and a part of the last.
func testRefusedBatches(t *testing.T, w *world) {
	w.must(200, "PUT", "/partly", "")
	w.must(204, "PUT", "/partly?policy", denyDeletes("partly/kept/*"))
	var kept []string
	for i := range 5*protocol.MaxDeleteBatch + 1 {
		kept = append(kept, fmt.Sprint("kept/", i))
	}
	for _, name := range []string{kept[0], kept[len(kept)-1], "gone"} {
		w.must(200, "PUT", "/partly/"+name, "x")
	}
	body := "<Delete><Object><Key>" + strings.Join(kept, "</Key></Object><Object><Key>") + "</Key></Object><Object><Key>gone</Key></Object></Delete>"
	var out struct {
		Deleted []struct{ Key string }
		Error   []struct{ Key, Code string }
	}
	if err := xml.Unmarshal([]byte(w.must(200, "POST", "/partly?delete", body).body), &out); err != nil {
		t.Fatal(err)
	}
	if len(out.Deleted) != 1 || out.Deleted[0].Key != "gone" || len(out.Error) != len(kept) {
		t.Fatalf("deleted %v, with %d errors", out.Deleted, len(out.Error))
	}
	for i, e := range out.Error {
		if e.Key != kept[i] || e.Code != "AccessDenied" {
			t.Fatalf("error %d is %+v", i, e)
		}
	}
	w.must(200, "HEAD", "/partly/"+kept[0], "")
	w.must(200, "HEAD", "/partly/"+kept[len(kept)-1], "")
	w.must(404, "HEAD", "/partly/gone", "")
}

// testEndOfListing: a full page is truncated only if an entry follows. Names inside its last prefix, outside the
// listing, or behind a delete marker are none.
func testEndOfListing(t *testing.T, w *world) {
	w.must(200, "PUT", "/ends", "")
	w.must(200, "PUT", "/ends?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	for _, name := range []string{"in/a", "in/b/1", "in/b/2", "in/deleted", "out"} {
		w.must(200, "PUT", "/ends/"+name, "x")
	}
	w.must(204, "DELETE", "/ends/in/deleted", "")
	for query, entries := range map[string]int{"prefix=in/": 3, "prefix=in/&delimiter=/": 2, "delimiter=/": 2} {
		for _, limit := range []int{entries - 1, entries} {
			var page struct {
				IsTruncated              bool
				Contents, CommonPrefixes []struct{}
			}
			body := w.must(200, "GET", fmt.Sprintf("/ends?list-type=2&max-keys=%d&%s", limit, query), "").body
			err := xml.Unmarshal([]byte(body), &page)
			if err != nil || len(slices.Concat(page.Contents, page.CommonPrefixes)) != limit || page.IsTruncated != (limit < entries) {
				t.Errorf("%s, %d of %d entries: %v, %s", query, limit, entries, err, body)
			}
		}
	}
}
