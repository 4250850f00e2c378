package s3_test

import (
	"context"
	"crypto/md5"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol/access"
)

// TestResponses compares details of responses with those of S3 and RFC 9110. Each part has a bucket of its own.
func TestResponses(t *testing.T) {
	shared := newWorld(t)
	for _, part := range []struct {
		bucket string
		run    func(*testing.T, *world)
	}{
		{"plus", testPlusInCopySource},
		{"times", testTimes},
		{"caches", testNotModified},
		{"weak", testWeakETags},
		{"ranges", testRangeResponses},
		{"missing", testErrorDetails},
		{"spaces", testNamespaces},
		{"pages", testCredentials},
		{"starts", testStartInFolder},
		{"proxied", testLocation},
		{"hosts", testLocalHosts},
		{"classes", testStorageClass},
		{"tags", testBucketWithTags},
		{"long", testLongestDeletion},
		{"busy", testBusySource},
	} {
		t.Run(part.bucket, func(t *testing.T) {
			w := *shared
			w.t = t
			w.must(200, "PUT", "/"+part.bucket, "")
			part.run(t, &w)
		})
	}
}

// has fails the test unless the body of got has all parts.
func (w *world) has(got reply, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if !strings.Contains(got.body, part) {
			w.t.Errorf("%s is not in %.2000s", part, got.body)
		}
	}
}

// hasHeaders fails the test unless got has these pairs of names and values.
func (w *world) hasHeaders(got reply, header ...string) {
	w.t.Helper()
	for i := 0; i < len(header); i += 2 {
		if value := got.header.Get(header[i]); value != header[i+1] {
			w.t.Errorf("%s is %q, not %q", header[i], value, header[i+1])
		}
	}
}

func testPlusInCopySource(t *testing.T, w *world) {
	w.must(200, "PUT", "/plus/my file", "space")
	w.must(200, "PUT", "/plus/my+file", "plus")
	for source, want := range map[string]string{"plus%2Fmy+file": "space", "plus/my%20file": "space", "plus/my%2Bfile": "plus"} {
		w.must(200, "PUT", "/plus/copy", "", "X-Amz-Copy-Source", source, "X-Amz-Source-Expected-Bucket-Owner", "ashlar")
		if got := w.must(200, "GET", "/plus/copy", ""); got.body != want {
			t.Errorf("%s: %q", source, got.body)
		}
	}
	number := access.AccountOf("ashlar")
	w.must(200, "PUT", "/plus/copy", "", "X-Amz-Copy-Source", "plus/my+file", "X-Amz-Source-Expected-Bucket-Owner", number, "X-Amz-Expected-Bucket-Owner", number)
	w.must(403, "GET", "/plus/copy", "", "X-Amz-Expected-Bucket-Owner", access.AccountOf("other"))
	w.must(403, "PUT", "/plus/copy", "", "X-Amz-Copy-Source", "plus/my+file", "X-Amz-Source-Expected-Bucket-Owner", "other")
	w.must(400, "PUT", "/plus/copy", "", "X-Amz-Copy-Source", "")
}

func testTimes(t *testing.T, w *world) {
	w.must(200, "PUT", "/times/a", "x")
	// The time of a copy is the cluster's, not the gateway's.
	w.server = w.serve(s3.Config{Now: func() time.Time { return time.Now().Add(-time.Minute) }})
	copied := w.must(200, "PUT", "/times/b", "", "X-Amz-Copy-Source", "times/a")
	modified, err := http.ParseTime(w.must(200, "HEAD", "/times/b", "").header.Get("Last-Modified"))
	if err != nil {
		t.Fatal(err)
	}
	want := "<LastModified>" + modified.Format("2006-01-02T15:04:05") + ".000Z<"
	w.has(copied, want)
	for _, query := range []string{"", "&list-type=2", "&versions"} {
		w.has(w.must(200, "GET", "/times?prefix=b"+query, ""), want)
	}
	w.has(w.must(200, "GET", "/?prefix=times&bucket-region=us-east-1", ""), ".000Z</CreationDate>")
	w.has(w.must(200, "GET", "/?bucket-region=elsewhere", ""), "<Buckets></Buckets>")
}

func testNotModified(_ *testing.T, w *world) {
	const expires = "Tue, 01 Jan 2030 00:00:00 GMT"
	etag := w.must(200, "PUT", "/caches/a", "x", "Cache-Control", "max-age=60", "Expires", expires, "Content-Language", "en").header.Get("ETag")
	for _, method := range []string{"GET", "HEAD"} {
		w.hasHeaders(w.must(304, method, "/caches/a", "", "If-None-Match", etag), "ETag", etag, "Cache-Control", "max-age=60", "Expires", expires, "Content-Language", "")
		w.hasHeaders(w.must(304, method, "/caches/a?response-cache-control=no-store", "", "If-None-Match", etag), "Cache-Control", "no-store")
		w.hasHeaders(w.must(412, method, "/caches/a", "", "If-Match", `"other"`), "Cache-Control", "", "Expires", "")
	}
}

