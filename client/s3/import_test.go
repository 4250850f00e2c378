package s3_test

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
)

// importWorld imports from the gateway of one cluster into another. The faults of a network lie in between.
type importWorld struct {
	from, to *world
	bucket   string
	source   *httptest.Server
	// fault may change a response of the source, or respond by itself and return true.
	fault atomic.Pointer[func(http.ResponseWriter, *http.Request, *httptest.ResponseRecorder) bool]
}

func TestImport(t *testing.T) {
	from, to := newWorld(t), newWorld(t)
	with := func(part func(*testing.T, *importWorld)) func(*testing.T, *world) {
		return func(t *testing.T, from *world) {
			w := &importWorld{from: from, to: to.in(t), bucket: strings.ToLower(strings.TrimPrefix(t.Name(), "TestImport/"))}
			w.source = httptest.NewServer(w)
			defer w.source.Close()
			from.must(200, "PUT", "/"+w.bucket, "")
			part(t, w)
		}
	}
	from.run(map[string]func(*testing.T, *world){
		"Everything": with(testImportEverything), "Conflicts": with(testImportConflicts), "Faults": with(testImportFaults),
		"FailedVersion": with(testImportFailedVersion), "ShortListing": with(testImportShortListing), "Rules": with(testImportRules), "Stopped": with(testImportStopped),
		"Deny":        with(testImportNeedsItsDeny),
		"PolicyOrder": with(testImportPolicyOrder), "Notifications": with(testImportNotifications), "PartTable": with(testImportPartTable),
		"TwoSources": with(testImportTwoSources), "OddHeaders": with(testImportOddHeaders), "Refusals": with(testImportRefusals),
		"BlindListing": with(testImportBlindListing), "Unlisted": with(testImportUnlisted), "WrongOrder": with(testImportWrongOrder), "Quota": with(testImportQuota),
		"RefusedPrefix": with(testImportRefusedPrefix), "DryRun": with(testImportDryRun), "HeaderBytes": with(testImportHeaderBytes),
		"Killed": with(testImportKilled), "Unfinished": with(testImportOfUnfinishedImport),
		"Repeated": with(testImportRepeated), "Current": with(testImportCurrent), "CurrentMutant": with(testImportCurrentMutant),
		"EventHolds": with(testImportEventHolds), "UnknownElements": with(testImportUnknownElements), "Empty": with(testImportIntoEmptyBucket),
	})
}

func (w *importWorld) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	ans := httptest.NewRecorder()
	w.from.server.Config.Handler.ServeHTTP(ans, r)
	if fault := w.fault.Load(); fault != nil && (*fault)(out, r, ans) {
		return
	}
	maps.Copy(out.Header(), ans.Header())
	out.WriteHeader(ans.Code)
	_, _ = out.Write(ans.Body.Bytes())
}

func (w *importWorld) setFault(fault func(http.ResponseWriter, *http.Request, *httptest.ResponseRecorder) bool) {
	w.fault.Store(&fault)
}

func readsContent(r *http.Request) bool {
	return r.Method == "GET" && strings.Count(r.URL.Path, "/") > 1 && (r.URL.RawQuery == "" || strings.HasPrefix(r.URL.RawQuery, "versionId="))
}

func (w *importWorld) put(name, content string, header ...string) (id string) {
	w.from.t.Helper()
	return w.from.must(200, "PUT", "/"+w.bucket+"/"+name, content, header...).header.Get("X-Amz-Version-Id")
}

