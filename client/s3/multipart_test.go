package s3_test

import (
	"crypto/md5"
	"crypto/sha512"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

const partSize = 5 << 20

// beginUpload begins a multipart upload and returns its id.
func (w *world) beginUpload(path string, header ...string) string {
	w.t.Helper()
	got := w.must(200, "POST", path+"?uploads", "", header...)
	var out struct{ Bucket, Key, UploadId string }
	if err := xml.Unmarshal([]byte(got.body), &out); err != nil || out.UploadId == "" || "/"+out.Bucket+"/"+out.Key != path || got.header.Get("X-Amz-Abort-Date") == "" {
		w.t.Fatalf("%s %v: %v", got.body, got.header, err)
	}
	return out.UploadId
}

func (w *world) putPart(path, id string, number int, content string, header ...string) string {
	w.t.Helper()
	return w.must(200, "PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", path, number, id), content, header...).header.Get("ETag")
}

// completion is the body that completes an upload of these parts, numbered from 1.
func completion(etags ...string) string {
	out := "<CompleteMultipartUpload>"
	for i, etag := range etags {
		out += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, etag)
	}
	return out + "</CompleteMultipartUpload>"
}

func md5Of(text string) []byte {
	sum := md5.Sum([]byte(text))
	return sum[:]
}

// testMultipart: parts come in any order, again, at once and through several gateways.
func testMultipart(t *testing.T, w *world) {
	w.must(200, "PUT", "/multipart", "")
	const path = "/multipart/a name"
	other := *w
	other.server = w.serve(s3.Config{})
	id := w.beginUpload(path, "Content-Type", "text/plain", "X-Amz-Meta-Color", "red")
	parts := []string{text(partSize), text(partSize + 77), "the end"}
	etags := make([]string, len(parts))
	other.putPart(path, id, 2, "not this")
	var wg sync.WaitGroup
	for i := range parts {
		wg.Go(func() { etags[i] = []*world{w, &other}[i%2].putPart(path, id, i+1, parts[i]) })
	}
	wg.Wait()
	other.putPart(path, id, 9, "not wanted")

	list := w.must(200, "GET", path+"?uploadId="+id+"&max-parts=2", "")
	if !strings.Contains(list.body, "<IsTruncated>true<") || !strings.Contains(list.body, "<NextPartNumberMarker>2<") || list.header.Get("X-Amz-Abort-Date") == "" {
		t.Errorf("a page of parts: %s", list.body)
	}
	list = w.must(200, "GET", path+"?uploadId="+id+"&part-number-marker=2", "")
	if strings.Count(list.body, "<Part>") != 2 || !strings.Contains(list.body, "<PartNumber>3<") || !strings.Contains(list.body, "<PartNumber>9<") {
		t.Errorf("the other parts: %s", list.body)
	}
	if got := w.must(200, "GET", "/multipart?uploads", ""); !strings.Contains(got.body, "<UploadId>"+id) || !strings.Contains(got.body, "<Key>a name<") {
		t.Errorf("uploads: %s", got.body)
	}
	if got := w.must(200, "GET", "/multipart", ""); strings.Contains(got.body, "<Contents>") {
		t.Errorf("an object before its time: %s", got.body)
	}
	if got := w.do("GET", path, ""); got.code() != "NoSuchKey" {
		t.Errorf("the object before its time: %d", got.status)
	}

	secure := httptest.NewTLSServer(other.server.Config.Handler)
	defer secure.Close()
	other.server = secure
	for range 2 { // a client that misses the first response asks again
		got := other.must(200, "POST", path+"?uploadId="+id, completion(etags...))
		sum := md5Of(string(slices.Concat(md5Of(parts[0]), md5Of(parts[1]), md5Of(parts[2]))))
		if want := hex.EncodeToString(sum) + "-3"; !strings.Contains(got.body, want) || !strings.Contains(got.body, "<Location>"+secure.URL+escapePath(path)+"</Location>") {
			t.Errorf("completed: %s, not %s", got.body, want)
		}
	}
	got := w.must(200, "GET", path, "")
	if got.body != strings.Join(parts, "") || got.header.Get("Content-Type") != "text/plain" || got.header.Get("X-Amz-Meta-Color") != "red" || !strings.HasSuffix(got.header.Get("ETag"), `-3"`) {
		t.Errorf("%d bytes, %v", len(got.body), got.header)
	}
	for i, part := range parts {
		got := w.must(206, "GET", fmt.Sprintf("%s?partNumber=%d", path, i+1), "")
		if got.body != part || got.header.Get("X-Amz-Mp-Parts-Count") != "3" {
			t.Errorf("part %d: %d bytes, %v", i+1, len(got.body), got.header)
		}
	}
	if got := w.do("GET", path+"?partNumber=4", ""); got.code() != "InvalidPartNumber" {
		t.Errorf("part 4: %s", got.body)
	}
	if got := w.do("PUT", path+"?partNumber=1&uploadId="+id, "late"); got.code() != "NoSuchUpload" {
		t.Errorf("a part after the end: %s", got.body)
	}
	w.mustLeaveNothing(id)
}

