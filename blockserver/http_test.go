package blockserver

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/protocol"
)

// TestConditions tests If-Match and If-None-Match for a block that is here and for one that
// is not (RFC 9110, 13.1).
func TestConditions(t *testing.T) {
	t.Parallel()
	n := startReady(t)
	here, absent := randomBytes(20, 1000), randomBytes(21, 1000)
	n.mustPut(here)
	tag := func(plain []byte) string { return `"` + protocol.HashOf(plain).String() + `"` }
	for _, c := range []struct {
		method        string
		plain         []byte
		header, value string
		status        int
	}{
		{"GET", here, "If-Match", tag(here), 200},
		{"GET", here, "If-Match", `"x" ,` + tag(here), 200},
		{"GET", here, "If-Match", "*", 200},
		{"GET", here, "If-Match", `"x"`, 412},
		{"GET", here, "If-Match", "W/" + tag(here), 412},
		{"HEAD", here, "If-Match", `"x"`, 412},
		{"HEAD", here, "If-None-Match", "*", 304},
		{"GET", here, "If-None-Match", "W/" + tag(here), 304},
		{"GET", absent, "If-Match", "*", 404},
		{"PUT", here, "If-None-Match", "*", 412},
		{"PUT", here, "If-None-Match", tag(here), 412},
		{"PUT", here, "If-None-Match", `"x"`, 201},
		{"PUT", here, "If-Match", "*", 201},
		{"PUT", here, "If-Match", `"x"`, 412},
		{"PUT", absent, "If-Match", "*", 412},
		{"PUT", absent, "If-Match", tag(absent), 412},
		{"PUT", absent, "If-None-Match", "*", 201},
		{"PUT", absent, "If-None-Match", "*", 412},
	} {
		var body []byte
		if c.method == "PUT" {
			body = c.plain
		}
		a := n.do(c.method, pathOf(c.plain), body, c.header, c.value)
		if a.StatusCode != c.status {
			t.Errorf("%s with %s: %s is answered %d %s, want %d", c.method, c.header, c.value, a.StatusCode, a.body, c.status)
		}
		if c.status == 412 && a.Header.Get(protocol.HeaderKind) != protocol.PreconditionFailed.String() {
			t.Errorf("%s with %s: %s: kind %q", c.method, c.header, c.value, a.Header.Get(protocol.HeaderKind))
		}
	}
	if a := n.do("POST", protocol.PathBlocks, here, "If-None-Match", "*"); a.StatusCode != 412 {
		t.Errorf("POST of a block that is here: %d", a.StatusCode)
	}
	n.wantNoLease()
}

// TestOnlyOneIsFirst: of many requests that store a block only if it is absent, exactly one
// succeeds.
func TestOnlyOneIsFirst(t *testing.T) {
	t.Parallel()
	n := startReady(t)
	plain := randomBytes(22, 100_000)
	var all sync.WaitGroup
	statuses := make(chan int, 8)
	for range cap(statuses) {
		all.Go(func() { statuses <- n.do("PUT", pathOf(plain), plain, "If-None-Match", "*").StatusCode })
	}
	all.Wait()
	close(statuses)
	created := 0
	for status := range statuses {
		if status == http.StatusCreated {
			created++
		} else if status != http.StatusPreconditionFailed {
			t.Errorf("answered %d", status)
		}
	}
	if created != 1 {
		t.Errorf("%d requests stored a block that was absent", created)
	}
}

