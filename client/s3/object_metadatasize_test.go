package s3_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// formOf returns a form with a file. fields has pairs of names and values.
func formOf(file string, fields ...string) (body string) {
	for i := 0; i < len(fields); i += 2 {
		body += "--line\r\nContent-Disposition: form-data; name=\"" + fields[i] + "\"\r\n\r\n" + fields[i+1] + "\r\n"
	}
	return body + "--line\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n" + file + formEnd
}

const (
	formType = "multipart/form-data; boundary=line"
	formEnd  = "\r\n--line--\r\n"
)

// testMetadataRoom: however an object is made, its user has the whole room for metadata.
func testMetadataRoom(t *testing.T, w *world) {
	w = w.openBucket("room")
	full, disposition := strings.Repeat("m", protocol.MaxUserMetadata-1), strings.Repeat("d", 3000)
	header := []string{"X-Amz-Meta-K", full, "Content-Disposition", disposition}
	w.must(200, "PUT", "/room/put", "hello", append(header, "X-Amz-Checksum-Crc32", "NhCmhg==")...)
	w.must(200, "PUT", "/room/copy", "", "X-Amz-Copy-Source", "room/put")
	w.must(200, "PUT", "/room/replaced", "", append(header, "X-Amz-Copy-Source", "room/put", "X-Amz-Metadata-Directive", "REPLACE")...)
	id := w.beginUpload("/room/parts", append(header, "X-Amz-Checksum-Algorithm", "SHA512")...)
	w.must(200, "POST", "/room/parts?uploadId="+id, completion(w.putPart("/room/parts", id, 1, "hello")))
	w.anonymous("POST", "/room", formOf("hello", append(header, "key", "form")...), "Content-Type", formType)
	for _, name := range []string{"put", "copy", "replaced", "parts", "form"} {
		if got := w.must(200, "HEAD", "/room/"+name, "").header; got.Get("X-Amz-Meta-K") != full || got.Get("Content-Disposition") != disposition {
			t.Errorf("%s has lost metadata", name)
		}
	}
	for _, header := range [][]string{{"X-Amz-Meta-K", full + "m"}, {"X-Amz-Meta-K", full, "X-Amz-Meta-Ashlar-A", "b"}, {"Expires", disposition + full}} {
		if got := w.do("PUT", "/room/put", "", header...); got.code() != "MetadataTooLarge" {
			t.Errorf("%.20q: %d %s", header, got.status, got.body)
		}
	}
}
