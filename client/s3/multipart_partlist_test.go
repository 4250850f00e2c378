package s3_test

import (
	"fmt"
	"io"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestPartListMemory: whatever its list of parts looks like, a request keeps less than 2 MiB of it.
func TestPartListMemory(t *testing.T) {
	tier.Need(t, tier.CI)
	if tier.Raced {
		t.Skip("it has one request at a time, and much XML")
	}
	const limit = 2<<20 + 512<<10 // the list, and the buffers that every long body has
	w := newWorld(t)
	g, err := s3.New(s3.Config{Client: w.c, Keys: w.key})
	if err != nil {
		t.Fatal(err)
	}
	w.must(200, "PUT", "/memory", "")
	id := w.beginUpload("/memory/a")
	parts := func(fields string) string {
		var out strings.Builder
		for n := range 10_000 {
			fmt.Fprintf(&out, "<Part><PartNumber>%d</PartNumber>%s</Part>", n+1, fields)
		}
		return out.String()
	}
	element := func(name string, size int) string {
		return "<" + name + ">" + strings.Repeat("x", size) + "</" + name + ">"
	}
	complete := func(list string) (kept int64, response string) {
		r := w.request("POST", "/memory/a?uploadId="+id, "")
		sign(r, w.key, time.Now(), "")
		body := &heapWatcher{src: strings.NewReader("<CompleteMultipartUpload>" + list + "</CompleteMultipartUpload>")}
		r.Body, r.ContentLength = io.NopCloser(body), -1
		ans := httptest.NewRecorder()
		before := measureHeap()
		g.ServeHTTP(ans, r)
		if body.heap == 0 {
			t.Fatalf("the list was not read: %s", ans.Body)
		}
		return body.heap - before, ans.Body.String()
	}
	for _, c := range []struct{ what, list, code string }{
		{"parts with SHA-512", parts(element("ETag", 34) + element("ChecksumSHA512", 88)), "InvalidPart"},
		{"long checksums", parts(element("ETag", 80) + element("ChecksumSHA512", 210)), "InvalidPart"},
		{"long ETags", parts(element("ETag", 340)), "InvalidPart"},
		{"one huge ETag", "<Part>" + element("ETag", 3_900_000) + "</Part>", "MalformedXML"},
		{"nested elements", strings.Repeat("<a>", 1_300_000), "MalformedXML"},
		{"attributes", "<Part" + strings.Repeat(` a=""`, 780_000) + "/>", "MalformedXML"},
	} {
		kept, response := complete(c.list)
		for try := 0; kept > limit && try < 3; try++ { // The cluster has the same heap, and may have grown meanwhile.
			kept, response = complete(c.list)
		}
		t.Logf("%s: %d KiB", c.what, kept>>10)
		if kept > limit || !strings.Contains(response, "<Code>"+c.code+"<") {
			t.Errorf("%s: the request keeps %d bytes, and gets %.300s", c.what, kept, response)
		}
	}
}

// heapWatcher measures the heap early in a body and near its end, where a slow client may pause.
type heapWatcher struct {
	src   *strings.Reader
	reads int
	heap  int64
}

func (h *heapWatcher) Read(p []byte) (int, error) {
	if h.reads++; h.reads == 1 || h.reads == 4 || h.src.Len() <= len(p) {
		h.heap = max(h.heap, measureHeap())
	}
	return h.src.Read(p)
}

func measureHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // pools are empty only after the second one
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestXMLForm: every operation refuses XML whose form would take much memory, and takes the largest real request.
func TestXMLForm(t *testing.T) {
	w := newWorld(t)
	w.must(200, "PUT", "/forms", "")
	object := "<Object><Key>a</Key></Object>"
	for what, list := range map[string]string{
		"levels":     strings.Repeat("<a>", 100) + strings.Repeat("</a>", 100),
		"elements":   strings.Repeat("<a/>", 20_000),
		"attributes": "<a" + strings.Repeat(` a=""`, 100) + "/>",
		"text":       "<a>" + strings.Repeat("x<!---->", 10_000) + "</a>",
		"wrong end":  "<a></b>",
		"no end":     "<a>",
	} {
		if ans := w.must(400, "POST", "/forms?delete", "<Delete>"+object+list+"</Delete>"); ans.code() != "MalformedXML" {
			t.Errorf("%s: %s", what, ans.body)
		}
	}
	w.must(400, "POST", "/forms?delete", "<Delete>"+object)
	escaped := "<Object><Key>" + strings.Repeat("&quot;", 1024) + "</Key></Object>"
	w.must(200, "POST", "/forms?delete", `<s3:Delete xmlns:s3="http://s3.amazonaws.com/doc/2006-03-01/">`+escaped+strings.Repeat(object, 999)+"</s3:Delete>")
}
