package s3_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
)

func sha256Of(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// unevenParts are contents of different sizes. Each is stored in the bucket parts, so that uploads can copy it.
type unevenParts []string

func (u unevenParts) at(index int) string { return u[index%len(u)] }

// upload makes an object of count parts, and returns the id of its upload and the request that has completed it.
func (u unevenParts) upload(w *world, path string, count int, header ...string) (id, body string) {
	w.t.Helper()
	id = w.beginUpload(path, header...)
	var copies errgroup.Group
	copies.SetLimit(16)
	for i := range count {
		copies.Go(func() error {
			if got := w.do("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", path, i+1, id), "", "X-Amz-Copy-Source", fmt.Sprint("parts/source", i%len(u))); got.status != 200 {
				return fmt.Errorf("part %d: %s", i+1, got.body)
			}
			return nil
		})
	}
	if err := copies.Wait(); err != nil {
		w.t.Fatal(err)
	}
	body = completion(w.listETags(path, id)...)
	if got := w.must(200, "POST", path+"?uploadId="+id, body); got.code() != "" {
		w.t.Fatal(got.body)
	}
	return id, body
}

// check reads the first and the last part, and describes some others.
func (u unevenParts) check(w *world, path string, count int, withSums bool) {
	w.t.Helper()
	kind := "COMPOSITE"
	if path == "/parts/copy" || path == "/parts/left" { // the copy, before and after its move
		kind = "FULL_OBJECT"
	}
	offset, total := 0, w.must(200, "HEAD", path, "").header.Get("Content-Length")
	for i := range count {
		content, method, sum := u.at(i), "HEAD", ""
		if offset += len(content); i > 3 && i < count-2 {
			continue
		}
		if i == 0 || i == count-1 {
			method = "GET"
		}
		if withSums {
			sum = sha256Of(content)
		}
		got := w.must(206, method, fmt.Sprint(path, "?partNumber=", i+1), "", "X-Amz-Checksum-Mode", "ENABLED")
		if method == "GET" && got.body != content || got.header.Get("Content-Range") != fmt.Sprintf("bytes %d-%d/%s", offset-len(content), offset-1, total) ||
			got.header.Get("X-Amz-Mp-Parts-Count") != strconv.Itoa(count) || got.header.Get("X-Amz-Checksum-Sha256") != sum ||
			withSums && got.header.Get("X-Amz-Checksum-Type") != kind {
			w.t.Errorf("%s, part %d: %d bytes, %v", path, i+1, len(got.body), got.header)
		}
	}
	var out struct {
		ObjectParts struct {
			PartsCount int
			Part       []struct {
				PartNumber, Size int
				ChecksumSHA256   string
			}
		}
	}
	got := w.must(200, "GET", path+"?attributes", "", "X-Amz-Object-Attributes", "ObjectParts", "X-Amz-Part-Number-Marker", strconv.Itoa(count-1))
	if err := xml.Unmarshal([]byte(got.body), &out); err != nil || out.ObjectParts.PartsCount != count || len(out.ObjectParts.Part) != 1 {
		w.t.Fatalf("%s: %s", path, got.body)
	}
	if p, last := out.ObjectParts.Part[0], u.at(count-1); p.PartNumber != count || p.Size != len(last) || withSums != (p.ChecksumSHA256 == sha256Of(last)) {
		w.t.Errorf("%s: %s", path, got.body)
	}
}

// mustBeOnePart fails unless the first part of an object is all of it.
func (w *world) mustBeOnePart(path string) {
	w.t.Helper()
	size, _ := strconv.Atoi(w.must(200, "HEAD", path, "").header.Get("Content-Length"))
	got := w.must(206, "HEAD", path+"?partNumber=1", "")
	if got.header.Get("Content-Range") != fmt.Sprintf("bytes 0-%d/%d", size-1, size) || got.header.Get("X-Amz-Mp-Parts-Count") != "" {
		w.t.Errorf("%s: %v", path, got.header)
	}
	if got := w.do("GET", path+"?partNumber=2", ""); got.code() != "InvalidPartNumber" {
		w.t.Errorf("%s, part 2: %d", path, got.status)
	}
}