// testCompleteTwice: a client that asks again while the first request still runs learns that the object is there.
func testCompleteTwice(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	w.must(200, "PUT", "/twice", "")
	other := *w
	other.server = w.serve(s3.Config{})
	for range 20 {
		w.must(204, "DELETE", "/twice/name", "")
		id := w.beginUpload("/twice/name")
		body := completion(w.putPart("/twice/name", id, 1, "content"))
		var wg sync.WaitGroup
		for i := range 4 {
			wg.Go(func() {
				if got := []*world{w, &other}[i%2].do("POST", "/twice/name?uploadId="+id, body, "If-None-Match", "*"); got.status != 200 {
					t.Errorf("one of several completions: %d %s", got.status, got.body)
				}
			})
		}
		wg.Wait()
	}
}

// testAbortTwice: if several clients and gateways end an upload at once, each learns that it has ended.
func testAbortTwice(t *testing.T, w *world) {
	w.must(200, "PUT", "/ended", "")
	g, err := s3.New(s3.Config{Client: w.c, Keys: w.key, KeepUploads: time.Nanosecond})
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		id := w.beginUpload("/ended/name")
		var wg sync.WaitGroup
		for range 2 {
			wg.Go(func() {
				if got := w.do("DELETE", "/ended/name?uploadId="+id, ""); got.status != 204 && got.code() != "NoSuchUpload" {
					t.Errorf("one of several aborts: %d %s", got.status, got.body)
				}
			})
			wg.Go(func() {
				if _, err := g.EndAbandonedUploads(t.Context()); err != nil {
					t.Errorf("EndAbandonedUploads during an abort: %v", err)
				}
			})
		}
		wg.Wait()
	}
}

// mustLeaveNothing checks that neither the upload nor any part of it is kept any more.
func (w *world) mustLeaveNothing(id string) {
	w.t.Helper()
	for e, err := range w.c.List(w.t.Context(), s3.StateBucket) {
		if err != nil || strings.Contains(e.Name, id) {
			w.t.Errorf("%s is left, %v", e.Name, err)
		}
	}
}

