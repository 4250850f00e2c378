package s3_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

// TestAdmission runs its parts against one cluster. The last one stops it.
func TestAdmission(t *testing.T) {
	shared := newWorld(t)
	shared.openBucket("media").must(200, "PUT", "/media/film", film, "X-Amz-Acl", "public-read")
	for _, part := range []struct {
		name string
		run  func(*testing.T, *world)
	}{
		{"FullMemory", testFullMemory},
		{"WaitForMemory", testWaitForMemory},
		{"FullQueue", testFullQueue},
		{"EarlyRefusal", testEarlyRefusal},
		{"Cut", testCut},
		{"Panic", testPanic},
		{"ClusterDown", testClusterDown},
	} {
		t.Run(part.name, func(t *testing.T) {
			w := *shared
			w.t = t
			part.run(t, &w)
		})
	}
}

var film = strings.Repeat("0123456789", 20_000)

func (w *world) newGateway(cfg s3.Config) *s3.Gateway {
	w.t.Helper()
	cfg.Client, cfg.AllowPublic = w.c, true
	if cfg.Keys == nil {
		cfg.Keys = w.key
	}
	g, err := s3.New(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	return g
}

// hookedClient calls beforeWrite when content comes. An error of it is that of the connection.
type hookedClient struct {
	*httptest.ResponseRecorder
	beforeWrite func() error
}

func (c hookedClient) Write(p []byte) (int, error) {
	if err := c.beforeWrite(); err != nil {
		return 0, err
	}
	return c.ResponseRecorder.Write(p)
}

// testFullMemory: slow viewers fill the memory for transfers, and no more. They lock out nothing else.
func testFullMemory(t *testing.T, w *world) {
	const room, share = 96, 84
	g := w.newGateway(s3.Config{MaxMemory: s3.MinMemory})
	g.WaitForMemory(time.Millisecond)
	resume := make(chan struct{})
	var viewers sync.WaitGroup
	// view reports whether a download has begun.
	view := func(address, query string) bool {
		r := w.request("GET", "/media/film?"+query, "")
		r.RemoteAddr = address + ":1000"
		status := make(chan int, 1)
		ans := httptest.NewRecorder()
		begin := sync.OnceFunc(func() { status <- ans.Code })
		viewers.Go(func() {
			g.ServeHTTP(hookedClient{ans, func() error { begin(); <-resume; return nil }}, r)
			if got := (reply{body: ans.Body.String()}); got.body != film && got.code() != "SlowDown" {
				t.Errorf("a viewer got %d, %.200s", ans.Code, got.body)
			}
		})
		return <-status == http.StatusOK
	}
	fromProxy := func(method, path, body string, signed bool) int {
		r := w.request(method, path, body)
		if r.RemoteAddr = "192.0.2.1:2000"; signed {
			sign(r, w.key, time.Now(), "")
		}
		ans := httptest.NewRecorder()
		g.ServeHTTP(ans, r)
		return ans.Code
	}
	begun := 0
	for begun <= room && view("192.0.2.1", "") {
		begun++
	}
	if begun < share || begun > share+1 {
		t.Errorf("one address has %d downloads", begun)
	}
	if view("192.0.2.1", "Signature=of-a-cdn") {
		t.Error("a viewer without a key has got the room of signed requests")
	}
	if got := fromProxy("GET", "/media/film", "", true); got != 200 {
		t.Errorf("a signed download through the proxy of the viewers: %d", got)
	}
	for begun <= room && view(fmt.Sprint("198.51.100.", begun), "") {
		begun++
	}
	if used := g.MemoryUsed(); begun != room || used > s3.MinMemory {
		t.Errorf("%d downloads take %d bytes", begun, used)
	}
	for _, c := range [][3]string{{"GET", "/media"}, {"HEAD", "/media/film"}, {"PUT", "/media/note", "small"}} {
		if got := fromProxy(c[0], c[1], c[2], true); got != 200 {
			t.Errorf("%v beside the viewers: %d", c, got)
		}
	}
	if got := fromProxy("GET", "/minio/health/live", "", false); got != 200 {
		t.Errorf("a health check beside the viewers: %d", got)
	}
	close(resume)
	viewers.Wait()
	if used := g.MemoryUsed(); used != 0 {
		t.Errorf("%d bytes are left", used)
	}
}

// testEarlyRefusal: a client that sends its whole body before it reads gets the refusal, and so does one that waits for it.
func testEarlyRefusal(t *testing.T, w *world) {
	// It is more than the buffers of two sockets take.
	body := strings.Repeat("x", 24<<20)
	for _, c := range []struct {
		name, code string
		signed     bool
		prepare    func(*http.Request)
	}{
		{"signed", "NoSuchBucket", true, func(*http.Request) {}},
		{"not signed", "AccessDenied", false, func(*http.Request) {}},
		{"last request", "NoSuchBucket", true, func(r *http.Request) { r.Close = true }},
		{"chunks", "NoSuchBucket", true, func(r *http.Request) { r.ContentLength = -1 }},
		{"not waiting for 100", "NoSuchBucket", true, func(r *http.Request) { r.Header.Set("Expect", "100-continue") }},
	} {
		r := w.request("PUT", "/no-such-bucket/a", body)
		if c.signed {
			sign(r, w.key, time.Now(), "")
		}
		c.prepare(r)
		for _, sends := range []bool{true, false} {
			conn, err := net.Dial("tcp", r.Host)
			if err != nil {
				t.Fatal(err)
			}
			if sends {
				err = r.Write(conn)
			} else {
				_, _ = fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", r.URL.Path, r.Host, len(body))
				_ = r.Header.Write(conn)
				_, err = io.WriteString(conn, "\r\n")
			}
			if err != nil {
				t.Fatalf("%s: %v", c.name, err)
			}
			ans, err := http.ReadResponse(bufio.NewReader(conn), r)
			if err != nil {
				t.Fatalf("%s: %v", c.name, err)
			}
			got, err := io.ReadAll(ans.Body)
			hasLength, wantsLength := ans.ContentLength > 0, r.Header.Get("Expect") == ""
			if err != nil || (reply{body: string(got)}).code() != c.code || !ans.Close || hasLength != wantsLength {
				t.Errorf("%s, sends %v: %+v, %s, %v", c.name, sends, ans, got, err)
			}
			_ = conn.Close()
		}
	}
}

// testCut: a response that ends early is logged and reported with its cause. A complete one is not.
func testCut(t *testing.T, w *world) {
	long := strings.Repeat(film, 6)
	w.must(200, "PUT", "/media/long", long)
	for _, c := range []struct {
		method, path string
		err, cause   error
		want         s3.Cut
	}{
		{method: "GET", path: "/media/film"},
		{method: "HEAD", path: "/media/film"},
		{method: "GET", path: "/media/none"},
		{method: "GET", path: "/media/film", err: io.ErrClosedPipe, want: s3.CutByClient},
		{method: "GET", path: "/media", err: io.ErrClosedPipe, want: s3.CutByClient},
		{method: "GET", path: "/media/film", err: os.ErrDeadlineExceeded, want: s3.CutByStall},
		{method: "GET", path: "/media/film", err: net.ErrClosed, cause: http.ErrServerClosed, want: s3.CutByShutdown},
		{method: "GET", path: "/media/long", want: s3.CutByFault},
	} {
		own := *w
		own.c = w.cluster.Open(client.Config{})
		var served s3.Served
		var log strings.Builder
		g := own.newGateway(s3.Config{Served: func(s s3.Served) { served = s }, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		ctx, end := context.WithCancelCause(t.Context())
		r := w.request(c.method, c.path, "").WithContext(ctx)
		sign(r, w.key, time.Now(), "")
		g.ServeHTTP(hookedClient{httptest.NewRecorder(), func() error {
			if c.want == s3.CutByFault {
				own.c.Close()
			} else if c.err != nil {
				end(c.cause) // as net/http does
			}
			return c.err
		}}, r)
		end(nil)
		own.c.Close()
		if logged := strings.Contains(log.String(), "request="+served.ID+" cause="+string(c.want)); served.Cut != c.want || logged != (c.want != "") {
			t.Errorf("%+v: reported %q, logged %s", c, served.Cut, &log)
		}
	}
}

// testPanic: a bug in the middle of a response breaks the connection, is reported, and keeps no memory.
func testPanic(t *testing.T, w *world) {
	var served s3.Served
	g := w.newGateway(s3.Config{Served: func(s s3.Served) { served = s }})
	r := w.request("GET", "/media", "")
	sign(r, w.key, time.Now(), "")
	defer func() {
		if p := recover(); p != http.ErrAbortHandler || served.Cut != s3.CutByFault || served.Code != "InternalError" || g.MemoryUsed() != 0 {
			t.Errorf("panic %v, reported %+v, %d bytes are left", p, served, g.MemoryUsed())
		}
	}()
	g.ServeHTTP(hookedClient{httptest.NewRecorder(), func() error { panic("bug") }}, r)
}

// testClusterDown: health checks do not wait for the cluster, and no limit refuses them.
func testClusterDown(t *testing.T, w *world) {
	if err := w.cluster.KillMetaserver(0); err != nil {
		t.Fatal(err)
	}
	g := w.newGateway(s3.Config{})
	busy := protocol.Errorf(protocol.Busy, "too many connections")
	var checks sync.WaitGroup
	defer checks.Wait()
	for name, handler := range map[string]http.HandlerFunc{
		"gateway":   g.ServeHTTP,
		"busy":      func(w http.ResponseWriter, r *http.Request) { g.Refuse(w, r, busy) },
		"no client": func(w http.ResponseWriter, r *http.Request) { s3.Refuser(s3.Config{})(w, r, busy) },
	} {
		for path, want := range map[string]int{"live": 200, "ready": 503, "cluster": 503, "cluster/read": 503} {
			// The SDK would wait for 30 s, and then the request would count as one whose client has left.
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			r := w.request("GET", "/minio/health/"+path, "").WithContext(ctx)
			checks.Go(func() {
				defer cancel()
				ans := httptest.NewRecorder()
				if handler(ans, r); ans.Code != want || strings.Contains(ans.Body.String(), "SlowDown") {
					t.Errorf("%s, %s: %d %s", name, path, ans.Code, ans.Body)
				}
			})
		}
	}
}