func testWeakETags(t *testing.T, w *world) {
	etag := w.must(200, "PUT", "/weak/a", "x").header.Get("ETag")
	for _, method := range []string{"GET", "HEAD", "PUT", "DELETE"} {
		w.must(412, method, "/weak/a", "", "If-Match", "W/"+etag)
	}
	w.must(412, "PUT", "/weak/b", "", "X-Amz-Copy-Source", "weak/a", "X-Amz-Copy-Source-If-Match", "W/"+etag)
	w.must(200, "GET", "/weak/a", "", "If-Match", `W/"other", `+etag)
	w.must(304, "GET", "/weak/a", "", "If-None-Match", `"other", W/`+etag)
	w.must(412, "PUT", "/weak/a", "", "If-None-Match", "W/"+etag)
	r := w.request("GET", "/weak/a", "")
	sign(r, w.key, time.Now(), "")
	r.Header["If-None-Match"] = []string{`"other"`, etag}
	if got := w.send(r); got.status != 304 {
		t.Errorf("a list in two lines: %d", got.status)
	}
}

func testRangeResponses(_ *testing.T, w *world) {
	w.must(200, "PUT", "/ranges/empty", "")
	w.must(200, "PUT", "/ranges/ten", "0123456789")
	w.has(w.must(416, "GET", "/ranges/empty", "", "Range", "bytes=0-8388607"), "<RangeRequested>bytes=0-8388607<", "<ActualObjectSize>0<")
	for _, method := range []string{"GET", "HEAD"} {
		w.hasHeaders(w.must(416, method, "/ranges/ten", "", "Range", "bytes=10-"), "Content-Range", "bytes */10")
		w.must(416, method, "/ranges/ten", "", "Range", "bytes=99999999999999999999-")
		w.hasHeaders(w.must(206, method, "/ranges/ten", "", "Range", "Bytes=8-99999999999999999999"), "Content-Range", "bytes 8-9/10")
		w.hasHeaders(w.must(200, method, "/ranges/empty", "", "Range", "bytes=-5"), "Content-Length", "0", "Content-Range", "")
	}
}

func testErrorDetails(_ *testing.T, w *world) {
	w.has(w.must(404, "GET", "/missing/a", ""), "<Key>a</Key>", "<HostId>")
	w.has(w.must(404, "GET", "/missing-too/a", ""), "<BucketName>missing-too</BucketName>")
	w.has(w.must(404, "PUT", "/missing/a", "", "X-Amz-Copy-Source", "missing/b"), "<Key>b</Key>")
	w.has(w.must(404, "PUT", "/missing/a", "", "X-Amz-Copy-Source", "missing-too/b"), "<BucketName>missing-too</BucketName>")
	w.has(w.must(404, "GET", "/missing/a?uploadId=gone", ""), "<UploadId>gone</UploadId>")
	w.check(w.c.Put(w.t.Context(), "missing", "sdk", strings.NewReader(""), client.WithUserMetadata(map[string]string{"no header": "x"})))
	w.has(w.must(409, "PUT", "/missing", ""), "<BucketName>missing</BucketName>")
	w.hasHeaders(w.must(200, "HEAD", "/missing/sdk", ""), "X-Amz-Missing-Meta", "1")
	for _, lock := range []string{"legal-hold", "retention"} {
		w.has(w.must(400, "GET", "/missing/sdk?"+lock, ""), "<Code>InvalidRequest<")
	}
}

func testNamespaces(t *testing.T, w *world) {
	w.must(200, "PUT", "/spaces/a", "x")
	w.has(w.must(403, "PUT", "/spaces?acl", "", "X-Amz-Acl", "authenticated-read"), "--allow-public")
	w.must(403, "PUT", "/spaces/b", "x", "X-Amz-Acl", "authenticated-read")
	open := *w
	open.server = w.serve(s3.Config{AllowPublic: true})
	open.must(200, "PUT", "/spaces?acl", "", "X-Amz-Acl", "authenticated-read")
	w.has(w.must(200, "GET", "/spaces?policyStatus", ""), "<IsPublic>true</IsPublic>")
	w.must(200, "PUT", "/spaces?tagging", laterTags)
	w.must(200, "PUT", "/spaces?cors", "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>")
	w.must(200, "PUT", "/spaces?publicAccessBlock", "<PublicAccessBlockConfiguration/>")
	w.must(200, "PUT", "/spaces?ownershipControls", "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>")
	for path, root := range map[string]string{
		"?acl": "AccessControlPolicy", "?tagging": "Tagging", "?cors": "CORSConfiguration", "?publicAccessBlock": "PublicAccessBlockConfiguration",
		"?ownershipControls": "OwnershipControls", "?location": "LocationConstraint", "?versioning": "VersioningConfiguration", "": "ListBucketResult",
		"?versions": "ListVersionsResult", "?uploads": "ListMultipartUploadsResult", "/a?acl": "AccessControlPolicy", "/a?tagging": "Tagging",
	} {
		got := w.must(200, "GET", "/spaces"+path, "")
		if w.has(got, "\n<"+root+` xmlns="http://s3.amazonaws.com/doc/2006-03-01/">`); strings.Count(got.body, "xmlns=") != 1 {
			t.Errorf("an element leaves the namespace: %s", got.body)
		}
	}
}