func testMultipartRefusals(t *testing.T, w *world) {
	w.must(200, "PUT", "/refusals", "")
	const path = "/refusals/name"
	id := w.beginUpload(path)
	small, large := w.putPart(path, id, 1, "small"), w.putPart(path, id, 2, text(partSize))
	for _, c := range []struct{ method, query, body, code string }{
		{"POST", "uploadId=" + id, completion(small, large), "EntityTooSmall"},
		{"POST", "uploadId=" + id, completion(large), "InvalidPart"},
		{"POST", "uploadId=" + id, completion(small+strings.Repeat(" ", 8000), large), "EntityTooSmall"},
		{"POST", "uploadId=" + id, completion(small) + strings.Repeat(" ", 30_000), "MalformedXML"},
		{"POST", "uploadId=" + id, completion(), "MalformedXML"},
		{"POST", "uploadId=" + id, "x", "MalformedXML"},
		{"POST", "uploadId=" + id, strings.Replace(completion(small, large), "r>1<", "r>5<", 1), "InvalidPartOrder"},
		{"POST", "uploadId=" + id, strings.Replace(completion(small), "r>1<", "r>3<", 1), "InvalidPart"},
		{"POST", "uploadId=" + strings.Repeat("0", 32), completion(small), "NoSuchUpload"},
		{"POST", "uploadId=x", completion(small), "NoSuchUpload"},
		{"PUT", "partNumber=0&uploadId=" + id, "x", "InvalidArgument"},
		{"PUT", "partNumber=10001&uploadId=" + id, "x", "InvalidArgument"},
		{"PUT", "partNumber=1&uploadId=../" + id, "x", "NoSuchUpload"},
		{"PUT", "partNumber=1", "x", "NotImplemented"},
		{"PUT", "uploadId=" + id, "x", "NotImplemented"},
		{"DELETE", "uploadId=x", "", "NoSuchUpload"},
		{"GET", "uploadId=x", "", "NoSuchUpload"},
	} {
		if got := w.do(c.method, path+"?"+c.query, c.body); got.code() != c.code {
			t.Errorf("%s ?%s: %d %s, not %s", c.method, c.query, got.status, got.body, c.code)
		}
	}
	if got := w.do("POST", path+"?uploadId="+id, completion(small), "X-Amz-Mp-Object-Size", "9"); got.code() != "InvalidRequest" {
		t.Errorf("another size: %s", got.body)
	}
	if got := w.do("PUT", path+"?partNumber=1&uploadId="+id, "x", "Content-Md5", base64.StdEncoding.EncodeToString(md5Of("y"))); got.code() != "BadDigest" {
		t.Errorf("a wrong part: %s", got.body)
	}
	if got := w.do("POST", path+"?uploadId="+id, completion(small), "Content-Md5", base64.StdEncoding.EncodeToString(md5Of("y"))); got.code() != "BadDigest" {
		t.Errorf("a list of parts with another MD5: %s", got.body)
	}
	if got := w.do("POST", "/refusals/"+strings.Repeat("n", 1025)+"?uploads", ""); got.code() != "KeyTooLongError" {
		t.Errorf("a long name: %s", got.body)
	}
	w.must(200, "PUT", path, "old")
	if got := w.do("POST", path+"?uploadId="+id, completion(small), "If-None-Match", "*"); got.code() != "PreconditionFailed" {
		t.Errorf("an object that exists: %s", got.body)
	}
	w.must(204, "DELETE", path+"?uploadId="+id, "")
	if got := w.do("POST", path+"?uploadId="+id, completion(small)); got.code() != "NoSuchUpload" {
		t.Errorf("after its abort: %s", got.body)
	}
	if got := w.must(200, "GET", path, ""); got.body != "old" {
		t.Errorf("a refused upload has changed the object to %q", got.body)
	}
	w.mustLeaveNothing(id)
}