// TestRefusedBeforeTheBody: a client that waits before it sends a block (Expect:
// 100-continue) learns at once if the block is refused. Otherwise it is told to send it.
func TestRefusedBeforeTheBody(t *testing.T) {
	t.Parallel()
	n := startReady(t)
	full := startReady(t, func(c *Config) {
		c.Data[0].Capacity, c.Marks = 1<<20, store.Marks{High: 80, Low: 40, Reserve: 20}
	})
	for i := uint64(0); full.do("PUT", pathOf(randomBytes(i, 50_000)), randomBytes(i, 50_000)).StatusCode == http.StatusCreated; {
		i++
	}
	here, absent := []byte("here"), []byte("absent")
	n.mustPut(here)
	for name, c := range map[string]struct {
		node    *node
		start   string
		headers string
		status  int
	}{
		"wanted":          {n, "PUT " + pathOf(absent), "", 100},
		"named here":      {n, "POST " + protocol.PathBlocks, "", 100},
		"here already":    {n, "PUT " + pathOf(here), "If-None-Match: *\r\n", 412},
		"a coding":        {n, "PUT " + pathOf(absent), "content-encoding: GZIP\r\n", 415},
		"coded POST":      {n, "POST " + protocol.PathBlocks, "Content-Encoding: zstd\r\n", 415},
		"no hash":         {n, "PUT /v1/blocks/abc", "", 400},
		"a part":          {n, "PUT " + pathOf(absent), "Content-Range: bytes 0-5/6\r\n", 400},
		"too large":       {n, "PUT " + pathOf(absent), "Content-Length: 16777217\r\n", 413},
		"no such verb":    {n, "PATCH " + pathOf(absent), "", 405},
		"no space for it": {full, "PUT " + pathOf(absent), "", 507},
	} {
		conn := c.node.dial()
		length := "Content-Length: 6\r\n"
		if strings.Contains(c.headers, "Content-Length") {
			length = ""
		}
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\n%s%s\r\n", c.start, length, c.headers)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || resp.StatusCode != c.status {
			t.Errorf("%s: %v, %v; want %d", name, resp, err, c.status)
		}
		if c.status == 405 && resp.Header.Get("Allow") != "GET, HEAD, PUT" {
			t.Errorf("%s: Allow: %s", name, resp.Header.Get("Allow"))
		}
		_ = conn.Close()
	}
	n.wantNoLease()
}

// TestAnyCase: names of headers, units and encodings are accepted in any case, a list may
// have several lines, and a target may contain the server's name.
func TestAnyCase(t *testing.T) {
	t.Parallel()
	n := startReady(t)
	plain := bytes.Repeat([]byte("stone "), 1000)
	if a := n.do("PUT", pathOf(plain), compress(t, plain), "content-encoding", "ZSTD"); a.StatusCode != http.StatusCreated {
		t.Fatalf("%d %s", a.StatusCode, a.body)
	}
	for name, c := range map[string]struct {
		headers string
		status  int
		coding  string
		size    int
	}{
		"a range":              {"RANGE: Bytes=0-4\r\n", 206, "", 5},
		"two ranges":           {"Range: bytes=0-4\r\nRange: bytes=5-9\r\n", 200, "", len(plain)},
		"a coding":             {"accept-encoding: ZStd\r\n", 200, "zstd", -1},
		"a coding on line two": {"Accept-Encoding: gzip\r\nAccept-Encoding: br, zstd;Q=0.5\r\n", 200, "zstd", -1},
		"plain bytes first":    {"Accept-Encoding: identity, zstd;q=0.5\r\n", 200, "", len(plain)},
		"a tag on line two":    {"If-None-Match: \"a,b\"\r\nIf-None-Match: W/\"" + protocol.HashOf(plain).String() + "\"\r\n", 304, "*", 0},
	} {
		responses := n.sendRaw("GET HTTP://" + n.Addr() + pathOf(plain) + " HTTP/1.1\r\nHost: x\r\n" + c.headers + "Connection: close\r\n\r\n")
		if len(responses) != 1 {
			t.Errorf("%s: %d answers", name, len(responses))
			continue
		}
		a := responses[0]
		if a.StatusCode != c.status || c.coding != "*" && a.Header.Get("Content-Encoding") != c.coding || c.size >= 0 && len(a.body) != c.size {
			t.Errorf("%s: %d, %q, %d bytes", name, a.StatusCode, a.Header.Get("Content-Encoding"), len(a.body))
		}
	}
}

