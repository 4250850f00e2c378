package s3_test

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	sseHeader      = "X-Amz-Server-Side-Encryption"
	customerHeader = sseHeader + "-Customer-"
	leastPart      = 5 << 20
)

// sseKey is a key of SSE-C. The empty one stands for none.
type sseKey string

const (
	redKey  sseKey = "red-key-of-exactly-32-bytes-long"
	blueKey sseKey = "blue-key-of-exactly-32-bytes-too"
)

func base64Of(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

func (k sseKey) md5() string {
	sum := md5.Sum([]byte(k))
	return base64Of(sum[:])
}

func (k sseKey) headers(prefix string, more []string) []string {
	if k == "" {
		return more
	}
	return append([]string{prefix + "Algorithm", "AES256", prefix + "Key", base64Of([]byte(k)), prefix + "Key-Md5", k.md5()}, more...)
}

// and returns the headers of the key, followed by more.
func (k sseKey) and(more ...string) []string { return k.headers(customerHeader, more) }

// from returns the headers of a copy whose source has this key, followed by more.
func (k sseKey) from(source string, more ...string) []string {
	return k.headers("X-Amz-Copy-Source-Server-Side-Encryption-Customer-", append([]string{"X-Amz-Copy-Source", source}, more...))
}

// overTLS returns the world whose client reaches the same gateway by HTTPS.
func (w *world) overTLS() *world {
	secure := *w
	secure.server = httptest.NewTLSServer(w.server.Config.Handler)
	w.t.Cleanup(secure.server.Close)
	return &secure
}

func (w *world) mustRead(key sseKey, path, want string, header ...string) reply {
	w.t.Helper()
	got := w.do("GET", path, "", key.and(header...)...)
	if got.status >= 300 || got.body != want {
		w.t.Fatalf("GET %s %v: status %d and %d bytes, not %d: %.300q", path, header, got.status, len(got.body), len(want), got.body)
	}
	return got
}

// putInParts stores content in two parts.
func (w *world) putInParts(key sseKey, path, content string) {
	w.t.Helper()
	id := w.beginUpload(path, key.and()...)
	w.must(200, "POST", path+"?uploadId="+id, completion(w.putPart(path, id, 1, content[:leastPart+1], key.and()...), w.putPart(path, id, 2, content[leastPart+1:], key.and()...)))
}

// storedAs returns an object as the cluster has it.
func (w *world) storedAs(bucket, name string) (client.Object, string) {
	w.t.Helper()
	r, err := w.c.Get(w.t.Context(), bucket, name, client.Ciphertext())
	if err != nil {
		w.t.Fatal(err)
	}
	defer r.Close()
	stored, err := io.ReadAll(r)
	return w.check(r.Object(), err), string(stored)
}

func TestCustomerKeys(t *testing.T) {
	newWorld(t).overTLS().run(map[string]func(*testing.T, *world){
		"RoundTrip": testKeyRoundTrip, "Secrets": testKeySecrets, "Refusals": testKeyRefusals, "Proxy": testKeyBehindProxy, "Multipart": testKeyMultipart,
		"Checksums": testKeyPartChecksums, "Copies": testKeyCopies, "PartCopies": testKeyPartCopies, "Paths": testKeyPaths, "OtherReaders": testKeyOtherReaders,
		"Rotation": testKeyRotationMeetsACopy, "Damage": testKeyDamage, "FormsAndURLs": testKeyFormsAndURLs,
	})
}

func testKeyRoundTrip(t *testing.T, w *world) {
	w.must(200, "PUT", "/round", "")
	for _, size := range []int{0, 1, 64 << 10, 2<<20 + 3} {
		content, path := text(size), fmt.Sprint("/round/", size)
		put := w.must(200, "PUT", path, content, redKey.and("X-Amz-Meta-Color", "red", "X-Amz-Checksum-Crc64nvme", crc64Of(content))...)
		told := []string{customerHeader + "Algorithm", "AES256", customerHeader + "Key-Md5", redKey.md5(), sseHeader, "", "Etag", put.header.Get("Etag"), "X-Amz-Checksum-Crc64nvme", crc64Of(content)}
		w.hasHeaders(put, told...)
		told = append(told, "Content-Length", fmt.Sprint(size), "X-Amz-Meta-Color", "red")
		w.hasHeaders(w.mustRead(redKey, path, content, "X-Amz-Checksum-Mode", "ENABLED"), told...)
		w.hasHeaders(w.must(200, "HEAD", path, "", redKey.and("X-Amz-Checksum-Mode", "ENABLED")...), told...)
		w.mustRead(redKey, path+"?partNumber=1", content)
		w.has(w.must(200, "GET", path+"?attributes", "", redKey.and("X-Amz-Object-Attributes", "ObjectSize,Checksum")...), fmt.Sprintf("<ObjectSize>%d<", size), crc64Of(content))
		for _, listing := range []string{"list-type=2", "versions"} {
			w.has(w.must(200, "GET", fmt.Sprintf("/round?%s&prefix=%d", listing, size), ""), fmt.Sprintf("<Size>%d<", size))
		}
		w.must(304, "GET", path, "", redKey.and("If-None-Match", put.header.Get("Etag"))...)
		w.must(416, "GET", path, "", redKey.and("Range", fmt.Sprintf("bytes=%d-", size))...)
	}
	const size = 2<<20 + 3
	content, path := text(size), fmt.Sprint("/round/", size)
	w.hasHeaders(w.mustRead(redKey, path, content[65535:1<<20+1], "Range", "bytes=65535-1048576"), "Content-Range", fmt.Sprint("bytes 65535-1048576/", size))
	w.mustRead(redKey, path, content[size-5:], "Range", "bytes=-5")
	w.mustRead(redKey, path, content[size-1:], "Range", fmt.Sprintf("bytes=%d-%d", size-1, size+20))
	w.mustRead(redKey, path, content, "Range", "bytes=0-1", "If-Range", `"other"`)
	w.refusesWith("BadDigest", "PUT", path, "other", redKey.and("X-Amz-Checksum-Crc64nvme", crc64Of("content"))...)
	w.refusesWith("BadDigest", "PUT", path, "other", redKey.and("Content-Md5", redKey.md5())...)
	w.mustRead(redKey, path, content)
}

// testKeySecrets: neither the cluster nor the log gets the key, the content or a digest of either.
func testKeySecrets(t *testing.T, w *world) {
	var log bytes.Buffer // The handler has a lock.
	w.server = w.serve(s3.Config{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	w = w.overTLS()
	content := strings.Repeat("planted ", 100)
	etag, sum := md5.Sum([]byte(content)), sha256.Sum256([]byte(content))
	withSum := redKey.and("X-Amz-Checksum-Sha256", base64Of(sum[:]))
	w.must(200, "PUT", "/secrets", "")
	w.must(200, "PUT", "/secrets/a", content, withSum...)
	w.must(200, "PUT", "/secrets/b", content, withSum...)
	id := w.beginUpload("/secrets/c", redKey.and("X-Amz-Checksum-Algorithm", "SHA256")...)
	parts := completion(w.putPart("/secrets/c", id, 1, content, withSum...))
	seen := ""
	look := func(bucket string) {
		for e, err := range w.c.List(t.Context(), bucket) {
			o, stored := w.storedAs(bucket, w.check(e.Object, err).Name)
			seen += fmt.Sprint(o, stored)
		}
	}
	look(s3.StateBucket)
	w.must(200, "POST", "/secrets/c?uploadId="+id, parts, redKey.and()...)
	look("secrets")
	seen += w.must(400, "GET", "/secrets/a", "", blueKey.and()...).body
	seen += w.must(400, "PUT", "/secrets/a", "", redKey.and(customerHeader+"Algorithm", base64Of([]byte(redKey)))...).body
	w.refusesWith("BadDigest", "PUT", "/secrets/a", content, redKey.and("X-Amz-Checksum-Sha256", base64Of(make([]byte, sha256.Size)))...)
	w.responses(w.postForm("secrets", fmt.Sprintf(`, ["eq", %q, %q]`, customerHeader+"Key", base64Of([]byte(redKey))), redKey.and()...), 400, "InvalidPolicyDocument")
	w.server.Close()
	for _, secret := range []string{
		"planted", string(redKey), base64Of([]byte(redKey)), base64Of([]byte(blueKey)), redKey.md5(), hex.EncodeToString(etag[:]), base64Of(sum[:]), protocol.HashOf([]byte(content)).String(),
	} {
		if before, _, found := strings.Cut(seen+log.String(), secret); found {
			t.Errorf("%q is kept, after %q", secret, before[max(0, len(before)-300):])
		}
	}
	a, storedA := w.storedAs("secrets", "a")
	b, storedB := w.storedAs("secrets", "b")
	if c, _ := w.storedAs("secrets", "c"); storedA[:16] == storedB[:16] || a.UserMetadata[protocol.ETagKey] == b.UserMetadata[protocol.ETagKey] || c.UserMetadata["s3:signer"] != "" {
		t.Errorf("equal content looks equal, or the signer has outlived its upload: %v %v %v", a, b, c)
	}
	if !strings.Contains(seen, "s3:signer") || !strings.Contains(log.String(), "is not the key") {
		t.Error("the test has not seen the upload or the log")
	}
}

func testKeyRefusals(t *testing.T, w *world) {
	w.must(200, "PUT", "/refused", "")
	w.must(200, "PUT", "/refused/red", "content", redKey.and()...)
	w.must(200, "PUT", "/refused/plain", "content")
	for _, read := range [][]string{{"GET", ""}, {"HEAD", ""}, {"GET", "", "Range", "bytes=0-1"}, {"GET", "", "Range", "bytes=99-"}, {"GET", "?partNumber=1"}, {"GET", "?attributes", "X-Amz-Object-Attributes", "ETag"}} {
		w.must(400, read[0], "/refused/red"+read[1], "", read[2:]...)
		w.must(400, read[0], "/refused/red"+read[1], "", blueKey.and(read[2:]...)...)
		w.must(400, read[0], "/refused/plain"+read[1], "", redKey.and(read[2:]...)...)
		w.must(404, read[0], "/refused/none"+read[1], "", redKey.and(read[2:]...)...)
	}
	for _, header := range [][]string{
		redKey.and()[2:], redKey.and()[:4], redKey.and()[:2], sseKey("short").and(), redKey.and(customerHeader+"Key-Md5", blueKey.md5()),
		redKey.and(customerHeader+"Algorithm", "AES128"), redKey.and(sseHeader, "AES256"),
		{sseHeader, "rot13"},
		{sseHeader + "-Aws-Kms-Key-Id", "k"},
	} {
		w.refusesWith("InvalidArgument", "PUT", "/refused/plain", "other", header...)
	}
	w.has(w.refusesWith("NotImplemented", "PUT", "/refused/plain", "other", sseHeader, "aws:kms"), "SSE-S3")

	// An empty header before the real one must not make the put a plain one.
	r := w.request("PUT", "/refused/plain", "other", customerHeader+"Key", ","+base64Of([]byte(redKey)))
	sign(r, w.key, time.Now(), "")
	r.Header[customerHeader+"Key"] = []string{"", base64Of([]byte(redKey))}
	response, err := w.server.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != 400 {
		t.Errorf("a key behind an empty header gets the status %d", response.StatusCode)
	}
	w.mustRead("", "/refused/plain", "content")
}

// testKeyBehindProxy: only a trusted proxy can say that the client has used HTTPS.
func testKeyBehindProxy(t *testing.T, w *world) {
	w.must(200, "PUT", "/proxied", "")
	proxies, err := s3.ParseProxies([]string{"127.0.0.1", "::1"})
	if err != nil {
		t.Fatal(err)
	}
	w.server = w.serve(s3.Config{})
	w.has(w.refusesWith("InvalidRequest", "PUT", "/proxied/a", "content", redKey.and("X-Forwarded-Proto", "https")...), "HTTPS")
	w.server = w.serve(s3.Config{TrustedProxies: proxies})
	w.refusesWith("InvalidRequest", "PUT", "/proxied/a", "content", redKey.and("X-Forwarded-Proto", "http")...)
	w.must(200, "PUT", "/proxied/a", "content", redKey.and("X-Forwarded-Proto", "https")...)
	w.refusesWith("InvalidRequest", "GET", "/proxied/a", "", redKey.and()...)
	w.refusesWith("InvalidRequest", "PUT", "/proxied/b", "", redKey.from("proxied/a")...)
}

func testKeyMultipart(t *testing.T, w *world) {
	const path = "/joined/a"
	w.must(200, "PUT", "/joined", "")
	first, last := text(leastPart+7), text(70_000)
	id, plainID := w.beginUpload(path, redKey.and()...), w.beginUpload(path)
	w.refusesWith("InvalidRequest", "PUT", path+"?partNumber=1&uploadId="+id, "plain")
	w.refusesWith("InvalidArgument", "PUT", path+"?partNumber=1&uploadId="+id, "blue", blueKey.and()...)
	w.refusesWith("InvalidRequest", "PUT", path+"?partNumber=1&uploadId="+plainID, "red", redKey.and()...)
	list := func(etag2, etag7 string) string {
		return strings.NewReplacer(">1<", ">2<", ">2<", ">7<").Replace(completion(etag2, etag7))
	}
	// The tags do not count for the least size of a part.
	short, before := w.putPart(path, id, 2, first[:leastPart-1], redKey.and()...), w.putPart(path, id, 7, last, redKey.and()...)
	w.refusesWith("EntityTooSmall", "POST", path+"?uploadId="+id, list(short, before))
	_, storedBefore := w.storedAs(s3.StateBucket, "part/"+id+"/00007")
	etag2, etag7 := w.putPart(path, id, 2, first, redKey.and()...), w.putPart(path, id, 7, last, redKey.and()...)
	if _, stored := w.storedAs(s3.StateBucket, "part/"+id+"/00007"); stored[:16] == storedBefore[:16] {
		t.Error("a part that is sent again has the same key")
	}
	w.has(w.must(200, "GET", path+"?uploadId="+id, ""), fmt.Sprintf("<Size>%d<", len(first)), "<Size>70000<")
	w.refusesWith("InvalidPart", "POST", path+"?uploadId="+id, list(etag2, before))
	w.refusesWith("InvalidArgument", "POST", path+"?uploadId="+id, list(etag2, etag7), blueKey.and()...)
	for range 2 {
		w.hasHeaders(w.must(200, "POST", path+"?uploadId="+id, list(etag2, etag7), "X-Amz-Mp-Object-Size", fmt.Sprint(len(first+last))), customerHeader+"Algorithm", "AES256")
	}
	w.mustRead(redKey, path, first+last)
	w.mustRead(redKey, path, first[leastPart:]+last[:3], "Range", fmt.Sprintf("bytes=%d-%d", leastPart, leastPart+9))
	w.mustRead(redKey, path, last[69_990:], "Range", "bytes=-10")
	w.hasHeaders(w.mustRead(redKey, path+"?partNumber=2", last), "X-Amz-Mp-Parts-Count", "2")
	w.hasHeaders(w.must(206, "HEAD", path+"?partNumber=1", "", redKey.and()...), "Content-Length", fmt.Sprint(len(first)))
	w.has(w.must(200, "GET", path+"?attributes", "", redKey.and("X-Amz-Object-Attributes", "ObjectParts")...), "<PartsCount>2<", "<Size>70000<")
	w.has(w.must(200, "GET", "/joined", ""), fmt.Sprintf("<Size>%d<", len(first+last)))
	w.must(204, "DELETE", path+"?uploadId="+plainID, "")
	w.mustLeaveNothing(id)

	for _, content := range []string{"", "small"} {
		id = w.beginUpload(path, redKey.and()...)
		w.must(200, "POST", path+"?uploadId="+id, completion(w.putPart(path, id, 1, content, redKey.and()...)))
		w.mustRead(redKey, path, content)
	}
}

func testKeyPartChecksums(_ *testing.T, w *world) {
	const path, sumHeader = "/summed/a", "X-Amz-Checksum-Crc64nvme"
	w.must(200, "PUT", "/summed", "")
	id := w.beginUpload(path, redKey.and("X-Amz-Checksum-Algorithm", "CRC64NVME")...)
	part := w.must(200, "PUT", path+"?partNumber=1&uploadId="+id, "content", redKey.and()...)
	w.hasHeaders(part, sumHeader, crc64Of("content"))
	w.has(w.must(200, "GET", path+"?uploadId="+id, "", redKey.and()...), crc64Of("content"))
	w.lacks(w.must(200, "GET", path+"?uploadId="+id, ""), crc64Of("content"))
	list := func(content string) string {
		return strings.Replace(completion(part.header.Get("Etag")), "</ETag>", "</ETag><ChecksumCRC64NVME>"+crc64Of(content)+"</ChecksumCRC64NVME>", 1)
	}
	w.has(w.refusesWith("InvalidRequest", "POST", path+"?uploadId="+id, list("content")), "send its key")
	w.refusesWith("InvalidPart", "POST", path+"?uploadId="+id, list("other"), redKey.and()...)
	w.refusesWith("BadDigest", "POST", path+"?uploadId="+id, list("content"), redKey.and(sumHeader, crc64Of("other"))...)
	for range 2 {
		w.has(w.must(200, "POST", path+"?uploadId="+id, list("content"), redKey.and(sumHeader, crc64Of("content"))...), crc64Of("content"))
	}
	w.hasHeaders(w.mustRead(redKey, path, "content", "X-Amz-Checksum-Mode", "ENABLED"), sumHeader, crc64Of("content"))
	hasPartSum := func(path string) {
		w.has(w.must(200, "GET", path+"?attributes", "", redKey.and("X-Amz-Object-Attributes", "ObjectParts")...), crc64Of("content"))
		w.hasHeaders(w.mustRead(redKey, path+"?partNumber=1", "content", "X-Amz-Checksum-Mode", "ENABLED"), sumHeader, crc64Of("content"))
	}
	hasPartSum(path)
	sum, _ := base64.StdEncoding.DecodeString(crc64Of("content"))
	o, _ := w.storedAs("summed", "a")
	if table, _ := base64.StdEncoding.DecodeString(o.UserMetadata[protocol.PartTableKey]); len(table) == 0 || bytes.Contains(table, sum) {
		w.t.Errorf("the table of parts is missing, or not encrypted: %q", table)
	}

	// With so much metadata, the table is an object of its own.
	id = w.beginUpload(path, redKey.and("X-Amz-Checksum-Algorithm", "CRC64NVME", "X-Amz-Meta-Long", strings.Repeat("x", 2000))...)
	w.must(200, "POST", path+"?uploadId="+id, completion(w.putPart(path, id, 1, "content", redKey.and()...)), redKey.and()...)
	w.must(200, "PUT", "/summed/copy", "", redKey.and(redKey.from("summed/a")...)...)
	hasPartSum(path)
	hasPartSum("/summed/copy")

	// An upload that began without an algorithm needs no key, whatever checksums the client hands back.
	id = w.beginUpload(path, redKey.and()...)
	part = w.must(200, "PUT", path+"?partNumber=1&uploadId="+id, "other", redKey.and(sumHeader, crc64Of("other"))...)
	for range 2 {
		w.must(200, "POST", path+"?uploadId="+id, list("other"))
	}
	w.mustRead(redKey, path, "other")
}

func testKeyCopies(t *testing.T, w *world) {
	w.must(200, "PUT", "/rekeyed", "")
	for _, content := range []string{"", text(200_000)} {
		for _, from := range []sseKey{"", redKey} {
			w.must(200, "PUT", "/rekeyed/from", content, from.and("X-Amz-Meta-Color", "red", "X-Amz-Checksum-Crc64nvme", crc64Of(content))...)
			for _, to := range []sseKey{"", redKey, blueKey} {
				for directive, color := range map[string]string{"COPY": "red", "REPLACE": ""} {
					w.has(w.must(200, "PUT", "/rekeyed/to", "", to.and(from.from("rekeyed/from", "X-Amz-Metadata-Directive", directive)...)...), crc64Of(content))
					got := w.mustRead(to, "/rekeyed/to", content, "X-Amz-Checksum-Mode", "ENABLED")
					w.hasHeaders(got, "X-Amz-Meta-Color", color, "X-Amz-Checksum-Crc64nvme", crc64Of(content))
					if isMD5 := got.header.Get("Etag") == fmt.Sprintf(`"%x"`, md5.Sum([]byte(content))); isMD5 != (to == "") {
						t.Errorf("from %q to %q: the ETag is %s", from, to, got.header.Get("Etag"))
					}
					_, source := w.storedAs("rekeyed", "from")
					if _, copied := w.storedAs("rekeyed", "to"); (source == copied) != (from == to) {
						t.Errorf("from %q to %q: the stored bytes are the same: %v", from, to, from != to)
					}
				}
			}
		}
	}
	w.refusesWith("InvalidRequest", "PUT", "/rekeyed/to", "", "X-Amz-Copy-Source", "rekeyed/from")
	w.refusesWith("InvalidRequest", "PUT", "/rekeyed/to", "", redKey.and("X-Amz-Copy-Source", "rekeyed/from")...)
	w.refusesWith("InvalidArgument", "PUT", "/rekeyed/to", "", blueKey.and(blueKey.from("rekeyed/from")...)...)
	w.refusesWith("NoSuchKey", "PUT", "/rekeyed/to", "", redKey.from("rekeyed/none")...)
	w.refusesWith("PreconditionFailed", "PUT", "/rekeyed/to", "", redKey.from("rekeyed/from", "X-Amz-Copy-Source-If-Match", "other")...)
	w.has(w.must(200, "PUT", "/rekeyed/to", "", redKey.and(redKey.from("rekeyed/from", "X-Amz-Checksum-Algorithm", "SHA1")...)...), "<ChecksumSHA1>")

	// A copy to the object's own name rotates its key.
	long := text(leastPart + 100)
	w.putInParts(redKey, "/rekeyed/long", long)
	w.must(200, "PUT", "/rekeyed/long", "", blueKey.and(redKey.from("rekeyed/long")...)...)
	w.mustRead(blueKey, "/rekeyed/long", long)
	w.must(400, "GET", "/rekeyed/long", "", redKey.and()...)
}

// testKeyRotationMeetsACopy: other programs copy an object to its own name too. A client that is told of success may
// destroy its old key.
func testKeyRotationMeetsACopy(t *testing.T, w *world) {
	const path = "/raced/a"
	content := text(1 << 20)
	w.must(200, "PUT", "/raced", "")
	wait.Until(t, "a rotation loses the race", func() bool {
		w.must(200, "PUT", path, content, redKey.and()...)
		var copying sync.WaitGroup
		var rotated atomic.Bool
		copying.Go(func() {
			for !rotated.Load() {
				_, _ = w.c.Copy(t.Context(), client.Source{Bucket: "raced", Name: "a"}, "raced", "a") // It may lose too.
			}
		})
		got := w.do("PUT", path, "", blueKey.and(redKey.from(path)...)...)
		rotated.Store(true)
		copying.Wait()
		if got.status == 200 {
			w.mustRead(blueKey, path, content)
			return false
		}
		w.responses(got, 409, "ConditionalRequestConflict")
		w.mustRead(redKey, path, content)
		return strings.Contains(got.body, "old key")
	})
}

func testKeyPartCopies(_ *testing.T, w *world) {
	const path = "/cut/to"
	w.must(200, "PUT", "/cut", "")
	content := text(leastPart + 100)
	for _, keys := range [][2]sseKey{{"", redKey}, {redKey, ""}, {redKey, redKey}, {redKey, blueKey}} {
		from, to := keys[0], keys[1]
		w.putInParts(from, "/cut/from", content)
		id := w.beginUpload(path, to.and()...)
		part := path + "?partNumber=1&uploadId=" + id
		w.refusesWith("InvalidRange", "PUT", part, "", to.and(from.from("cut/from", "X-Amz-Copy-Source-Range", fmt.Sprint("bytes=0-", len(content)))...)...)
		w.refusesWith("InvalidRequest", "PUT", part, "", "X-Amz-Copy-Source", "cut/from")
		w.must(200, "PUT", part, "", to.and(from.from("cut/from", "X-Amz-Copy-Source-Range", fmt.Sprintf("bytes=%d-%d", leastPart-5, leastPart+9))...)...)
		w.must(200, "POST", path+"?uploadId="+id, completion(w.listETags(path, id)...))
		w.mustRead(to, path, content[leastPart-5:leastPart+10])
	}
}

// testKeyPaths: whatever copies an object without its key keeps it readable.
func testKeyPaths(t *testing.T, w *world) {
	ctx, content := t.Context(), text(leastPart+100)
	done := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	await := func(job client.Version, err error) { done(nil, err); done(w.c.WaitPrefix(ctx, job, nil)) }
	done(w.c.CreateBucket(ctx, "paths", client.BucketChange{TrashKeep: new(time.Hour)}))
	done(w.c.CreateBucket(ctx, "kept", client.BucketChange{Versioning: client.VersioningEnabled}))
	w.putInParts(redKey, "/paths/a/1", content)
	w.publish("paths", "paths-then")
	past, err := w.c.Snapshot(ctx, "paths", "paths-then")
	done(nil, err)
	source := client.Source{Bucket: "paths", Name: "a/1"}
	copied := w.check(w.c.Copy(ctx, source, "kept", "copied", client.WithUserMetadata(map[string]string{"new": "metadata"})))
	w.must(200, "PUT", "/kept/copied", "newer", blueKey.and()...)
	await(w.c.CopyPrefix(ctx, "paths", "a/", "paths", "b/"))
	done(w.c.Move(ctx, client.Source{Bucket: "paths", Name: "b/1"}, "kept", "moved"))
	w.must(204, "DELETE", "/paths/a/1", "")
	await(w.c.CopyPast(ctx, "paths", "a/", past.At, "kept", "past/"))
	await(w.c.ForkBucket(ctx, "paths", "paths-fork", client.Fork{At: past.At}))
	done(w.c.Undelete(ctx, "paths", "a/1"))
	for _, path := range []string{"/paths-then/a/1?", "/kept/copied?versionId=" + copied.VersionID + "&", "/kept/moved?", "/kept/past/1?", "/paths-fork/a/1?", "/paths/a/1?"} {
		w.mustRead(redKey, path+"partNumber=2", content[leastPart+1:])
	}
	w.must(200, "PUT", "/paths/old", "", redKey.from("kept/copied?versionId="+copied.VersionID)...)
	w.mustRead("", "/paths/old", content)

	site := newWorld(t).overTLS()
	done(site.c.Pull(ctx, w.c, source, "paths", "a/1", nil))
	site.mustRead(redKey, "/paths/a/1", content)
}

// testKeyOtherReaders: nobody takes ciphertext for content, or makes a copy without the mark.
func testKeyOtherReaders(t *testing.T, w *world) {
	ctx, source := t.Context(), client.Source{Bucket: "others", Name: "a"}
	w.must(200, "PUT", "/others", "")
	w.must(200, "PUT", "/others/a", "content", redKey.and()...)
	id := w.beginUpload("/others/b", redKey.and()...)
	errOf := func(_ any, err error) error { return err }
	// A released SDK or gateway sends such lookups.
	lookUp := func(bucket, name string, statOnly bool) error {
		return w.c.Ask(ctx, protocol.PathLookup, &pb.LookupRequest{Bucket: bucket, Name: name, StatOnly: statOnly}, &pb.LookupAnswer{})
	}
	for what, err := range map[string]error{
		"Get":             errOf(w.c.Get(ctx, "others", "a")),
		"FS":              errOf(fs.ReadFile(w.c.FS(ctx, "others"), "a")),
		"Compose":         errOf(w.c.Compose(ctx, "others", "copy", []client.Source{source})),
		"Copy of a range": errOf(w.c.Copy(ctx, client.Source{Bucket: "others", Name: "a", Length: 3}, "others", "copy")),
		"released Get":    lookUp("others", "a", false),
		"released Stat":   lookUp("others", "a", true),
		"released upload": lookUp(s3.StateBucket, "upload/others/b  "+id, true),
	} {
		if e, typed := errors.AsType[*protocol.Error](err); !typed || e.Kind != protocol.Unsupported || !strings.Contains(e.Detail, "SSE-C") {
			t.Errorf("%s: %v", what, err)
		}
	}
	w.must(404, "HEAD", "/others/copy", "")
	w.must(204, "DELETE", "/others/b?uploadId="+id, "")

	o := w.check(w.c.Stat(ctx, "others", "a"))
	w.check(w.c.Put(ctx, "others", "a", strings.NewReader("plain"), client.WithUserMetadata(o.UserMetadata)))
	w.mustRead("", "/others/a", "plain")
}

// testKeyDamage: bytes that are changed in the cluster end the response. Package ssec tests all kinds of changes.
func testKeyDamage(t *testing.T, w *world) {
	w.must(200, "PUT", "/damaged", "")
	content := text(200_000)
	w.must(200, "PUT", "/damaged/a", content, redKey.and()...)
	o, stored := w.storedAs("damaged", "a")
	replace := func(with string) {
		w.check(w.c.Put(t.Context(), "damaged", "a", strings.NewReader(with), client.WithFinalMetadata(func() (map[string]string, error) { return maps.Clone(o.UserMetadata), nil })))
	}
	for _, other := range []string{stored[:65552], stored[1:] + "x"} {
		replace(other)
		w.refusesWith("InternalError", "GET", "/damaged/a", "", redKey.and()...)
		w.refusesWith("InternalError", "PUT", "/damaged/b", "", redKey.from("damaged/a")...)
	}
	replace(stored[:len(stored)-16] + strings.Repeat("x", 16))
	r := w.request("GET", "/damaged/a", "", redKey.and()...)
	sign(r, w.key, time.Now(), "")
	response, err := w.server.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if got, err := io.ReadAll(response.Body); err == nil || !strings.HasPrefix(content, string(got)) {
		t.Errorf("a damaged end gives %d bytes and %v", len(got), err)
	}
}

func testKeyFormsAndURLs(_ *testing.T, w *world) {
	w.must(200, "PUT", "/browser", "")
	conditions, signed, query := "", "", url.Values{}
	for pair := range slices.Chunk(redKey.and(), 2) {
		conditions += fmt.Sprintf(`, {%q: %q}`, strings.ToLower(pair[0]), pair[1])
		signed += strings.ToLower(pair[0]) + ":" + pair[1] + "\n"
		query.Set(strings.ToLower(pair[0]), pair[1])
	}
	form := w.postForm("browser", conditions, redKey.and()...)
	w.responses(form, 204, "")
	w.hasHeaders(form, customerHeader+"Key-Md5", redKey.md5())
	w.must(400, "GET", "/browser/form", "")
	link := "/browser/form?" + w.linkV2("GET", time.Hour, signed+"/browser/form")
	w.has(w.anonymous("GET", link, "", redKey.and()...), "content")
	w.responses(w.anonymous("GET", link+"&"+query.Encode(), ""), 200, "")

	// The key may come later, but only for a URL that signs the algorithm.
	algorithm := strings.ToLower(customerHeader) + "algorithm"
	at, _ := url.Parse(w.server.URL + "/browser/form")
	for status, signs := range map[int][2]string{200: {algorithm + ":AES256\n", algorithm + "=AES256"}, 403: {}} {
		at.RawQuery = signs[1]
		for _, method := range []string{"PUT", "GET"} {
			v2 := "/browser/form?" + w.linkV2(method, time.Hour, signs[0]+"/browser/form")
			v4 := strings.TrimPrefix(sigv4.Presign(method, *at, w.key.ID, w.key.Secret, s3.DefaultRegion, time.Now(), time.Hour), w.server.URL)
			for _, got := range []reply{w.anonymous(method, v2, "", redKey.and()...), w.anonymous(method, v4, "", redKey.and()...), w.anonymous(method, v4, "", redKey.and()[2:]...)} {
				if got.status != status {
					w.t.Errorf("%s with a URL that signs %q: %d %s", method, signs[1], got.status, got.body)
				}
			}
		}
	}
}

// TestPolicyDemandsEncryption has Amazon's statement for that. The steps of an upload have the facts of its beginning.
func TestPolicyDemandsEncryption(t *testing.T) {
	g := newGranted(t)
	w := g.overTLS()
	w.must(200, "PUT", "/demanding", "")
	earlier := w.beginUpload("/demanding/a")
	w.setPolicy("demanding", `{"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "BUCKET/*",
		"Condition": {"StringNotEquals": {"s3:x-amz-server-side-encryption-customer-algorithm": "AES256"}}}`)
	w.refusesWith("AccessDenied", "PUT", "/demanding/a", "content")
	w.refusesWith("AccessDenied", "PUT", "/demanding/a", "content", sseHeader, "aws:kms")
	w.refusesWith("AccessDenied", "POST", "/demanding/a?uploads", "")
	w.refusesWith("AccessDenied", "PUT", "/demanding/a?partNumber=1&uploadId="+earlier, "content", customerHeader+"Algorithm", "AES256")
	w.must(200, "PUT", "/demanding/a", "content", redKey.and()...)
	id := w.beginUpload("/demanding/b", redKey.and()...)
	w.must(200, "POST", "/demanding/b?uploadId="+id, completion(w.putPart("/demanding/b", id, 1, "content", redKey.and()...)))
	w.refusesWith("AccessDenied", "PUT", "/demanding/c", "", redKey.from("demanding/b")...)
	w.must(200, "PUT", "/demanding/c", "", blueKey.and(redKey.from("demanding/b")...)...)
	w.mustRead(blueKey, "/demanding/c", "content")
}