// testMultipartChecksums: the checksum of the object follows from those of its parts.
func testMultipartChecksums(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	w.must(200, "PUT", "/checksums-2", "")
	parts := []string{text(partSize + 3), text(1001)}
	encode := func(sum uint32) string {
		return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, sum))
	}
	sums := []uint32{crc32.ChecksumIEEE([]byte(parts[0])), crc32.ChecksumIEEE([]byte(parts[1]))}
	both := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, sums[0]), sums[1])
	for kind, want := range map[string]string{
		"FULL_OBJECT": encode(crc32.ChecksumIEEE([]byte(parts[0] + parts[1]))), "COMPOSITE": encode(crc32.ChecksumIEEE(both)) + "-2",
	} {
		path := "/checksums-2/" + kind
		id := w.beginUpload(path, "X-Amz-Checksum-Algorithm", "CRC32", "X-Amz-Checksum-Type", kind)
		var etags []string
		for i, part := range parts {
			etags = append(etags, w.putPart(path, id, i+1, part, "X-Amz-Checksum-Crc32", encode(sums[i])))
		}
		if got := w.do("POST", path+"?uploadId="+id, completion(etags...), "X-Amz-Checksum-Crc32", encode(7)); got.code() != "BadDigest" {
			t.Errorf("%s: with a wrong checksum: %s", kind, got.body)
		}
		if got := w.do("POST", path+"?uploadId="+id, strings.Replace(completion(etags...), "</ETag>", "</ETag><ChecksumCRC32>"+encode(7)+"</ChecksumCRC32>", 1)); got.code() != "InvalidPart" {
			t.Errorf("%s: with a wrong checksum of a part: %s", kind, got.body)
		}
		// mc leaves out the number of parts.
		got := w.must(200, "POST", path+"?uploadId="+id, completion(etags...), "X-Amz-Checksum-Crc32", strings.TrimSuffix(want, "-2"))
		if !strings.Contains(got.body, "<ChecksumCRC32>"+want+"<") {
			t.Errorf("%s: %s, not %s", kind, got.body, want)
		}
		if got := w.must(200, "HEAD", path, "", "X-Amz-Checksum-Mode", "ENABLED"); got.header.Get("X-Amz-Checksum-Crc32") != want || got.header.Get("X-Amz-Checksum-Type") != kind {
			t.Errorf("%s: %v", kind, got.header)
		}
	}
	sum := sha512.Sum512([]byte("content"))
	part := base64.StdEncoding.EncodeToString(sum[:])
	sum = sha512.Sum512(sum[:])
	whole := base64.StdEncoding.EncodeToString(sum[:]) + "-1"
	id := w.beginUpload("/checksums-2/sha512", "X-Amz-Checksum-Algorithm", "SHA512")
	etag := w.putPart("/checksums-2/sha512", id, 1, "content", "X-Amz-Checksum-Sha512", part)
	w.must(200, "POST", "/checksums-2/sha512?uploadId="+id, strings.Replace(completion(etag), "</ETag>", "</ETag><ChecksumSHA512>"+part+"</ChecksumSHA512>", 1))
	if got := w.must(200, "HEAD", "/checksums-2/sha512", "", "X-Amz-Checksum-Mode", "ENABLED").header; got.Get("X-Amz-Checksum-Sha512") != whole || got.Get("X-Amz-Checksum-Type") != "COMPOSITE" {
		t.Errorf("SHA-512 of parts: %v, not %s", got, whole)
	}
	id = w.beginUpload("/checksums-2/none")
	etag = w.putPart("/checksums-2/none", id, 1, "content")
	if got := w.do("POST", "/checksums-2/none?uploadId="+id, completion(etag), "X-Amz-Checksum-Crc32", encode(7)); got.code() != "InvalidRequest" {
		t.Errorf("a wrong checksum that no part has: %d %s", got.status, got.body)
	}
	if got := w.do("POST", "/checksums-2/none?uploadId="+id, strings.Replace(completion(etag), "</ETag>", "</ETag><ChecksumCRC32>"+encode(7)+"</ChecksumCRC32>", 1)); got.code() != "InvalidPart" {
		t.Errorf("a wrong checksum of a part that has none: %d %s", got.status, got.body)
	}
	if got := w.do("POST", "/checksums-2/x?uploads", "", "X-Amz-Checksum-Algorithm", "SHA256", "X-Amz-Checksum-Type", "FULL_OBJECT"); got.code() != "InvalidRequest" {
		t.Errorf("a SHA-256 of parts: %s", got.body)
	}
}

// testPartCopies: parts can be objects, and ranges of them.
func testPartCopies(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	w.must(200, "PUT", "/parts", "")
	content := text(12<<20 + 9)
	w.must(200, "PUT", "/parts/source", content)
	id := w.beginUpload("/parts/name")
	var etags []string
	for i, header := range [][]string{{"X-Amz-Copy-Source-Range", fmt.Sprintf("bytes=3-%d", 6<<20)}, {}, {"X-Amz-Copy-Source-Range", "bytes=0-0"}} {
		got := w.must(200, "PUT", fmt.Sprintf("/parts/name?partNumber=%d&uploadId=%s", i+1, id), "", append(header, "X-Amz-Copy-Source", "parts/source")...)
		var out struct{ ETag string }
		if err := xml.Unmarshal([]byte(got.body), &out); err != nil || out.ETag == "" || !strings.Contains(got.body, "CopyPartResult") {
			t.Fatalf("%s, %v", got.body, err)
		}
		etags = append(etags, out.ETag)
	}
	if got := w.do("PUT", "/parts/name?partNumber=4&uploadId="+id, "", "X-Amz-Copy-Source", "parts/source", "X-Amz-Copy-Source-Range", "bytes=5-99999999"); got.code() != "InvalidRange" {
		t.Errorf("a range beyond the end: %s", got.body)
	}
	w.must(200, "POST", "/parts/name?uploadId="+id, completion(etags...))
	if got := w.must(200, "GET", "/parts/name", ""); got.body != content[3:6<<20+1]+content+content[:1] {
		t.Errorf("%d bytes", len(got.body))
	}
}

