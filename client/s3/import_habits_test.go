package s3_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/protocol"
)

// wantRecord checks what `ashlar doctor` is told.
func (w *importWorld) wantRecord(problems, warnings int64) {
	t := w.from.t
	t.Helper()
	cursors, err := w.to.c.Cursors(t.Context(), w.bucket)
	got := importrecord.Record{Ended: true}
	for _, c := range cursors {
		if strings.HasPrefix(c.Name, protocol.UnfinishedImportCursor) {
			got = importrecord.Decode(c.Value)
		}
	}
	if err != nil || !got.Ended || got.Problems != problems || got.Warnings != warnings {
		t.Fatalf("the record is %+v (%v); want %d problems and %d warnings", got, err, problems, warnings)
	}
}

func (w *importWorld) runPrefix(prefix string) {
	if err := w.connect(s3.Import{}).Run(w.from.t.Context(), s3.ImportPlace{Bucket: w.bucket, Prefix: prefix}); err != nil {
		w.from.t.Fatal(err)
	}
}

// hideLines removes the lines with a text from the listings that match.
func (w *importWorld) hideLines(text string, from func(*http.Request) bool) {
	line := regexp.MustCompile(`<(Contents|Version|DeleteMarker)>.*?</(Contents|Version|DeleteMarker)>`)
	w.setFault(func(out http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
		return r.URL.Query().Has("prefix") && from(r) && respondWith(out, line.ReplaceAllStringFunc(ans.Body.String(), func(one string) string {
			if strings.Contains(one, text) {
				return ""
			}
			return one
		}))
	})
}

func testImportOddHeaders(t *testing.T, w *importWorld) {
	w.put("odd", "content", "X-Amz-Meta-Good", "kept", "Cache-Control", "no-store")
	w.put("plain", "content")
	w.setFault(func(out http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
		if strings.HasSuffix(r.URL.Path, "/odd") && readsContent(r) {
			ans.Header().Set("Content-Type", strings.Repeat("x", 300))
			ans.Header().Set("Content-Disposition", "M\xfcller")
			ans.Header().Set("Content-Language", strings.Repeat("x", 5000))
			ans.Header().Set("X-Amz-Meta-Tab", "a\tb")
			ans.Header().Set("Expires", strings.Repeat("\t-", 1000))             // It fits, but not with its original.
			ans.Header().Set("X-Amz-Meta-Widened", strings.Repeat("\xfc", 1010)) // It fits beside Long, but not as UTF-8.
			ans.Header().Set("X-Amz-Meta-Long", strings.Repeat("x", 1000))
			ans.Header().Set("X-Amz-Meta-Longer", strings.Repeat("x", 1600))
		}
		return strings.HasSuffix(r.URL.Path, "/odd") && r.URL.Query().Has("tagging") &&
			respondWith(out, "<Tagging><TagSet><Tag><Key></Key></Tag><Tag><Key>good</Key><Value>tag</Value></Tag></TagSet></Tagging>")
	})
	const headers = "without Content-Language, Content-Type, Expires, X-Amz-Meta-Longer, X-Amz-Meta-Widened,"
	w.run(s3.Import{}, s3.ImportProgress{Copied: 2}, "without its tag", headers)
	got := w.to.must(200, "GET", "/"+w.bucket+"/odd", "")
	if h := got.header; got.body != "content" || h.Get("X-Amz-Meta-Good") != "kept" || h.Get("Cache-Control") != "no-store" || len(h.Get("X-Amz-Meta-Long")) != 1000 {
		t.Errorf("it arrives as %q with %v", got.body, h)
	}
	w.wantFound(client.Tags{"good": "tag"}, "odd")
	w.run(s3.Import{Quick: true}, s3.ImportProgress{Present: 2}, headers)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 2}, "without its tag", headers)
	w.runPrefix("plain")
	w.wantRecord(2, 0)
	w.fault.Store(nil)
	w.put("odd", "other content")
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1, Present: 1})
	w.wantRecord(0, 0)
}