func (w *importWorld) enableVersioning() {
	w.from.must(200, "PUT", "/"+w.bucket+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
}

func (w *importWorld) connect(m s3.Import) s3.Import {
	m.Client, m.Source = w.to.c, s3.ImportSource{Endpoint: w.source.URL, Key: w.from.key, Backoff: time.Millisecond}
	return m
}

// run fails unless the import counts these versions, and each of its problems has the next of these texts.
func (w *importWorld) run(m s3.Import, want s3.ImportProgress, problems ...string) {
	t := w.from.t
	t.Helper()
	var got s3.ImportProgress
	var found []s3.ImportProblem
	m.Progress = func(p s3.ImportProgress) {
		got = s3.ImportProgress{Copied: p.Copied, Unchecked: p.Unchecked, Present: p.Present, Updated: p.Updated, Deleted: p.Deleted}
	}
	m.Problem = func(p s3.ImportProblem) { found = append(found, p) }
	if err := w.connect(m).Run(t.Context(), s3.ImportPlace{Bucket: w.bucket}); err != nil {
		t.Fatal(err)
	}
	ok := got == want && len(found) == len(problems)
	for i := 0; ok && i < len(found); i++ {
		ok = strings.Contains(found[i].What, problems[i])
	}
	if !ok {
		t.Fatalf("counted %+v, want %+v\nproblems %+v, want %q", got, want, found, problems)
	}
}

// wantSame compares what both gateways say about the versions of the bucket, and about these settings.
func (w *importWorld) wantSame(settings ...string) {
	t := w.from.t
	t.Helper()
	same := func(path string) string {
		t.Helper()
		there, here := w.from.do("GET", path, "", "X-Amz-Checksum-Mode", "ENABLED"), w.to.do("GET", path, "", "X-Amz-Checksum-Mode", "ENABLED")
		if there.status != here.status || there.status < 300 && there.body != here.body {
			t.Errorf("%s: %d %.2000s\nat the source: %d %.2000s", path, here.status, here.body, there.status, there.body)
		}
		for name := range there.header {
			if name != "Date" && name != "X-Amz-Request-Id" && name != "X-Amz-Id-2" && there.status < 300 && there.header.Get(name) != here.header.Get(name) {
				t.Errorf("%s: %s is %q, and %q at the source", path, name, here.header.Get(name), there.header.Get(name))
			}
		}
		return there.body
	}
	var listing struct {
		Version []struct{ Key, VersionId string }
	}
	if err := xml.Unmarshal([]byte(same("/"+w.bucket+"?versions")), &listing); err != nil || len(listing.Version) == 0 {
		t.Fatal(listing, err)
	}
	for _, v := range listing.Version {
		for _, query := range []string{"", "&tagging", "&partNumber=2"} {
			same("/" + w.bucket + "/" + v.Key + "?versionId=" + v.VersionId + query)
		}
	}
	for _, setting := range settings {
		same("/" + w.bucket + "?" + setting)
	}
}

func (w *importWorld) wantFound(tags client.Tags, want ...string) {
	t := w.from.t
	t.Helper()
	var got []string
	for o, err := range w.to.c.Find(t.Context(), w.bucket, client.Query{Tags: tags}) {
		got = append(got, w.to.check(o, err).Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("a search for %v finds %q, want %q", tags, got, want)
	}
}

func testImportEverything(t *testing.T, w *importWorld) {
	at := "/" + w.bucket
	w.put("history", "before versioning")
	w.enableVersioning()
	w.from.must(200, "PUT", at+"?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	second := w.put("history", "second", "X-Amz-Tagging", "a=b", "X-Amz-Meta-Colour", "grün", "Content-Type", "text/plain", "Cache-Control", "no-store")
	w.from.must(204, "DELETE", at+"/history", "")
	w.put("history", "123456789", "X-Amz-Checksum-Crc32", "y/Q5Jg==")
	w.put("odd +%&/../name//", "")
	until := func(days int) string { return time.Now().AddDate(0, 0, days).UTC().Format(time.RFC3339) }
	w.put("locked", "x", "X-Amz-Object-Lock-Mode", "COMPLIANCE", "X-Amz-Object-Lock-Retain-Until-Date", until(1), "X-Amz-Object-Lock-Legal-Hold", "ON", "X-Amz-Tagging", "old=tag")
	var upload struct{ UploadId string }
	if err := xml.Unmarshal([]byte(w.from.must(200, "POST", at+"/parts?uploads", "").body), &upload); err != nil {
		t.Fatal(err)
	}
	completion := "<CompleteMultipartUpload>"
	for i, content := range []string{strings.Repeat("x", 5<<20+1), "the end"} {
		part := w.from.must(200, "PUT", fmt.Sprintf("%s/parts?partNumber=%d&uploadId=%s", at, i+1, upload.UploadId), content)
		completion += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, part.header.Get("Etag"))
	}
	w.from.must(200, "POST", at+"/parts?uploadId="+upload.UploadId, completion+"</CompleteMultipartUpload>")
	w.from.must(200, "PUT", at+"?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
	w.from.must(200, "PUT", at+"?cors", "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>")
	w.from.must(200, "PUT", at+"?lifecycle", "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter><Expiration><Date>2999-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>")
	w.from.must(204, "PUT", at+"?policy", `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::`+w.bucket+`/parts"}]}`)
	settings := []string{"versioning", "object-lock", "cors", "lifecycle", "policy", "tagging"}

	w.run(s3.Import{DryRun: true}, s3.ImportProgress{Copied: 7})
	w.to.must(404, "HEAD", at, "")
	w.run(s3.Import{}, s3.ImportProgress{Copied: 7})
	w.wantSame(settings...)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 7})
	w.wantFound(client.Tags{"a": "b"}) // Only a noncurrent version has it.
	w.wantFound(client.Tags{"old": "tag"}, "locked")

	w.put("history", "later")
	w.from.must(204, "DELETE", at+"/history?versionId="+second, "")
	w.from.must(200, "PUT", at+"/parts?tagging", "<Tagging><TagSet><Tag><Key>new</Key><Value>tag</Value></Tag></TagSet></Tagging>")
	w.from.must(200, "PUT", at+"/locked?retention", "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>"+until(2)+"</RetainUntilDate></Retention>")
	w.from.must(204, "DELETE", at+"?cors", "")
	w.run(s3.Import{Quick: true}, s3.ImportProgress{Copied: 1, Present: 6}, "gone at the source")
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 7}, "", "", "")
	w.run(s3.Import{Delete: true}, s3.ImportProgress{Present: 7, Updated: 2, Deleted: 1})
	w.wantFound(client.Tags{"new": "tag"}, "parts")
	w.wantSame(settings...)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 7})
}