// TestHeadWhereverGet: HEAD has the same status and headers as GET.
func TestHeadWhereverGet(t *testing.T) {
	t.Parallel()
	n := startReady(t)
	for _, path := range []string{protocol.PathInventory, protocol.PathStatus, "/healthz", "/readyz", "/metrics", n.mustPut([]byte("a"))} {
		get, head := n.do("GET", path, nil), n.do("HEAD", path, nil)
		if head.StatusCode != get.StatusCode || head.StatusCode != 200 || len(head.body) > 0 || head.Header.Get("Content-Type") != get.Header.Get("Content-Type") {
			t.Errorf("%s: GET %d, HEAD %d", path, get.StatusCode, head.StatusCode)
		}
		if a := n.do("DELETE", path, nil); a.StatusCode != 405 || !strings.HasPrefix(a.Header.Get("Allow"), "GET, HEAD") {
			t.Errorf("%s: DELETE is answered %d, Allow: %s", path, a.StatusCode, a.Header.Get("Allow"))
		}
	}
}

// TestPostInChunks: a body without a declared length is complete when its last chunk has
// arrived.
func TestPostInChunks(t *testing.T) {
	t.Parallel()
	n := startReady(t)
	plain := randomBytes(23, 100_000)
	req, err := http.NewRequest("POST", "http://"+n.Addr()+protocol.PathBlocks, io.MultiReader(bytes.NewReader(plain)))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := n.http.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusCreated || resp.Header.Get("Location") != pathOf(plain) {
		t.Errorf("%s, %s", resp.Status, resp.Header.Get("Location"))
	}
}

// TestWideWindows: no client gets zstd frames that some decoders cannot decode (RFC 9659).
// That holds for a block that was sent with such frames, and for an older file that has
// them.
func TestWideWindows(t *testing.T) {
	t.Parallel()
	var dir string
	n := startReady(t, func(c *Config) { dir = c.Data[0].Path })
	plain := bytes.Repeat([]byte("a squared building stone. "), 9<<20/26)
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(16<<20), zstd.WithSingleSegment(true))
	if err != nil {
		t.Fatal(err)
	}
	wide := enc.EncodeAll(plain, nil)
	if window, err := blockfile.WidestWindow(wide); err != nil || window <= protocol.MaxZstdWindow {
		t.Fatalf("the test's own window is %d, %v", window, err)
	}
	if a := n.do("PUT", pathOf(plain), wide, "Content-Encoding", "zstd"); a.StatusCode != http.StatusCreated {
		t.Fatalf("%d %s", a.StatusCode, a.body)
	}
	a := n.do("GET", pathOf(plain), nil, "Accept-Encoding", "zstd")
	if window, err := blockfile.WidestWindow(a.body); err != nil || window > protocol.MaxZstdWindow || !bytes.Equal(decompress(t, a.body), plain) {
		t.Errorf("a new block has a window of %d, %v", window, err)
	}
	head := blockfile.NewHeader(protocol.Version{Generation: 1, Counter: 60}, uint32(len(plain)), uint32(len(wide)), n.store.Cluster())
	begin := head.Encode()
	file := blockFile(t, dir, plain)
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, append(begin[:], wide...), 0o400); err != nil {
		t.Fatal(err)
	}
	a = n.do("GET", pathOf(plain), nil, "Accept-Encoding", "zstd")
	if a.StatusCode != 200 || a.Header.Get("Content-Encoding") != "" || !bytes.Equal(a.body, plain) {
		t.Errorf("a file of before came as %q, %d bytes", a.Header.Get("Content-Encoding"), len(a.body))
	}
	a = n.do("HEAD", pathOf(plain), nil, "Accept-Encoding", "zstd")
	if a.Header.Get("Content-Encoding") != "" || a.Header.Get("Content-Length") != strconv.Itoa(len(plain)) {
		t.Errorf("HEAD of it: %v", a.Header)
	}
	n.wantNoLease()
}