// testUploadLists: pages of uploads are in the order of their names, as those of objects are.
func testUploadLists(t *testing.T, w *world) {
	w.must(200, "PUT", "/uploads", "")
	names := []string{"a", "a b", "a-b", "b/1", "b/2", "c"}
	for _, name := range names {
		w.beginUpload("/uploads/" + name)
	}
	w.beginUpload("/uploads/a")
	var got []string
	for query := "/uploads?uploads&delimiter=/&max-uploads=2"; query != ""; {
		var out struct {
			IsTruncated        bool
			NextKeyMarker      string
			NextUploadIdMarker string
			Upload             []struct{ Key string }
			CommonPrefixes     []struct{ Prefix string }
		}
		page := w.must(200, "GET", query, "")
		if err := xml.Unmarshal([]byte(page.body), &out); err != nil || len(out.Upload)+len(out.CommonPrefixes) > 2 {
			t.Fatalf("%s, %v", page.body, err)
		}
		first := len(got)
		for _, u := range out.Upload {
			got = append(got, u.Key)
		}
		for _, p := range out.CommonPrefixes {
			got = append(got, p.Prefix)
		}
		slices.Sort(got[first:])
		if query = ""; out.IsTruncated {
			query = "/uploads?uploads&delimiter=/&max-uploads=2&key-marker=" + strings.ReplaceAll(out.NextKeyMarker, " ", "%20") + "&upload-id-marker=" + out.NextUploadIdMarker
		}
	}
	if want := []string{"a", "a", "a b", "a-b", "b/", "c"}; !slices.Equal(got, want) {
		t.Errorf("%q, not %q", got, want)
	}
	if got := w.must(200, "GET", "/uploads?uploads&prefix=b/", ""); strings.Count(got.body, "<Upload>") != 2 {
		t.Errorf("with a prefix: %s", got.body)
	}
}

// elapsed returns how much time the log has counted.
func (w *world) elapsed() uint64 {
	w.t.Helper()
	status, err := w.c.Status(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return status.GetElapsedMs()
}

// testAbandonedUploads: old uploads end, and so do parts whose upload has ended. Others stay, even if the
// clock of the gateway is a year ahead. A clock that is a year behind keeps none.
func testAbandonedUploads(t *testing.T, w *world) {
	w.must(200, "PUT", "/abandoned", "")
	end := func(keep time.Duration, now time.Time) {
		t.Helper()
		g, err := s3.New(s3.Config{Client: w.c, Keys: w.key, KeepUploads: keep, Now: func() time.Time { return now }})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := g.EndAbandonedUploads(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	id := w.beginUpload("/abandoned/name")
	part := w.putPart("/abandoned/name", id, 1, "part")
	const orphan = "part/0123456789abcdef0123456789abcdef/00001"
	if _, err := w.c.Put(t.Context(), s3.StateBucket, orphan, strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	end(time.Hour, time.Now().AddDate(1, 0, 0))
	if _, err := w.c.Stat(t.Context(), s3.StateBucket, orphan); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("a part without an upload: %v", err)
	}
	w.must(200, "GET", "/abandoned/name?uploadId="+id, "")
	began := w.elapsed()
	for w.elapsed() == began {
		w.must(200, "PUT", "/abandoned/other", "x") // time is counted with each change
	}
	// The id of a new upload looks as old if a leader that was replaced has given its time.
	for e, err := range w.c.List(t.Context(), s3.StateBucket, client.WithPrefix(protocol.MultipartPrefix+"abandoned/")) {
		if err != nil {
			t.Fatal(err)
		}
		end(time.Millisecond, e.Modified)
	}
	w.must(200, "GET", "/abandoned/name?uploadId="+id, "")
	end(time.Millisecond, time.Now().AddDate(-1, 0, 0))
	if got := w.do("POST", "/abandoned/name?uploadId="+id, completion(part)); got.code() != "NoSuchUpload" {
		t.Errorf("an old upload: %s", got.body)
	}
	w.mustLeaveNothing(id)
}