func testImportConflicts(t *testing.T, w *importWorld) {
	at := "/" + w.bucket
	w.put("both", "theirs")
	w.from.must(200, "PUT", at+"?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")
	w.to.must(200, "PUT", at, "")
	w.to.must(200, "PUT", at+"/both", "ours")
	w.to.must(200, "PUT", at+"/only-here", "ours")
	for range 2 {
		w.run(s3.Import{Delete: true}, s3.ImportProgress{}, "written in this cluster", "other objects")
	}
	w.to.must(404, "GET", at+"?lifecycle", "")
	if got := w.to.must(200, "GET", at+"/both", "").body; got != "ours" {
		t.Errorf("the object has become %q", got)
	}
	w.run(s3.Import{Delete: true, Overwrite: true}, s3.ImportProgress{Copied: 1})
	w.to.must(200, "GET", at+"/only-here", "")
	w.to.must(204, "DELETE", at+"?lifecycle", "")
	w.run(s3.Import{}, s3.ImportProgress{Present: 1}, "changed here")
	w.to.must(404, "GET", at+"?lifecycle", "")

	if _, err := w.to.c.MoveCursor(t.Context(), w.bucket, client.CursorMove{Name: "another source"}); err != nil {
		t.Fatal(err)
	}
	w.run(s3.Import{Delete: true}, s3.ImportProgress{}, "another source")
}

func testImportTwoSources(t *testing.T, w *importWorld) {
	first := w.bucket + "-first"
	w.from.must(200, "PUT", "/"+first, "")
	w.from.must(200, "PUT", "/"+first+"/both", "first")
	w.from.must(200, "PUT", "/"+first+"/only-first", "first")
	if err := w.connect(s3.Import{}).Run(t.Context(), s3.ImportPlace{Bucket: first, Into: w.bucket}); err != nil {
		t.Fatal(err)
	}
	w.put("both", "second")
	w.put("only-second", "second")
	w.run(s3.Import{Parallel: 1}, s3.ImportProgress{Copied: 1}, "would replace", "another source too")
	if got := w.to.must(200, "GET", "/"+w.bucket+"/both", "").body; got != "first" {
		t.Errorf("the object has become %q", got)
	}
	w.run(s3.Import{Overwrite: true}, s3.ImportProgress{Copied: 1, Present: 1}, "another source too")
}

