package s3_test

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/minio/crc64nvme"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
)

func crc64Of(text string) string {
	h := crc64nvme.New()
	h.Write([]byte(text))
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}

// testPartChecksums: the object gets the checksum that its upload asks for, however its parts came.
func testPartChecksums(t *testing.T, w *world) {
	w.must(200, "PUT", "/part-sums", "")
	const path, header = "/part-sums/name", "X-Amz-Checksum-Crc64nvme"
	first := strings.Repeat("x", partSize)
	w.must(200, "PUT", "/part-sums/first", first, header, crc64Of(first))
	w.must(200, "PUT", "/part-sums/long", "oh hello", header, crc64Of("oh hello"))
	w.must(200, "PUT", "/part-sums/plain", "hello")
	want := crc64Of(first + "hello")
	for name, c := range map[string]struct {
		body   string
		header []string
	}{
		"the same checksum": {"hello", []string{header, crc64Of("hello")}},
		"no checksum":       {"hello", nil},
		"another checksum":  {"hello", []string{"X-Amz-Checksum-Crc32", "NhCmhg=="}},
		"a copy":            {"", []string{"X-Amz-Copy-Source", "part-sums/plain"}},
		"a range":           {"", []string{"X-Amz-Copy-Source", "part-sums/long", "X-Amz-Copy-Source-Range", "bytes=3-7"}},
	} {
		id := w.beginUpload(path, "X-Amz-Checksum-Algorithm", "CRC64NVME")
		w.putPart(path, id, 1, "", "X-Amz-Copy-Source", "part-sums/first")
		w.putPart(path, id, 2, c.body, c.header...)
		listed := w.must(200, "GET", path+"?uploadId="+id, "").body
		if !strings.Contains(listed, crc64Of("hello")) {
			t.Errorf("%s: %s", name, listed)
		}
		w.must(200, "POST", path+"?uploadId="+id, "<CompleteMultipartUpload><Part>"+between(listed, "<Part>", "</ListPartsResult>")+"</CompleteMultipartUpload>", header, want)
		// A copy right after the completion finds the object.
		w.must(200, "PUT", "/part-sums/copy", "", "X-Amz-Copy-Source", path)
		if got := w.must(200, "HEAD", "/part-sums/copy", "", "X-Amz-Checksum-Mode", "ENABLED").header; got.Get(header) != want {
			t.Errorf("%s: %v, not %s", name, got, want)
		}
	}
}

// testLongestCompletion: the gateway reads a list of 10,000 parts with the longest checksum.
func testLongestCompletion(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	w.must(200, "PUT", "/longest", "")
	var parts strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&parts, "  <Part>\n    <PartNumber>%d</PartNumber>\n    <ETag>&quot;%032d&quot;</ETag>\n    <ChecksumSHA512>%088d</ChecksumSHA512>\n  </Part>\n", i+1, 0, 0)
	}
	got := w.do("POST", "/longest/name?uploadId="+w.beginUpload("/longest/name"), "<CompleteMultipartUpload>"+parts.String()+"</CompleteMultipartUpload>")
	if got.code() != "InvalidPart" {
		t.Error(got.body)
	}
}

// testPartOfReplacedSource: a part copy begins again if its source is replaced.
func testPartOfReplacedSource(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	w.must(200, "PUT", "/part-race", "")
	w.must(200, "PUT", "/part-race/source", "x")
	id := w.beginUpload("/part-race/name")
	for range 20 {
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() { w.do("PUT", "/part-race/source", "x") })
			wg.Go(func() {
				if got := w.do("PUT", "/part-race/name?partNumber=1&uploadId="+id, "", "X-Amz-Copy-Source", "part-race/source"); got.status != 200 {
					t.Error(got.body)
				}
			})
		}
		wg.Wait()
	}
}

// hookedConn calls before ahead of each write.
type hookedConn struct {
	net.Conn
	before func()
}

func (c hookedConn) Write(p []byte) (int, error) {
	c.before()
	return c.Conn.Write(p)
}

// TestPartOfBusySource: the source is replaced before each request of the gateway to the cluster.
func TestPartOfBusySource(t *testing.T) {
	w := newWorld(t)
	w.must(200, "PUT", "/busy", "")
	id := w.beginUpload("/busy/name", "X-Amz-Checksum-Algorithm", "CRC32")
	replace := func() { _, _ = w.c.Put(t.Context(), "busy", "source", strings.NewReader("0123456789")) }
	busy := *w
	busy.c = w.cluster.Open(wrapConns(client.Config{}, func(c net.Conn) net.Conn { return hookedConn{c, replace} }))
	busy.server = busy.serve(s3.Config{})
	for bytes, want := range map[string]string{"": "0123456789", "bytes=2-4": "234"} {
		got := busy.must(200, "PUT", "/busy/name?partNumber=1&uploadId="+id, "", "X-Amz-Copy-Source", "busy/source", "X-Amz-Copy-Source-Range", bytes)
		sum := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(want)))
		w.has(got, fmt.Sprintf("%x", md5.Sum([]byte(want))), "<ChecksumCRC32>"+base64.StdEncoding.EncodeToString(sum))
		w.has(w.must(200, "GET", "/busy/name?uploadId="+id, ""), fmt.Sprintf("<Size>%d<", len(want)))
	}
}

// TestLatePartUnderQuota aborts the multipart upload before the gateway's first write to the cluster, then before its
// second, and so on, until the part is stored first.
func TestLatePartUnderQuota(t *testing.T) {
	const path, maxWrites = "/quota-late/a", 100
	w := newWorld(t)
	w.limitedBucket("quota-late", 100)
	w.must(200, "PUT", "/quota-late/source", "x")
	var beforeWrite atomic.Value
	beforeWrite.Store(func() {})
	hooked := *w
	hooked.c = w.cluster.Open(wrapConns(client.Config{}, func(c net.Conn) net.Conn {
		return hookedConn{c, func() { beforeWrite.Load().(func())() }}
	}))
	hooked.server = hooked.serve(s3.Config{})
	for body, header := range map[string][]string{"x": nil, "": {"X-Amz-Copy-Source", "quota-late/source"}} {
		var got reply
		for n := int64(1); got.status != 200; n++ {
			id := w.beginUpload(path)
			abort := sync.OnceValue(func() reply { return w.do("DELETE", path+"?uploadId="+id, "") })
			var writes atomic.Int64
			beforeWrite.Store(func() {
				if writes.Add(1) == n {
					abort()
				}
			})
			got = hooked.do("PUT", path+"?partNumber=1&uploadId="+id, body, header...)
			if abort().status != 204 || got.status != 200 && got.code() != "NoSuchUpload" || n == maxWrites {
				t.Fatalf("abort before write %d: status %d; the part with %q gets %d: %s", n, abort().status, header, got.status, got.body)
			}
			w.mustLeaveNothing(id)
		}
	}
}
