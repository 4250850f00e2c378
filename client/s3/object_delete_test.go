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