func testImportHeaderBytes(t *testing.T, w *importWorld) {
	w.put("name", "content")
	w.setFault(func(_ http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
		if readsContent(r) {
			ans.Header().Set("Content-Type", "text/plain; name=grün")
			ans.Header().Set("Content-Disposition", "M\xfcller")
			ans.Header().Set("X-Amz-Meta-Tab", "a\tb")
		}
		return false
	})
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1})
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 1})
	w.to.hasHeaders(w.to.must(200, "GET", "/"+w.bucket+"/name", ""),
		"Content-Type", "text/plain; name=grün", "Content-Disposition", "M\xfcller", "X-Amz-Meta-Tab", "a\tb")
	o, err := w.to.c.Stat(t.Context(), w.bucket, "name")
	for name, sent := range map[string]string{"content-type": "text/plain; name=grün", "content-disposition": "M\xfcller", "x-amz-meta-tab": "a\tb"} {
		if o.UserMetadata["s3:original:"+name] != base64.StdEncoding.EncodeToString([]byte(sent)) {
			t.Errorf("the bytes of %s are not in %v: %v", name, o.UserMetadata, err)
		}
	}
}

// testImportRefusals imports with a key that lacks one right, and then with one that has all.
func testImportRefusals(t *testing.T, w *importWorld) {
	at := "/" + w.bucket
	w.enableVersioning()
	w.from.must(200, "PUT", at+"?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	w.from.must(200, "PUT", at+"?cors", "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>")
	count := 0
	for _, subresource := range []string{"cors", "versioning", "object-lock", "tagging", "retention", "legal-hold"} {
		for _, status := range []int{http.StatusForbidden, http.StatusNotImplemented} {
			ofBucket := subresource == "cors" || subresource == "versioning" || subresource == "object-lock"
			if ofBucket && status != http.StatusForbidden {
				continue
			}
			count++
			name := fmt.Sprint(subresource, status)
			w.put(name, "x", "X-Amz-Tagging", "a=b", "X-Amz-Object-Lock-Legal-Hold", "ON", "X-Amz-Object-Lock-Mode", "COMPLIANCE",
				"X-Amz-Object-Lock-Retain-Until-Date", time.Now().AddDate(0, 0, 1).UTC().Format(time.RFC3339))
			w.setFault(func(_ http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
				if r.URL.Query().Has(subresource) && (ofBucket || strings.HasSuffix(r.URL.Path, name)) {
					ans.Code = status
				}
				return false
			})
			var last s3.ImportProgress
			run := func() {
				if err := w.connect(s3.Import{Progress: func(p s3.ImportProgress) { last = p }}).Run(t.Context(), s3.ImportPlace{Bucket: w.bucket}); err != nil {
					t.Fatal(err)
				}
			}
			if run(); last.Problems != 1 {
				t.Errorf("%s: %+v; want one problem", name, last)
			}
			w.wantRecord(1, 0)
			w.fault.Store(nil)
			if run(); last.Problems != 0 {
				t.Errorf("%s, with a full key: %+v", name, last)
			}
			w.wantRecord(0, 0)
		}
	}
	w.wantSame("cors", "object-lock")
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: int64(count)})
}

// testImportRefusedPrefix expects the same command to clear what it has recorded.
func testImportRefusedPrefix(_ *testing.T, w *importWorld) {
	w.put("a/x", "content")
	w.runPrefix("a/")
	w.setFault(func(_ http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
		if r.URL.Query().Has("versioning") {
			ans.Code = http.StatusForbidden
		}
		return false
	})
	w.runPrefix("a/")
	w.wantRecord(1, 0)
	w.fault.Store(nil)
	w.runPrefix("a/")
	w.wantRecord(0, 0)
}

