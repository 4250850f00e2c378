package s3_test

import (
	"bufio"
	"bytes"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// The tests of this file are about faults that users of other gateways have reported.

// testBehindProxy: signatures stay valid behind a proxy that ends TLS and adds headers.
func testBehindProxy(t *testing.T, w *world) {
	w.server = httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: w.server.Listener.Addr().String()}))
	defer w.server.Close()
	w.must(200, "PUT", "/proxied", "")
	for _, name := range []string{"a b+c%21!", "/a//../ü"} {
		w.must(200, "PUT", "/proxied/"+name, name)
		w.must(200, "PUT", "/proxied/copy", "", "X-Amz-Copy-Source", escapePath("/proxied/"+name))
		if got := w.must(200, "GET", "/proxied/copy?response-content-type=a%2Fb%3B%20c", ""); got.body != name {
			t.Errorf("the copy of %q has %q", name, got.body)
		}
	}
}

// testOddNames: a folder is no object, a leading slash belongs to the name, and NUL and invalid UTF-8 are refused.
func testOddNames(t *testing.T, w *world) {
	w.must(200, "PUT", "/odd", "")
	w.must(200, "PUT", "/odd/dir/file", "x")
	w.must(404, "HEAD", "/odd/dir", "")
	w.must(404, "HEAD", "/odd/dir/", "")
	w.must(404, "PUT", "/odd/copy", "", "X-Amz-Copy-Source", "/odd//dir/file")
	for _, name := range []string{"a\x00", "a\xff", strings.Repeat("n", 1020) + "\x00"} {
		for _, got := range []reply{w.do("PUT", "/odd/"+name, "x"), w.do("POST", "/odd/"+name+"?uploads", "")} {
			if got.code() != "InvalidArgument" {
				t.Errorf("%.20q: %d %s", name, got.status, got.code())
			}
		}
	}
	if got := w.must(200, "GET", "/odd", "").body; strings.Count(got, "<Key>") != 1 {
		t.Error(got)
	}
}

// testTrailerFraming: the frames of an upload are not stored, and aws-chunked is not returned.
func testTrailerFraming(t *testing.T, w *world) {
	w.must(200, "PUT", "/framing", "")
	r := w.request("PUT", "/framing/name", "2\r\nhe\r\n3\r\nllo\r\n0\r\nx-amz-checksum-crc32:NhCmhg==\r\n\r\n",
		"X-Amz-Decoded-Content-Length", "5", "X-Amz-Trailer", "x-amz-checksum-crc32", "Content-Encoding", "aws-chunked")
	r.ContentLength = -1
	sign(r, w.key, time.Now(), "STREAMING-UNSIGNED-PAYLOAD-TRAILER")
	w.send(r)
	got := w.must(200, "GET", "/framing/name", "", "X-Amz-Checksum-Mode", "ENABLED")
	if got.body != "hello" || got.header.Get("Content-Encoding") != "" || got.header.Get("X-Amz-Checksum-Crc32") != "NhCmhg==" {
		t.Errorf("%q %v", got.body, got.header)
	}
}

// testCutOffAtBorders: objects, parts and forms are not stored if they end early, where a block would end.
func testCutOffAtBorders(t *testing.T, w *world) {
	w = w.openBucket("borders")
	const block = protocol.DefaultBlockSize
	content, id := strings.Repeat("#", 2*block+1), w.beginUpload("/borders/name")
	for _, r := range []*http.Request{
		w.request("PUT", "/borders/name", content),
		w.request("PUT", "/borders/name?partNumber=1&uploadId="+id, content),
		w.request("POST", "/borders", formOf(content, "key", "name"), "Content-Type", formType),
	} {
		if r.Method == "PUT" {
			sign(r, w.key, time.Now(), "")
		}
		var wire bytes.Buffer
		if err := r.Write(&wire); err != nil {
			t.Fatal(err)
		}
		begin := bytes.IndexByte(wire.Bytes(), '#')
		for _, cut := range []int{0, protocol.MaxInlineSizeLevel2, block - 1, block, block + 1, 2 * block} {
			if status := w.sendCutOff(wire.Bytes()[:begin+cut]); status != 400 {
				t.Errorf("%s %s, cut off after %d bytes: status %d", r.Method, r.URL, cut, status)
			}
		}
	}
	w.must(404, "HEAD", "/borders/name", "")
	w.mustLeaveNothing("part/" + id)
}

// sendCutOff sends the beginning of a request, and returns the status of the response.
func (w *world) sendCutOff(wire []byte) int {
	w.t.Helper()
	conn, err := net.Dial("tcp", w.server.Listener.Addr().String())
	if err != nil {
		w.t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write(wire); err != nil {
		w.t.Fatal(err)
	}
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		w.t.Fatal(err)
	}
	ans, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		w.t.Fatal(err)
	}
	return ans.StatusCode
}
