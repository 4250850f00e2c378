package s3_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/inorder"
)

// TestHabits: what programs rely on that were written for S3 or MinIO.
func TestHabits(t *testing.T) {
	shared := newGranted(t)
	for name, part := range inorder.Of(map[string]func(*testing.T, *granted){
		"Messages": testMessages, "MinIOCalls": testMinIOCalls, "UsageCall": testUsageCall, "ListedMetadata": testListedMetadata, "Snowball": testSnowball,
		"CopyChecksums": testCopyChecksums, "ConditionalDeletes": testConditionalDeletes, "RacingDeletes": testRacingDeletes,
	}) {
		t.Run(name, func(t *testing.T) { part(t, shared.in(t)) })
	}
}

const enableVersioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

func (w *world) lacks(got reply, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if strings.Contains(got.body, part) {
			w.t.Errorf("%s is in %.2000s", part, got.body)
		}
	}
}

func testMessages(t *testing.T, g *granted) {
	g.must(200, "PUT", "/messages", "", "X-Amz-Acl", "public-read")
	g.has(g.must(404, "GET", "/messages/none", ""), "<Message>The specified key does not exist.</Message><Explanation>")
	g.has(g.must(400, "GET", "/messages?max-keys=x", ""), "<Message>max-keys must be a number, 0 or more, not")

	var log strings.Builder
	closed := g.gateway(s3.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	ask := func(host, path string, signed bool) reply {
		r, ans := g.request("GET", path, ""), httptest.NewRecorder()
		if r.Host = host; signed {
			sign(r, g.key, time.Now(), "")
		}
		closed.ServeHTTP(ans, r)
		return reply{body: ans.Body.String()}
	}
	const why = "there is no bucket store; if store.localhost is the name of the gateway, start it with --domain store.localhost"
	g.has(ask("store.localhost", "/a", true), "<Message>The specified bucket does not exist</Message><Explanation>"+why+"</Explanation><BucketName>store<")
	if !strings.Contains(log.String(), why) {
		t.Errorf("the log lacks the explanation: %s", &log)
	}
	for _, path := range []string{"/messages", "/no-messages"} {
		g.has(ask("localhost", path, false), "<Message>Access Denied. the request is not signed", "--allow-public</Message>")
	}
}

func testMinIOCalls(t *testing.T, g *granted) {
	check := func() {
		for _, c := range [][3]string{
			{"PUT", "/minio/admin/v3/import-iam", "ashlar group"},
			{"PUT", "/minio/admin/v3/set-bucket-quota?bucket=docs", "ashlar bucket set"},
			{"POST", "/minio/admin/v3/heal/users", "ashlar heal"},
			{"GET", "/minio/admin/v3/idp/builtin/policy-entities", "--policy"},
			{"GET", "/minio/admin/v4/info", "ashlar status"},
			{"DELETE", "/minio/admin/v3/unheard-of", "ashlar help"},
			{"POST", "/minio/kms/v1/key/create?key-id=a", "does not have this feature"},
			{"GET", "/minio/admin/v3/trace", "ashlar trace"},
			{"GET", "/minio/admin/v3/top/locks", "ashlar top"},
			{"GET", "/minio/v2/metrics/cluster", "/metrics of the metaservers"},
		} {
			r := g.request(c[0], c[1], "{}")
			if strings.Contains(c[1], "admin") {
				sign(r, g.key, time.Now(), "")
			}
			var said struct{ Code, Message string }
			got := g.send(r)
			if err := json.Unmarshal([]byte(got.body), &said); err != nil || got.status != 501 || !strings.Contains(said.Message, c[2]) {
				t.Errorf("%s: %d %s", c[1], got.status, got.body)
			}
		}
	}
	check()
	g.must(200, "PUT", "/minio", "")
	check()
	g.lacks(g.must(200, "GET", "/minio", ""), "<Key>")
	for _, name := range []string{"admin", "admin/notes", "admin/v3", "admin/video/a", "v2/metrics/cluster", "a/minio/admin/v3/info"} {
		g.must(200, "PUT", "/minio/"+name, name)
		g.has(g.must(200, "GET", "/minio/"+name, ""), name)
	}
	// With the bucket in the host name, every name works.
	r := g.request("PUT", "/minio/admin/v3/info", "x")
	r.Host = "minio.localhost"
	sign(r, g.key, time.Now(), "")
	g.responses(g.send(r), 200, "")
}

func testUsageCall(t *testing.T, g *granted) {
	const path = "/minio/admin/v3/datausageinfo?capacity=true"
	tenant := g.as(g.newKey("counted", everything))
	tenant.must(200, "PUT", "/counted", "")
	tenant.must(200, "PUT", "/counted?versioning", enableVersioning)
	for _, name := range []string{"a", "a", "b", "c"} {
		tenant.must(200, "PUT", "/counted/"+name, "12345")
	}
	tenant.must(204, "DELETE", "/counted/c", "")
	g.must(200, "PUT", "/not-counted", "")
	tenant.has(tenant.must(200, "GET", path, ""), `"bucketsUsageInfo":{"counted":{"size":20,"objectsCount":2,"versionsCount":4,"deleteMarkersCount":1}}`)
	g.lacks(g.as(g.newKey("other", everything)).must(200, "GET", path, ""), "counted")
	g.lacks(g.as(g.newKey("counted", "write:counted")).do("GET", path, ""), `"counted"`)
	if got := g.send(g.request("GET", path, "")); got.status != 403 {
		t.Errorf("without a key: %d %s", got.status, got.body)
	}
}

func testListedMetadata(t *testing.T, g *granted) {
	g.must(200, "PUT", "/labelled", "")
	g.must(200, "PUT", "/labelled?versioning", enableVersioning)
	g.must(200, "PUT", "/labelled/a", "x", "X-Amz-Meta-Color", "was-green", "X-Amz-Tagging", "k=was-old")
	g.must(200, "PUT", "/labelled/a", "x", "X-Amz-Meta-Color", "<crimson>", "X-Amz-Meta-No+name", "x", "Content-Type", "text/crimson", "X-Amz-Tagging", "k=tagged&l=a%20b")
	g.must(200, "PUT", "/labelled/folder/b", "x")
	g.must(204, "DELETE", "/labelled/gone", "")
	const current = "<UserMetadata><content-type>text/crimson</content-type><X-Amz-Meta-Color>&lt;crimson&gt;</X-Amz-Meta-Color></UserMetadata><UserTags>k=tagged&amp;l=a+b</UserTags>"
	noTags := g.newKeyWithPolicy("", `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:ListBucket*", "s3:GetObject", "s3:GetObjectVersion"], "Resource": "arn:aws:s3:::labelled*"}]}`)
	lister, writer := g.newKey("", "list:labelled"), g.newKey("", "list,write:labelled")
	for _, query := range []string{"list-type=2", "delimiter=/", "versions="} {
		path := "/labelled?metadata=true&" + query
		g.has(g.must(200, "GET", path, ""), current)
		g.lacks(g.must(200, "GET", "/labelled?"+query, ""), "crimson", "tagged", "UserMetadata")
		got := g.as(noTags).must(200, "GET", path, "")
		g.has(got, "crimson")
		g.lacks(got, "tagged", "was-old")
		g.lacks(g.as(lister).must(403, "GET", path, ""), "crimson", "tagged", "was-")
		g.lacks(g.as(writer).must(200, "GET", path, ""), "crimson", "tagged", "was-")
	}
	g.has(g.must(200, "GET", "/labelled?metadata=true&versions=", ""), "was-green", "k=was-old", "<DeleteMarker>")

	// A key that only its gateway knows.
	scoped := g.world.in(t)
	scoped.key = s3.OneKey{ID: "main", Secret: "mainsecret"}
	scoped.server = g.listen(g.gateway(s3.Config{Client: g.c, Keys: only{s3.List, "labelled", ""}}))
	scoped.must(200, "GET", "/labelled", "")
	g.lacks(scoped.must(403, "GET", "/labelled?metadata=true", ""), "crimson", "tagged")
}

func testSnowball(_ *testing.T, g *granted) {
	g.must(200, "PUT", "/snowball", "")
	g.has(g.must(501, "PUT", "/snowball/a.tar", "x", "X-Amz-Meta-Snowball-Auto-Extract", "true"), "unpacking archives")
	g.must(501, "POST", "/snowball/a.tar?uploads", "", "X-Amz-Meta-Snowball-Auto-Extract", "true")
	g.must(404, "HEAD", "/snowball/a.tar", "")
	g.must(200, "PUT", "/snowball/a.tar", "x", "X-Amz-Meta-Snowball-Auto-Extract", "false")
}

func testCopyChecksums(t *testing.T, g *granted) {
	sumOf := func(algorithm, content string) string {
		sha := sha256.Sum256([]byte(content))
		sums := map[string][]byte{"SHA256": sha[:], "CRC32": binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(content)))}
		return base64.StdEncoding.EncodeToString(sums[algorithm])
	}
	check := func(target, source, asked, algorithm, content string) {
		t.Helper()
		before := g.must(200, "HEAD", source, "").header
		header, sum := []string{"X-Amz-Copy-Source", source}, sumOf(algorithm, content)
		if asked != "" {
			header = append(header, "X-Amz-Checksum-Algorithm", asked)
		}
		g.has(g.must(200, "PUT", target, "", header...), "<Checksum"+algorithm+">"+sum+"<", "FULL_OBJECT")
		got := g.must(200, "GET", target, "", "X-Amz-Checksum-Mode", "ENABLED")
		g.hasHeaders(got, "X-Amz-Checksum-"+algorithm, sum, "X-Amz-Checksum-Type", "FULL_OBJECT")
		for _, kept := range []string{"Etag", "Content-Type", "X-Amz-Meta-Color", "X-Amz-Tagging-Count"} {
			g.hasHeaders(got, kept, before.Get(kept))
		}
		if got.body != content {
			t.Errorf("the copy of %s has %d bytes", source, len(got.body))
		}
	}
	g.must(200, "PUT", "/sums", "")
	g.must(200, "PUT", "/sums/small", "hello", "X-Amz-Checksum-Crc32", sumOf("CRC32", "hello"), "Content-Type", "text/plain", "X-Amz-Meta-Color", "red", "X-Amz-Tagging", "k=v")
	g.must(200, "PUT", "/sums/empty", "")
	g.check(g.c.Put(t.Context(), "sums", "native", strings.NewReader(film)))
	check("/sums/copy", "/sums/small", "", "CRC32", "hello")
	check("/sums/copy", "/sums/small", "SHA256", "SHA256", "hello")
	check("/sums/copy", "/sums/empty", "SHA256", "SHA256", "")
	check("/sums/copy", "/sums/native", "crc32", "CRC32", film)
	check("/sums/small", "/sums/small", "SHA256", "SHA256", "hello")

	first := strings.Repeat("x", partSize)
	for algorithm, other := range map[string]string{"CRC32": "SHA256", "SHA256": "CRC32"} {
		id := g.beginUpload("/sums/parts", "X-Amz-Checksum-Algorithm", algorithm)
		g.has(g.must(200, "POST", "/sums/parts?uploadId="+id, completion(g.putPart("/sums/parts", id, 1, first), g.putPart("/sums/parts", id, 2, "end"))), "COMPOSITE")
		check("/sums/copy", "/sums/parts", "", algorithm, first+"end")
		check("/sums/copy", "/sums/parts", other, other, first+"end")
	}
}