func testImportFaults(t *testing.T, w *importWorld) {
	w.enableVersioning()
	w.put("name", strings.Repeat("0123456789", 10_000))
	var requests, reads atomic.Int32
	w.setFault(func(out http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
		if requests.Add(1)%3 == 0 {
			out.WriteHeader(http.StatusServiceUnavailable)
			return true
		}
		if !readsContent(r) {
			return false
		}
		if reads.Add(1) == 1 {
			ans.Body.Bytes()[5] ^= 1
		} else {
			ans.Body.Truncate(min(ans.Body.Len(), 9000)) // This takes more connections than a request has attempts.
		}
		return false
	})
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1})
	w.wantSame()

	// What is damaged in the same way each time is the source's own content.
	w.put("rotten", "content")
	w.setFault(func(_ http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
		if readsContent(r) && strings.HasSuffix(r.URL.Path, "rotten") {
			ans.Body.Bytes()[0] ^= 1
		}
		return false
	})
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1, Unchecked: 1, Present: 1}, "may be damaged")
	w.fault.Store(nil)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 2}, "content differs")
}

func testImportFailedVersion(_ *testing.T, w *importWorld) {
	w.enableVersioning()
	w.put("name", "one")
	two := w.put("name", "two")
	w.put("name", "three")
	w.setFault(func(_ http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
		if r.URL.Query().Get("versionId") == two {
			ans.Code = http.StatusForbidden
		}
		return false
	})
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1}, "403", "waits for an older version")
	w.to.must(503, "GET", "/"+w.bucket+"/name", "")
	w.run(s3.Import{SkipFailed: true}, s3.ImportProgress{Copied: 1, Present: 1}, "403")
	w.fault.Store(nil)
	w.run(s3.Import{}, s3.ImportProgress{Present: 2}, "newer versions are here")
}

func testImportShortListing(_ *testing.T, w *importWorld) {
	w.put("name", "content")
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1})
	for listing, problems := range map[string][]string{"<ListBucketResult/>": {"that it does not list"}, "<html/>": {"in place of a listing"}} {
		w.setFault(func(out http.ResponseWriter, r *http.Request, _ *httptest.ResponseRecorder) bool {
			return r.URL.Query().Has("list-type") && respondWith(out, listing)
		})
		w.run(s3.Import{Delete: true}, s3.ImportProgress{}, problems...)
		w.wantSame()
	}
}

func respondWith(out http.ResponseWriter, document string) bool {
	_, _ = fmt.Fprint(out, document)
	return true
}

// testImportRules has settings that no gateway of ours can send.
func testImportRules(t *testing.T, w *importWorld) {
	const rule = "<Rule><ID>%s</ID><Status>Enabled</Status><Filter>%s</Filter><Expiration><Days>90</Days></Expiration>%s</Rule>"
	w.setFault(func(out http.ResponseWriter, r *http.Request, _ *httptest.ResponseRecorder) bool {
		switch r.URL.RawQuery {
		case "lifecycle=":
			return respondWith(out, "<LifecycleConfiguration>"+fmt.Sprintf(rule, "cold", "", "<Transition><Days>1</Days></Transition>")+
				fmt.Sprintf(rule, "strange", "<Suffix>.tmp</Suffix>", "")+"<ExpiryUpdatedAt>2025-01-01T00:00:00Z</ExpiryUpdatedAt></LifecycleConfiguration>")
		case "notification=":
			return respondWith(out, "<NotificationConfiguration><TopicConfiguration/><QueueConfiguration><Queue>arn:minio:sqs::1:kafka</Queue></QueueConfiguration></NotificationConfiguration>")
		}
		return false
	})
	w.run(s3.Import{}, s3.ImportProgress{}, "transitions of lifecycle rule", "Suffix", "TopicConfiguration", `kafka" is not imported: only webhooks`)
	if got := w.to.must(200, "GET", "/"+w.bucket+"?lifecycle", "").body; !strings.Contains(got, "cold") || strings.Contains(got, "strange") {
		t.Errorf("the rules are %s", got)
	}
}