// sweepTables returns the number of stored tables of parts that a sweep leaves.
func (w *world) sweepTables() (left int) {
	w.t.Helper()
	if _, err := w.server.Config.Handler.(*s3.Gateway).EndAbandonedUploads(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	for _, err := range w.c.List(w.t.Context(), s3.StateBucket, client.WithPrefix("part-table/")) {
		if left++; err != nil {
			w.t.Fatal(err)
		}
	}
	return left
}

// TestReadParts: every object can be read part by part.
func TestReadParts(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorld(t)
	w.must(200, "PUT", "/parts", "")
	var u unevenParts
	for i := range 3 {
		u = append(u, strings.Repeat("x", partSize)+strings.Repeat("y", 1+i*1000))
		w.must(200, "PUT", fmt.Sprint("/parts/source", i), u[i], "X-Amz-Checksum-Sha256", sha256Of(u[i]))
	}

	u.upload(w, "/parts/twelve", 12)
	u.check(w, "/parts/twelve", 12, false)
	u.upload(w, "/parts/few", 3, "X-Amz-Checksum-Algorithm", "SHA256")
	w.check(w.c.Move(t.Context(), client.Source{Bucket: "parts", Name: "few"}, "parts", "moved"))
	u.check(w, "/parts/moved", 3, true)
	if left := w.sweepTables(); left != 0 {
		t.Errorf("%d short tables are stored", left)
	}

	// An earlier release has stored no tables. It reads only s3:parts, which must stay as it was.
	for name, want := range map[string]string{"moved": "5242881*1,5243881*1,5244881*1", "twelve": ""} {
		metadata := maps.Clone(w.check(w.c.Stat(t.Context(), "parts", name)).UserMetadata)
		if delete(metadata, "s3:part-table"); metadata["s3:parts"] != want {
			t.Errorf("%s has %v", name, metadata)
		}
		w.check(w.c.Compose(t.Context(), "parts", "old-"+name, []client.Source{{Bucket: "parts", Name: name}},
			client.WithFinalMetadata(func() (map[string]string, error) { return metadata, nil })))
	}
	u.check(w, "/parts/old-moved", 3, false)
	w.mustBeOnePart("/parts/old-twelve")

	many := tier.Pick(14, 14, 10_000)
	id, body := u.upload(w, "/parts/many", many, "X-Amz-Checksum-Algorithm", "SHA256")
	w.must(200, "POST", "/parts/many?uploadId="+id, body)
	w.must(200, "PUT", "/parts/copy", "", "X-Amz-Copy-Source", "parts/many", "X-Amz-Metadata-Directive", "REPLACE")
	if left := w.sweepTables(); left != 2 {
		t.Errorf("two objects have %d tables", left)
	}
	u.check(w, "/parts/many", many, true)
	t.Run("pulled", func(t *testing.T) { testPullPartTable(t, w, u, "many", many) })
	w.must(200, "PUT", "/parts/many", "replaced")
	if left := w.sweepTables(); left != 1 {
		t.Errorf("one object has %d tables", left)
	}
	u.check(w, "/parts/copy", many, true)
	w.check(w.c.Move(t.Context(), client.Source{Bucket: "parts", Name: "copy"}, "parts", "left"))
	u.check(w, "/parts/left", many, true)
	w.must(204, "DELETE", "/parts/left", "")
	t.Run("follows", func(t *testing.T) { testTableFollows(t, w.in(t), u) })

	// The table of a completion that has not made its object yet stays as long as the upload.
	id = w.beginUpload("/parts/many", "X-Amz-Checksum-Algorithm", "SHA256", "X-Amz-Meta-Long", strings.Repeat("x", 2000))
	w.must(412, "POST", "/parts/many?uploadId="+id, completion(w.putPart("/parts/many", id, 1, "content")), "If-None-Match", "*")
	if left := w.sweepTables(); left != 1 {
		t.Errorf("one upload has %d tables", left)
	}
	w.must(204, "DELETE", "/parts/many?uploadId="+id, "")
	if left := w.sweepTables(); left != 0 {
		t.Errorf("%d tables are left", left)
	}

	t.Run("one part", func(t *testing.T) { testOnePart(t, w.in(t)) })
	t.Run("complete again", func(t *testing.T) { testCompleteAgain(t, w.in(t)) })
	t.Run("long work", func(t *testing.T) { testLongWork(t, w.in(t)) })

	// A snapshot keeps the tables of its objects.
	before := w.sweepTables()
	u.upload(w, "/parts/kept", 14, "X-Amz-Checksum-Algorithm", "SHA256")
	w.publish("parts", "parts-shown")
	w.must(204, "DELETE", "/parts/kept", "")
	if left := w.sweepTables(); left != before+1 {
		t.Errorf("one object of a snapshot has %d tables", left-before)
	}
	u.check(w, "/parts-shown/kept", 14, true)
}

// in returns the same world for a subtest.
func (w *world) in(t *testing.T) *world {
	sub := *w
	sub.t = t
	return &sub
}

// testOnePart: AWS's transfer clients need Content-Range for the first part of any object.
func testOnePart(t *testing.T, w *world) {
	w.must(200, "PUT", "/parts/plain", "0123456789", "X-Amz-Checksum-Sha256", sha256Of("0123456789"))
	id := w.beginUpload("/parts/single", "X-Amz-Checksum-Algorithm", "SHA256")
	w.must(200, "POST", "/parts/single?uploadId="+id, completion(w.putPart("/parts/single", id, 1, "0123456789")))
	for name, count := range map[string]string{"plain": "", "single": "1"} {
		got := w.must(206, "GET", "/parts/"+name+"?partNumber=1", "", "X-Amz-Checksum-Mode", "ENABLED")
		if got.body != "0123456789" || got.header.Get("Content-Range") != "bytes 0-9/10" || got.header.Get("X-Amz-Mp-Parts-Count") != count ||
			got.header.Get("X-Amz-Checksum-Sha256") != sha256Of(got.body) {
			t.Errorf("%s: %q, %v", name, got.body, got.header)
		}
	}
	w.mustBeOnePart("/parts/plain")

	w.must(200, "PUT", "/parts/empty", "")
	w.must(200, "GET", "/parts/empty?partNumber=1", "")
	id = w.beginUpload("/parts/tail")
	w.must(200, "PUT", "/parts/tail?partNumber=1&uploadId="+id, "", "X-Amz-Copy-Source", "parts/source0")
	w.putPart("/parts/tail", id, 2, "")
	w.must(200, "POST", "/parts/tail?uploadId="+id, completion(w.listETags("/parts/tail", id)...))
	if got := w.must(206, "GET", "/parts/tail?partNumber=2", ""); got.body != "" {
		t.Errorf("an empty part has %d bytes", len(got.body))
	}
}

// testCompleteAgain: only the request that has completed an upload gets its response again.
func testCompleteAgain(t *testing.T, w *world) {
	const path = "/parts/again"
	for _, number := range []int{1, 7} {
		id := w.beginUpload(path, "X-Amz-Checksum-Algorithm", "SHA256")
		etag, other := w.putPart(path, id, number, "content"), w.putPart(path, id, 9, "other")
		part := func(number int, etag, content string) string {
			return fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag><ChecksumSHA256>%s</ChecksumSHA256></Part>", number, etag, sha256Of(content))
		}
		complete := func(parts string, header ...string) reply {
			return w.do("POST", path+"?uploadId="+id, "<CompleteMultipartUpload>"+parts+"</CompleteMultipartUpload>", header...)
		}
		right := part(number, etag, "content")
		first := complete(right)
		if again := complete(part(number, strings.Trim(etag, `"`), "content")); first.status != 200 || again.body != first.body {
			t.Errorf("first %s, then %s", first.body, again.body)
		}
		for _, parts := range []string{part(number, other, "content"), part(number+1, etag, "content"), part(number, etag, "other"), right + part(9, other, "other")} {
			if got := complete(parts); got.code() != "NoSuchUpload" {
				t.Errorf("%s: %d %s", parts, got.status, got.body)
			}
		}
		if got := complete(right, "X-Amz-Checksum-Sha256", sha256Of("other")); got.code() != "BadDigest" {
			t.Errorf("another checksum of the object: %d %s", got.status, got.body)
		}
	}
}