// deleteIf deletes objects in one request, and returns the codes of those that stay, as NAME=CODE. objects has pairs of a
// name and further elements.
func (w *world) deleteIf(bucket string, objects ...string) string {
	w.t.Helper()
	body := ""
	for pair := range slices.Chunk(objects, 2) {
		body += "<Object><Key>" + pair[0] + "</Key>" + pair[1] + "</Object>"
	}
	var out struct{ Error []struct{ Key, Code string } }
	if err := xml.Unmarshal([]byte(w.do("POST", "/"+bucket+"?delete", "<Delete>"+body+"</Delete>").body), &out); err != nil {
		w.t.Error(err)
	}
	var codes []string
	for _, e := range out.Error {
		codes = append(codes, e.Key+"="+e.Code)
	}
	return strings.Join(codes, " ")
}

func etagElement(content string) string { return fmt.Sprintf(`<ETag>"%x"</ETag>`, md5Of(content)) }

func testConditionalDeletes(t *testing.T, g *granted) {
	want := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%q, not %q", got, want)
		}
	}
	g.must(200, "PUT", "/if-match", "")
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		g.must(200, "PUT", "/if-match/"+name, name)
	}
	deleter := g.as(g.newKey("", "delete:if-match"))
	want(deleter.deleteIf("if-match", "a", etagElement("a"), "b", etagElement("other"), "c", "<ETag>*</ETag>", "d", "", "none", "<ETag>*</ETag>", "e", "<LastModifiedTime>1</LastModifiedTime>"),
		"e=NotImplemented b=PreconditionFailed none=NoSuchKey")
	for name, status := range map[string]int{"a": 404, "b": 200, "c": 404, "d": 404, "e": 200} {
		g.must(status, "HEAD", "/if-match/"+name, "")
	}
	// Who may not delete learns nothing from a condition.
	for _, key := range []s3.OneKey{g.newKey("", "write:if-match"), g.newKey("stranger", everything)} {
		want(g.as(key).deleteIf("if-match", "b", etagElement("b"), "e", etagElement("other"), "none", etagElement("b")), "b=AccessDenied e=AccessDenied none=AccessDenied")
	}
	g.setPolicy("if-match", `{"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": "BUCKET/*", "Condition": {"Null": {"s3:if-match": "true"}}}`)
	want(deleter.deleteIf("if-match", "b", etagElement("b"), "e", ""), "e=AccessDenied")

	g.must(200, "PUT", "/if-version", "")
	g.must(200, "PUT", "/if-version?versioning", enableVersioning)
	old := g.must(200, "PUT", "/if-version/a", "old").header.Get("X-Amz-Version-Id")
	g.must(200, "PUT", "/if-version/a", "new")
	id := "<VersionId>" + old + "</VersionId>"
	want(g.deleteIf("if-version", "a", etagElement("old"), "a", id+etagElement("new")), "a=PreconditionFailed a=PreconditionFailed")
	want(g.deleteIf("if-version", "a", id+etagElement("old"), "a", etagElement("new"), "a", "<ETag>*</ETag>"), "a=NoSuchKey")
	g.must(404, "HEAD", "/if-version/a?versionId="+old, "")
}

// testRacingDeletes: a delete never takes the object that has replaced the one with its ETag.
func testRacingDeletes(t *testing.T, g *granted) {
	g.must(200, "PUT", "/racing", "")
	var objects []string
	names := map[string]bool{}
	for i := range 32 {
		name := fmt.Sprint(i)
		g.must(200, "PUT", "/racing/"+name, "old")
		if names[name] = i%2 == 0; names[name] {
			objects = append(objects, name, etagElement("old"))
		}
	}
	var racers sync.WaitGroup
	racers.Go(func() { g.deleteIf("racing", objects...) })
	for name, inBatch := range names {
		racers.Go(func() { g.responses(g.do("PUT", "/racing/"+name, "new"), 200, "") })
		if !inBatch {
			racers.Go(func() { g.do("DELETE", "/racing/"+name, "", "If-Match", fmt.Sprintf("%x", md5Of("old"))) })
		}
	}
	racers.Wait()
	for name := range names {
		if got := g.do("GET", "/racing/"+name, ""); got.body != "new" {
			t.Errorf("%s: %s", name, got.body)
		}
	}
}