func testImportPolicyOrder(_ *testing.T, w *importWorld) {
	deny := func(actions string) {
		w.from.must(204, "PUT", "/"+w.bucket+"?policy", `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":[`+actions+`],"Resource":"arn:aws:s3:::`+w.bucket+`/*"}]}`)
	}
	deny(`"s3:PutObject","s3:DeleteObject"`)
	w.run(s3.Import{}, s3.ImportProgress{})
	deny(`"s3:DeleteObject","s3:PutObject"`)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{})
	deny(`"s3:DeleteObject"`)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{}, "policy: differs from the source")
}

func testImportNeedsItsDeny(t *testing.T, w *importWorld) {
	w.put("secret", "content")
	deny := func(at *world, bucket string) {
		at.must(204, "PUT", "/"+bucket+"?policy",
			`{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::`+bucket+`/*"}]}`)
	}
	expect := func(m s3.Import, into string, status int) {
		t.Helper()
		var problems []s3.ImportProblem
		m.Problem = func(p s3.ImportProblem) { problems = append(problems, p) }
		err := w.connect(m).Run(t.Context(), s3.ImportPlace{Bucket: w.bucket, Into: into})
		if isRefused := strings.Contains(fmt.Sprint(err, problems), "--accept-wider-access"); isRefused != (status == 503) {
			t.Errorf("into %s: %v, %+v", into, err, problems)
		}
		w.to.must(status, "GET", "/"+into+"/secret", "")
	}
	deny(w.from, w.bucket)
	expect(s3.Import{}, "renamed", 503) // The policy names the old bucket.
	deny(w.to, "renamed")
	expect(s3.Import{}, "renamed", 200)
	expect(s3.Import{AcceptWiderAccess: true}, "accepted", 200)

	refusePolicy := func(status int) {
		w.setFault(func(_ http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
			if r.URL.Query().Has("policy") {
				ans.Code = status
			}
			return false
		})
	}
	refusePolicy(http.StatusForbidden)
	expect(s3.Import{}, "unreadable", 503)
	expect(s3.Import{AcceptWiderAccess: true}, "unreadable", 200)
	refusePolicy(http.StatusBadRequest)
	expect(s3.Import{}, "failing", 503)
	for _, status := range []int{http.StatusNotImplemented, http.StatusMethodNotAllowed} {
		refusePolicy(status)
		expect(s3.Import{}, fmt.Sprint("no-policies-", status), 200)
	}
}

func testImportNotifications(t *testing.T, w *importWorld) {
	w.put("old", "content")
	w.setFault(func(out http.ResponseWriter, r *http.Request, _ *httptest.ResponseRecorder) bool {
		return r.URL.RawQuery == "notification=" && respondWith(out, "<NotificationConfiguration><QueueConfiguration><Id>rule</Id><Queue>arn:minio:sqs::_:webhook</Queue>"+
			"<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectAccessed:*</Event></QueueConfiguration></NotificationConfiguration>")
	})
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1}, "s3:ObjectAccessed:*", "ashlar webhook set _ URL --format minio")
	await := registerWebhook(t, w.to, "_")
	w.put("last", "content")
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1, Present: 1}, "s3:ObjectAccessed:*")
	w.wantRecord(0, 1)
	_, subscribed, err := w.to.c.Notifications(t.Context(), w.bucket)
	if last := w.to.check(w.to.c.Stat(t.Context(), w.bucket, "last")); err != nil || !last.Version.Less(subscribed) {
		t.Errorf("the rules are of version %s (%v), so the object of %s was announced again", subscribed, err, last.Version)
	}
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 2}, "s3:ObjectAccessed:*")
	w.to.must(200, "PUT", "/"+w.bucket+"/new", "content")
	await("s3:ObjectCreated:Put|" + w.bucket + "/new|rule|new")
}