// testImportBlindListing gives each check of --verify something that only it can find.
func testImportBlindListing(_ *testing.T, w *importWorld) {
	w.enableVersioning()
	old := w.put("history", "old")
	w.put("history", "new")
	w.hideLines(old, func(r *http.Request) bool { return !r.URL.Query().Has("max-keys") })
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1})
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 1}, "only with another page size")
	w.wantRecord(1, 0)
	w.run(s3.Import{}, s3.ImportProgress{Present: 1}) // It is as blind as before.
	w.wantRecord(1, 0)
	w.from.must(204, "DELETE", "/"+w.bucket+"/history?versionId="+old, "")

	ofVersions := func(r *http.Request) bool { return r.URL.Query().Has("versions") }
	id := w.put("deep/folder/name", "content")
	w.hideLines(id, ofVersions)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 1}, "only a listing of its folder")
	w.runPrefix("deep/folder/name")
	w.fault.Store(nil)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 2})
	w.wantRecord(0, 0)

	w.hideLines(w.from.must(204, "DELETE", "/"+w.bucket+"/history", "").header.Get("X-Amz-Version-Id"), ofVersions)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 2}, "deleted at the source, and can be read here")
	w.runPrefix("")
	w.wantRecord(1, 0)
}

func testImportUnlisted(t *testing.T, w *importWorld) {
	w.put("a/hidden", "first")
	w.hideLines("hidden", func(*http.Request) bool { return true })
	w.run(s3.Import{}, s3.ImportProgress{})
	w.runPrefix("a/hidden")
	w.put("a/hidden", "second")
	w.run(s3.Import{Verify: true}, s3.ImportProgress{}, "does not list", "missing here")
	w.run(s3.Import{Delete: true}, s3.ImportProgress{Copied: 1}, "does not list")
	w.run(s3.Import{Verify: true}, s3.ImportProgress{}, "does not list")
	if got := w.to.must(200, "GET", "/"+w.bucket+"/a/hidden", "").body; got != "second" {
		t.Errorf("the object is %q", got)
	}
}

// testImportWrongOrder begins with what older releases have made of a page that ended within a name.
func testImportWrongOrder(t *testing.T, w *importWorld) {
	w.enableVersioning()
	w.put("name", "content")
	marker := w.from.must(204, "DELETE", "/"+w.bucket+"/name", "").header.Get("X-Amz-Version-Id")
	w.to.must(200, "PUT", "/"+w.bucket, "")
	w.to.must(200, "PUT", "/"+w.bucket+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	for e, err := range w.from.c.ListVersions(t.Context(), w.bucket) {
		if err == nil && e.VersionID == marker {
			_, err = w.to.c.ImportMarker(t.Context(), w.bucket, "name", client.Import{VersionID: marker, Modified: e.Modified})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	w.hideLines(marker, func(*http.Request) bool { return true })
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1})
	w.to.must(200, "GET", "/"+w.bucket+"/name", "")
	w.fault.Store(nil)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 2}, "marker is not current here")
	w.run(s3.Import{}, s3.ImportProgress{Present: 2, Updated: 1})
	w.wantSame()
}

// testImportQuota has a MinIO behind a proxy that replaces the header Server.
func testImportQuota(t *testing.T, w *importWorld) {
	setQuota := func(bytes int) {
		w.setFault(func(out http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
			if r.Method == "HEAD" && ans.Code == http.StatusNotFound {
				ans.Header().Set("X-Minio-Error-Code", "NoSuchKey")
			}
			return r.URL.Path == "/minio/admin/v3/get-bucket-quota" && respondWith(out, fmt.Sprintf(`{"quota":%d,"quotatype":"hard"}`, bytes))
		})
	}
	// The first is below what the bucket holds, and the second object fits only into the second.
	for i, bytes := range []int{5, 100, 0} {
		setQuota(bytes)
		w.put(fmt.Sprint("name", i), "ten bytes.")
		w.run(s3.Import{}, s3.ImportProgress{Copied: 1, Present: int64(i)}, "--cors-origins")
		if row, err := w.to.c.Bucket(t.Context(), w.bucket); err != nil || row.Quota.Bytes != int64(bytes) {
			t.Errorf("the quota is %+v (%v), want %d bytes", row.Quota, err, bytes)
		}
	}
}