func testCredentials(_ *testing.T, w *world) {
	w.must(200, "PUT", "/pages?cors", "<CORSConfiguration>"+
		"<CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://*.test</AllowedOrigin><MaxAgeSeconds>0</MaxAgeSeconds></CORSRule>"+
		"<CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>")
	ask := func(origin, method string) reply {
		return w.anonymous("OPTIONS", "/pages/a", "", "Origin", origin, "Access-Control-Request-Method", method)
	}
	const credentials = "Access-Control-Allow-Credentials"
	w.hasHeaders(ask("https://a.test", "GET"), credentials, "true", "Access-Control-Max-Age", "0")
	w.hasHeaders(w.must(404, "GET", "/pages/a", "", "Origin", "https://a.test"), credentials, "true")
	w.hasHeaders(ask("https://a.example", "GET"), "Access-Control-Allow-Origin", "*", credentials, "", "Access-Control-Max-Age", "")
	w.has(ask("https://a.test", "PUT"), "<Code>AccessForbidden<")
}

// testStartInFolder: a common prefix is listed only if it sorts after the start.
func testStartInFolder(t *testing.T, w *world) {
	for _, name := range []string{"p/a/1", "p/a/2", "p/b", "p/c/1"} {
		w.must(200, "PUT", "/starts/"+name, "")
	}
	for _, parameter := range []string{"marker=", "list-type=2&start-after=", "versions&key-marker="} {
		for start, folders := range map[string]int{"p/": 2, "p/a": 2, "p/a/": 1, "p/a/1": 1, "o/x/y": 2} {
			got := w.must(200, "GET", "/starts?prefix=p/&delimiter=/&"+parameter+start, "")
			if w.has(got, "<Key>p/b</Key>", "<Prefix>p/c/</Prefix>"); strings.Count(got.body, "<CommonPrefixes>") != folders {
				t.Errorf("%s%s: %s", parameter, start, got.body)
			}
		}
	}
}

func testLocation(_ *testing.T, w *world) {
	for _, c := range [][3]string{
		{"X-Forwarded-Proto", "https", "https"},
		{"X-Forwarded-Proto", "HTTPS, http", "https"},
		{"X-Forwarded-Proto", "gopher", "http"},
		{"Forwarded", `for=192.0.2.1; Proto="https", proto=http`, "https"},
		{"Forwarded", "for=192.0.2.1, proto=https", "http"},
	} {
		id := w.beginUpload("/proxied/a")
		etag := w.must(200, "PUT", "/proxied/a?partNumber=1&uploadId="+id, "x").header.Get("ETag")
		parts := "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag + "</ETag></Part></CompleteMultipartUpload>"
		w.has(w.must(200, "POST", "/proxied/a?uploadId="+id, parts, c[0], c[1]), "<Location>"+c[2]+strings.TrimPrefix(w.server.URL, "http")+"/proxied/a<")
	}
}

func testLocalHosts(_ *testing.T, w *world) {
	w.must(200, "PUT", "/hosts/a", "content")
	get := func(host, path string) reply {
		r := w.request("GET", path, "")
		r.Host = host
		sign(r, w.key, time.Now(), "")
		return w.send(r)
	}
	for host, path := range map[string]string{
		"s3.localhost": "/hosts/a", "s3.app.localhost:8443": "/hosts/a", "hosts.s3.localhost": "/a", "hosts.s3.app.localhost": "/a", "hosts.localhost": "/a",
	} {
		w.has(get(host, path), "content")
	}
	w.has(get("storage.localhost", "/hosts/a"), "NoSuchBucket", "--domain storage.localhost")
}