// testImportPartTable leaves the state of a run that was killed between an object and the long table of its parts.
func testImportPartTable(t *testing.T, w *importWorld) {
	const count = 14
	u, path := unevenParts{strings.Repeat("x", partSize)}, "/"+w.bucket+"/many"
	w.from.must(200, "PUT", "/parts", "")
	w.from.must(200, "PUT", "/parts/source0", u[0], "X-Amz-Checksum-Sha256", sha256Of(u[0]))
	u.upload(w.from, path, count, "X-Amz-Checksum-Algorithm", "SHA256")
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1})
	u.check(w.to, path, count, true)
	for e, err := range w.to.c.List(t.Context(), s3.StateBucket, client.WithPrefix("part-table/")) {
		if err == nil {
			err = w.to.c.Delete(t.Context(), s3.StateBucket, e.Name)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 1}, "its parts are missing")
	w.run(s3.Import{DryRun: true}, s3.ImportProgress{Present: 1, Updated: 1})
	w.run(s3.Import{Quick: true}, s3.ImportProgress{Present: 1, Updated: 1})
	w.run(s3.Import{}, s3.ImportProgress{Present: 1})
	if left := w.to.sweepTables(); left != 1 {
		t.Errorf("%d tables are left", left)
	}
	u.check(w.to, path, count, true)
}

func testImportStopped(t *testing.T, w *importWorld) {
	w.enableVersioning()
	for i := range 4 {
		w.put("name", fmt.Sprint("content ", i))
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	w.setFault(func(_ http.ResponseWriter, _ *http.Request, ans *httptest.ResponseRecorder) bool {
		stops := bytes.Equal(ans.Body.Bytes(), []byte("content 2"))
		if stops {
			stop()
		}
		return stops
	})
	if err := w.connect(s3.Import{}).Run(ctx, s3.ImportPlace{Bucket: w.bucket}); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	wantCursors := func(n int) {
		t.Helper()
		if cursors, err := w.to.c.Cursors(t.Context(), w.bucket); len(cursors) != n || err != nil {
			t.Fatalf("the cursors are %+v, %v; want %d", cursors, err, n)
		}
	}
	wantCursors(2)
	w.to.must(503, "GET", "/"+w.bucket+"?list-type=2", "")
	w.to.must(503, "GET", "/"+w.bucket+"/name", "")
	w.fault.Store(nil)
	w.run(s3.Import{}, s3.ImportProgress{Copied: 2, Present: 2})
	w.wantSame()
	wantCursors(1)
	if sources, err := s3.ForgetImports(t.Context(), w.to.c, w.bucket); len(sources) != 1 || err != nil {
		t.Fatal(sources, err)
	}
	wantCursors(0)
}

// testImportDryRun: a dry run has the counts and the problems of the run after it.
func testImportDryRun(t *testing.T, w *importWorld) {
	at := "/" + w.bucket
	both := func(want s3.ImportProgress, problems ...string) {
		t.Helper()
		w.run(s3.Import{Parallel: 1, Delete: true, DryRun: true}, want, problems...)
		w.run(s3.Import{Parallel: 1, Delete: true}, want, problems...)
	}
	w.enableVersioning()
	w.from.must(200, "PUT", at+"?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	open := *w.from
	open.server = w.from.serve(s3.Config{AllowPublic: true})
	open.must(200, "PUT", at+"/acl", "1", "X-Amz-Acl", "authenticated-read")
	w.put("encrypted", "2")
	held := w.put("held", "3")
	w.from.must(200, "PUT", at+"/held?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>")
	w.fault.Store(new(func(_ http.ResponseWriter, r *http.Request, response *httptest.ResponseRecorder) bool {
		if r.URL.Path == at+"/encrypted" {
			response.Header().Set("X-Amz-Server-Side-Encryption", "AES256")
		}
		return false
	}))
	both(s3.ImportProgress{Copied: 2}, "access control list", "--allow-unencrypted")
	w.from.must(200, "PUT", at+"/held?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")
	w.from.must(204, "DELETE", at+"/held?versionId="+held, "")
	both(s3.ImportProgress{Present: 1}, "access control list", "cannot be deleted here", "--allow-unencrypted")
	w.to.must(503, "GET", at+"/held", "") // It is hidden, and the first copy still lacks an object.
}
