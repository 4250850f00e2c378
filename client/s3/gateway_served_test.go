package s3_test

import (
	"context"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
)

func testServed(t *testing.T, w *world) {
	served := make(chan s3.Served, 10)
	w.server = w.serve(s3.Config{Served: func(r s3.Served) { served <- r }})
	for _, c := range []struct {
		method, path, body string
		want               s3.Served
	}{
		{"PUT", "/served", "", s3.Served{Operation: "CreateBucket", Status: 200}},
		{"PUT", "/served/a", "content", s3.Served{Operation: "PutObject", Status: 200, Received: 7}},
		{"GET", "/served/a", "", s3.Served{Operation: "GetObject", Status: 200, Sent: 7}},
		{"HEAD", "/served/none", "", s3.Served{Operation: "HeadObject", Status: 404, Code: "NoSuchKey"}},
		{"GET", "/served?lifecycle", "", s3.Served{Operation: "GetBucketLifecycleConfiguration", Status: 404, Code: "NoSuchLifecycleConfiguration"}},
		{"PUT", "/served?new-feature", "", s3.Served{Status: 501, Code: "NotImplemented"}},
	} {
		responded := w.do(c.method, c.path, c.body, "User-Agent", strings.Repeat("a", 5000))
		got := <-served
		if got.ID != responded.header.Get("X-Amz-Request-Id") || got.KeyID != w.key.ID || got.Method != c.method || len(got.Agent) != 2048 || got.Remote == "" || got.At.IsZero() {
			t.Errorf("%s %s: %+v", c.method, c.path, got)
		}
		if got.Bucket != "served" {
			t.Errorf("%s %s: the bucket is %q", c.method, c.path, got.Bucket)
		}
		if c.want.Code != "" {
			got.Sent = 0 // the text of an error
		}
		if (s3.Served{Operation: got.Operation, Status: got.Status, Code: got.Code, Received: got.Received, Sent: got.Sent}) != c.want {
			t.Errorf("%s %s: %+v, not %+v", c.method, c.path, got, c.want)
		}
	}
	ctx, leave := context.WithCancel(t.Context())
	r := w.request("GET", "/served/a", "").WithContext(ctx)
	sign(r, w.key, time.Now(), "")
	w.server.Config.Handler.ServeHTTP(leavingClient{httptest.NewRecorder(), leave}, r)
	if got := <-served; got.Code != "RequestTimeout" || got.Status != 200 || got.Sent != 0 {
		t.Errorf("a client that has left: %+v", got)
	}
	for _, method := range []string{"PUT", "DELETE"} {
		r = w.request(method, "/served/a", "").WithContext(ctx)
		sign(r, w.key, time.Now(), "")
		w.server.Config.Handler.ServeHTTP(httptest.NewRecorder(), r)
		if got := <-served; got.Code != "RequestTimeout" {
			t.Errorf("a client that left before its %s was done: %+v", method, got)
		}
	}
}

// leavingClient closes the connection when the content comes.
type leavingClient struct {
	*httptest.ResponseRecorder
	leave context.CancelFunc
}

func (c leavingClient) Write([]byte) (int, error) {
	c.leave() // as net/http does
	return 0, io.ErrClosedPipe
}
