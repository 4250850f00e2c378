package s3_test

import (
	"context"
	"encoding/xml"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
)

// watchedResponse calls begun when the first bytes are on their way to the client.
type watchedResponse struct {
	*httptest.ResponseRecorder
	begun func()
}

func (a watchedResponse) Flush() { a.begun() }

// testLongWork: the response for a large object begins before the work, and a completion continues without its client.
func testLongWork(t *testing.T, w *world) {
	const size = 1 << 30
	w.check(w.c.Put(t.Context(), "parts", "large", strings.NewReader(strings.Repeat("x", size/32/32))))
	for range 2 {
		w.check(w.c.Compose(t.Context(), "parts", "large", slices.Repeat([]client.Source{{Bucket: "parts", Name: "large"}}, 32)))
	}
	var cut s3.Cut
	gateway := w.serve(s3.Config{Served: func(s s3.Served) { cut = s.Cut }}).Config.Handler
	serve := func(begun func(leave func()), method, path, body string, header ...string) reply {
		t.Helper()
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		r := w.request(method, path, body, header...).WithContext(ctx)
		sign(r, w.key, time.Now(), "")
		early := false
		a := watchedResponse{httptest.NewRecorder(), sync.OnceFunc(func() { early = true; begun(leave) })}
		if gateway.ServeHTTP(a, r); (cut != "") != (ctx.Err() != nil) {
			t.Errorf("%s %s counts as cut by %q; the client's context: %v", method, path, cut, ctx.Err())
		}
		if !early || a.Code != 200 || !strings.HasPrefix(a.Body.String(), xml.Header) || strings.Count(a.Body.String(), "<?xml") != 1 {
			t.Fatalf("%s %s: early %t, status %d: %s", method, path, early, a.Code, a.Body)
		}
		return reply{a.Code, a.Header(), a.Body.String()}
	}
	stay := func(func()) {}

	if got := serve(stay, "PUT", "/parts/copied", "", "X-Amz-Copy-Source", "parts/large"); !strings.Contains(got.body, "<CopyObjectResult") {
		t.Errorf("a copy: %s", got.body)
	}
	w.must(412, "PUT", "/parts/copied", "", "X-Amz-Copy-Source", "parts/large", "If-None-Match", "*")

	id := w.beginUpload("/parts/joined")
	serve(stay, "PUT", "/parts/joined?partNumber=1&uploadId="+id, "", "X-Amz-Copy-Source", "parts/large")
	body := completion(w.listETags("/parts/joined", id)...)
	overtake := func(func()) { w.must(200, "PUT", "/parts/joined", "faster") }
	if got := serve(overtake, "POST", "/parts/joined?uploadId="+id, body, "If-None-Match", "*"); got.code() != "PreconditionFailed" {
		t.Errorf("an error after the status: %s", got.body)
	}
	w.must(412, "POST", "/parts/joined?uploadId="+id, body, "If-None-Match", "*")
	serve(func(leave func()) { leave() }, "POST", "/parts/joined?uploadId="+id, body)
	if o := w.check(w.c.Stat(t.Context(), "parts", "joined")); o.Size != size {
		t.Errorf("after the client has left, the object has %d bytes", o.Size)
	}
}
