package s3_test

import (
	"encoding/xml"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// testDeleteBatches: each name of a long request gets its own outcome, also if one name comes twice.
func testDeleteBatches(t *testing.T, w *world) {
	const count = 5*protocol.MaxDeleteBatch + 1
	type deleted struct{ Key, DeleteMarkerVersionId string }
	remove := func(objects []string) []deleted {
		t.Helper()
		var out struct{ Deleted []deleted }
		body := w.must(200, "POST", "/batches?delete", "<Delete><Object>"+strings.Join(objects, "</Object><Object>")+"</Object></Delete>").body
		if err := xml.Unmarshal([]byte(body), &out); err != nil || len(out.Deleted) != len(objects) {
			t.Fatalf("%v: %s", err, body)
		}
		return out.Deleted
	}
	w.must(200, "PUT", "/batches", "")
	w.must(200, "PUT", "/batches?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	w.must(200, "PUT", "/batches/0", "x")
	var objects []string
	for i := range count {
		objects = append(objects, fmt.Sprintf("<Key>%d</Key>", i))
	}
	markers := remove(objects)
	for i, d := range markers {
		objects[i] += "<VersionId>" + d.DeleteMarkerVersionId + "</VersionId>"
		if d.Key != fmt.Sprint(i) || d.DeleteMarkerVersionId == "" {
			t.Fatalf("outcome %d is %+v", i, d)
		}
	}
	// Only a marker that is there is reported as one.
	again := remove(append(objects, "<Key>0</Key>"))
	for i, d := range markers {
		if again[i] != d {
			t.Fatalf("%+v was not the marker of its name: %+v", d, again[i])
		}
	}
	w.must(404, "HEAD", "/batches/0", "")
}

// testDeleteBySize: PHP programs pass the entries of a listing to DeleteObjects.
func testDeleteBySize(_ *testing.T, w *world) {
	w.must(200, "PUT", "/sizes", "")
	w.putNames("sizes", "a", "bb")
	etag := w.must(200, "PUT", "/sizes/c", "").header.Get("Etag")
	got := w.must(200, "POST", "/sizes?delete", "<Delete><Object><Key>a</Key><Size>1</Size></Object><Object><Key>bb</Key><Size>1</Size></Object>"+
		"<Object><Key>c</Key><ETag>"+etag+"</ETag><Size>0</Size></Object><Object><Key>gone</Key><Size>1</Size></Object></Delete>")
	w.has(got, "<Deleted><Key>gone</Key>", "<Error><Key>bb</Key><Code>PreconditionFailed")
	w.listsExactly("sizes", "list-type=2", "", "bb")
}

func testForcedDelete(_ *testing.T, w *world) {
	const force = "X-Minio-Force-Delete"
	w.must(200, "PUT", "/forced", "")
	w.putNames("forced", "a", "ab", "d", "d/x")
	w.must(204, "DELETE", "/forced/a", "", force, "true")
	w.has(w.must(400, "DELETE", "/forced/d", "", force, "true"), "mc rm --recursive")
	w.must(400, "DELETE", "/forced/d/", "", force, "1")
	w.must(200, "PUT", "/forced?versioning", enableVersioning)
	w.must(400, "DELETE", "/forced/ab", "", force, "true")
	w.listsExactly("forced", "list-type=2", "", "ab", "d", "d/x")
	w.must(204, "DELETE", "/forced/d", "", force, "false")
}