func testStorageClass(_ *testing.T, w *world) {
	const header, reduced = "X-Amz-Storage-Class", "REDUCED_REDUNDANCY"
	etag := w.must(200, "PUT", "/classes/a", "x", header, reduced, "X-Amz-Meta-Color", "red").header.Get("ETag")
	w.hasHeaders(w.must(200, "GET", "/classes/a", ""), header, reduced)
	w.has(w.must(200, "GET", "/classes", ""), "<StorageClass>"+reduced+"<")
	w.has(w.must(200, "GET", "/classes/a?attributes", "", "X-Amz-Object-Attributes", "StorageClass"), reduced)
	w.must(200, "POST", "/classes/parts?uploads", "", header, reduced)
	w.has(w.must(200, "GET", "/classes?uploads", ""), reduced)
	// A copy has the class that it names, so one to its own name changes the class.
	w.must(200, "PUT", "/classes/b", "", "X-Amz-Copy-Source", "classes/a")
	w.hasHeaders(w.must(200, "HEAD", "/classes/b", ""), header, "")
	w.must(200, "PUT", "/classes/b", "", "X-Amz-Copy-Source", "classes/b", header, reduced)
	w.hasHeaders(w.must(200, "HEAD", "/classes/b", ""), header, reduced, "ETag", etag, "X-Amz-Meta-Color", "red")
}

func testBucketWithTags(_ *testing.T, w *world) {
	configuration := func(tags string) string {
		return "<CreateBucketConfiguration><Tags>" + tags + "</Tags></CreateBucketConfiguration>"
	}
	const tag = "<Tag><Key>team</Key><Value>a</Value></Tag>"
	w.has(w.must(400, "PUT", "/tags-new", configuration(tag+tag)), "InvalidTag")
	w.must(200, "PUT", "/tags-new", configuration(tag))
	w.has(w.must(200, "GET", "/tags-new?tagging", ""), tag)
	w.must(409, "PUT", "/tags", configuration(tag))
	w.must(404, "GET", "/tags?tagging", "")
}

func testLongestDeletion(t *testing.T, w *world) {
	w.must(200, "PUT", "/long/0999"+strings.Repeat(`"`, 1020), "x")
	var body strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&body, "<Object><Key>%04d%s</Key><VersionId>null</VersionId></Object>", i, strings.Repeat("&quot;", 1020))
	}
	got := w.must(200, "POST", "/long?delete", "<Delete>"+body.String()+"</Delete>")
	if n := strings.Count(got.body, "<VersionId>null</VersionId></Deleted>"); n != 1000 {
		t.Errorf("%d objects are deleted: %.300s", n, got.body)
	}
	w.must(204, "DELETE", "/long", "")
}

// hookedContext calls hook whenever somebody asks for its end.
type hookedContext struct {
	context.Context
	hook func()
}

func (c hookedContext) Done() <-chan struct{} {
	c.hook()
	return c.Context.Done()
}

// testBusySource: the source of a copy is replaced each time the gateway begins to store the copy.
func testBusySource(t *testing.T, w *world) {
	var writes atomic.Int64
	replace := func() {
		if stack := string(debug.Stack()); !strings.Contains(stack, "(*Client).Copy(") && !strings.Contains(stack, "(*Client).Put(") {
			return
		}
		n := fmt.Sprint(writes.Add(1))
		r := w.request("PUT", "/busy/source", "content "+n, "X-Amz-Meta-Write", n, "Content-Type", "text/plain", "X-Amz-Tagging", "write="+n)
		sign(r, w.key, time.Now(), "")
		w.send(r)
	}
	w.must(200, "PUT", "/busy/source", "content 0")
	busy := *w
	busy.c = w.cluster.Open(client.Config{}) // The SDK may hold a lock when it asks.
	gateway := busy.serve(s3.Config{}).Config.Handler
	busy.server = httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		gateway.ServeHTTP(response, r.WithContext(hookedContext{r.Context(), replace}))
	}))
	defer busy.server.Close()
	copied := busy.must(200, "PUT", "/busy/copy", "", "X-Amz-Copy-Source", "busy/source")
	got := w.must(200, "GET", "/busy/copy", "")
	n := strings.TrimPrefix(got.body, "content ")
	w.hasHeaders(got, "X-Amz-Meta-Write", n, "Content-Type", "text/plain", "ETag", fmt.Sprintf(`"%x"`, md5.Sum([]byte(got.body))))
	w.has(copied, strings.Trim(got.header.Get("ETag"), `"`))
	w.has(w.must(200, "GET", "/busy/copy?tagging", ""), "<Value>"+n+"<")
	busy.must(412, "PUT", "/busy/copy", "", "X-Amz-Copy-Source", "busy/source", "If-None-Match", "*")

	busy.must(200, "PUT", "/busy/source", "", "X-Amz-Copy-Source", "busy/source", "X-Amz-Metadata-Directive", "REPLACE")
	if got := w.must(200, "GET", "/busy/source", ""); got.header.Get("X-Amz-Meta-Write") != fmt.Sprint(writes.Load()) {
		t.Errorf("after %d writes, the object is %q", writes.Load(), got.body)
	}
}
