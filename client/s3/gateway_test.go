package s3_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

// testRefusals: a request without a right signature is refused before its body is read.
func testRefusals(t *testing.T, w *world) {
	g, err := s3.New(s3.Config{Client: w.c, Keys: w.key})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, code string
		key        s3.OneKey
		at         time.Time
	}{
		{"no signature", "AccessDenied", s3.OneKey{}, time.Now()},
		{"unknown key", "InvalidAccessKeyId", s3.OneKey{ID: "other", Secret: w.key.Secret}, time.Now()},
		{"wrong secret", "SignatureDoesNotMatch", s3.OneKey{ID: w.key.ID, Secret: "x"}, time.Now()},
		{"late clock", "RequestTimeTooSkewed", w.key, time.Now().Add(-16 * time.Minute)},
		{"early clock", "RequestTimeTooSkewed", w.key, time.Now().Add(16 * time.Minute)},
	} {
		r := w.request("PUT", "/refusals/name", "")
		if c.key.ID != "" {
			sign(r, c.key, c.at, "")
		}
		r.Body = io.NopCloser(iotest.ErrReader(errors.New("the body was read")))
		ans := httptest.NewRecorder()
		g.ServeHTTP(ans, r)
		if got := (reply{body: ans.Body.String()}).code(); got != c.code || ans.Code != http.StatusForbidden {
			t.Errorf("%s: %d %s", c.name, ans.Code, ans.Body)
		}
	}
}

// testBusy: more requests than MaxRequests are refused, and told to come again.
func testBusy(t *testing.T, w *world) {
	g, err := s3.New(s3.Config{Client: w.c, Keys: w.key, MaxRequests: 1})
	if err != nil {
		t.Fatal(err)
	}
	put := func(body io.Reader) *httptest.ResponseRecorder {
		r := w.request("PUT", "/busy", "")
		sign(r, w.key, time.Now(), "")
		r.Body, r.ContentLength = io.NopCloser(body), -1
		ans := httptest.NewRecorder()
		g.ServeHTTP(ans, r)
		return ans
	}
	body, client := io.Pipe()
	first := make(chan int, 1)
	go func() { first <- put(body).Code }()
	// Write returns when the gateway reads, so the first request is in it.
	if _, err := io.WriteString(client, "<CreateBucketConfiguration>"); err != nil {
		t.Fatal(err)
	}
	if got := put(strings.NewReader("")); got.Code != 503 || got.Header().Get("Retry-After") == "" {
		t.Errorf("a second request: %d %s", got.Code, got.Body)
	}
	if _, err := io.WriteString(client, "</CreateBucketConfiguration>"); err != nil {
		t.Fatal(err)
	}
	client.Close()
	// A server with limits of its own refuses even requests that are not signed.
	refused := httptest.NewRecorder()
	g.Refuse(refused, w.request("GET", "/busy", ""), protocol.Errorf(protocol.Busy, "too many connections"))
	if refused.Code != 503 || (reply{body: refused.Body.String()}).code() != "SlowDown" || !strings.Contains(refused.Body.String(), "too many connections") {
		t.Errorf("with too many connections: %d %s", refused.Code, refused.Body)
	}
	if code := <-first; code != 200 {
		t.Errorf("the first request: %d", code)
	}
	if got := put(strings.NewReader("<CreateBucketConfiguration/>")); got.Code != 200 {
		t.Errorf("a request after it: %d %s", got.Code, got.Body)
	}
}

// testBusyClient: a client with slow requests gets seven eighths of MaxRequests, and leaves room for one with another
// address or another key.
func testBusyClient(t *testing.T, w *world) {
	const most, share = 16, 14
	served := make(chan s3.Served, most+3)
	g, err := s3.New(s3.Config{Client: w.c, Keys: owners{"alice", "bob"}, MaxRequests: most, Served: func(r s3.Served) { served <- r }})
	if err != nil {
		t.Fatal(err)
	}
	put := func(key, address string, body io.Reader) *httptest.ResponseRecorder {
		r := w.request("PUT", "/busy-client", "")
		sign(r, s3.OneKey{ID: key, Secret: key + "secret"}, time.Now(), "")
		r.Body, r.ContentLength, r.RemoteAddr = io.NopCloser(body), -1, address
		ans := httptest.NewRecorder()
		g.ServeHTTP(ans, r)
		return ans
	}
	for range share {
		body, client := io.Pipe()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			defer body.Close()
			put("alice", "192.0.2.1:1000", body)
		}()
		defer func() { client.Close(); <-ended }()
		// Write returns when the gateway reads, so the request is in it. It fails if the gateway has refused.
		if _, err := io.WriteString(client, "<CreateBucketConfiguration>"); err != nil {
			t.Fatalf("the busy client gets less than %d requests: %+v", share, <-served)
		}
	}
	const why = "the key alice at the address 192.0.2.1 has 14 of the server&#39;s 16 requests in progress"
	if got := put("alice", "192.0.2.1:2000", strings.NewReader("")); got.Code != 503 || !strings.Contains(got.Body.String(), why) {
		t.Errorf("one more request of the busy client: %d %s", got.Code, got.Body)
	}
	if got := <-served; got.Code != "SlowDown" || got.KeyID != "alice" {
		t.Errorf("the refused request counts as %+v", got)
	}
	for _, other := range [][2]string{{"alice", "192.0.2.2:1000"}, {"bob", "192.0.2.1:3000"}} {
		if got := put(other[0], other[1], strings.NewReader("<Wrong/>")); got.Code != 400 {
			t.Errorf("%v beside the busy client: %d %s", other, got.Code, got.Body)
		}
	}
}

// only lets a key use one verb below one prefix, and find the bucket.
type only struct {
	verb           s3.Verb
	bucket, prefix string
}

func (o only) Allows(verb s3.Verb, bucket, name string) bool {
	return bucket == o.bucket && (verb == s3.Find || verb == o.verb && strings.HasPrefix(name, o.prefix))
}

func (o only) FindKey(context.Context, string, s3.SigningPlace) (s3.Key, error) {
	return s3.Key{Secret: "mainsecret", Scope: o}, nil
}

func testScopes(t *testing.T, w *world) {
	w.must(200, "PUT", "/scopes", "")
	w.must(200, "PUT", "/scopes/a/1", "one")
	for _, c := range []struct {
		scope        only
		method, path string
		status       int
	}{
		{only{s3.Read, "scopes", "a/"}, "GET", "/scopes/a/1", 200},
		{only{s3.Read, "scopes", "b/"}, "GET", "/scopes/a/1", 403},
		{only{s3.Read, "scopes", ""}, "PUT", "/scopes/a/1", 403},
		{only{s3.Read, "scopes", ""}, "DELETE", "/scopes/a/1", 403},
		{only{s3.Read, "scopes", ""}, "GET", "/scopes", 403},
		{only{s3.List, "scopes", "a/"}, "GET", "/scopes?prefix=a/", 200},
		{only{s3.List, "scopes", "a/"}, "GET", "/scopes", 403},
		{only{s3.Write, "scopes", "a/"}, "PUT", "/scopes/a/2", 200},
		{only{s3.Write, "scopes", ""}, "PUT", "/scopes/a/1?acl", 403},
		{only{s3.Write, "scopes", ""}, "PUT", "/scopes?acl", 403},
		{only{s3.Write, "scopes", ""}, "DELETE", "/scopes?publicAccessBlock", 403},
		{only{s3.List, "other", ""}, "GET", "/", 200},
	} {
		scoped := *w
		scoped.server = w.serve(s3.Config{Keys: c.scope})
		got := scoped.do(c.method, c.path, "")
		if got.status != c.status {
			t.Errorf("%+v %s %s: status %d, not %d: %s", c.scope, c.method, c.path, got.status, c.status, got.body)
		}
		if c.path == "/" && strings.Contains(got.body, "scopes") {
			t.Errorf("the key sees a bucket that it may not list: %s", got.body)
		}
	}

	// A bucket of the SDK ends with its last object, unless somebody who may delete has used the gateway.
	if _, err := w.c.Put(t.Context(), "scopes-sdk", "a", strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	scoped := *w
	scoped.server = w.serve(s3.Config{Keys: only{s3.Read, "scopes-sdk", ""}})
	const all = "<Delete><Object><Key>a</Key></Object></Delete>"
	if got := scoped.do("POST", "/scopes-sdk?delete", all); got.status != 200 || !strings.Contains(got.body, "AccessDenied") {
		t.Errorf("a key that may not delete: %d %s", got.status, got.body)
	}
	if state := w.stateOf("scopes-sdk"); state != client.BucketImplicit {
		t.Errorf("a key that may only read has made a bucket stay: it is %s", state)
	}
	for _, path := range []string{"/scopes", "/scopes-none"} {
		for _, request := range [][]string{{"GET", ""}, {"GET", "?versions"}, {"POST", "?delete"}} {
			if got := scoped.do(request[0], path+request[1], all); got.code() != "AccessDenied" {
				t.Errorf("a key for another bucket learns whether %s exists: %s", path, got.body)
			}
		}
	}
}

// testUnknown: what is not supported is refused, and changes nothing.
func testUnknown(t *testing.T, w *world) {
	w.must(200, "PUT", "/unknown", "")
	w.must(200, "PUT", "/unknown/name", "content")
	for _, c := range [][]string{
		{"PUT", "/unknown/name?encryption"},
		{"PUT", "/unknown/name?something-new"},
		{"PUT", "/unknown/name?partNumber=1"},
		{"POST", "/unknown/name?restore"},
		{"GET", "/unknown/name?torrent"},
		{"PUT", "/unknown?logging"},
		{"DELETE", "/unknown/name?policy=1"},
		{"DELETE", "/unknown/name?partNumber=1"},
		{"DELETE", "/unknown?versionId=null"},
		{"PUT", "/unknown", "X-Amz-Copy-Source", "/unknown/name"},
		{"PUT", "/unknown/name", "X-Amz-Acl", "aws-exec-read"},
		{"PUT", "/unknown/name", "X-Amz-Server-Side-Encryption", "AES256"},
		{"PUT", "/unknown/name", "X-Amz-Checksum-Sha3", "x"},
		{"PUT", "/unknown/name", "X-Amz-Object-Lock-Something-New", "x"},
		{"PUT", "/unknown/name?x-amz-storage-class=GLACIER"},
		{"DELETE", "/unknown/name", "X-Amz-If-Match-Size", "1"},
		{"DELETE", "/unknown/name", "X-Amz-Server-Side-Encryption-Customer-Key", "x"},
	} {
		if got := w.do(c[0], c[1], "other", c[2:]...); got.status != 501 || got.code() != "NotImplemented" {
			t.Errorf("%v: %d %s", c, got.status, got.body)
		}
	}
	if got := w.do("PUT", "/unknown-2", "<CreateBucketConfiguration><Location></Location></CreateBucketConfiguration>"); got.status != 501 {
		t.Errorf("a directory bucket: %d %s", got.status, got.body)
	}
	if got := w.must(200, "GET", "/unknown/name", ""); got.body != "content" {
		t.Errorf("the object has changed: %q", got.body)
	}
	for _, bucket := range []string{s3.StateBucket, "ashlar.metadata"} {
		if got := w.do("GET", "/"+bucket, ""); got.status != 403 {
			t.Errorf("%s: %d %s", bucket, got.status, got.body)
		}
	}
}

func testBuckets(t *testing.T, w *world) {
	if got := w.do("GET", "/buckets-1", ""); got.code() != "NoSuchBucket" {
		t.Errorf("list before it exists: %s", got.body)
	}
	if got := w.do("PUT", "/buckets-1/name", "x"); got.code() != "NoSuchBucket" {
		t.Errorf("put before it exists: %s", got.body)
	}
	w.must(200, "PUT", "/buckets-1", `<CreateBucketConfiguration><LocationConstraint>eu-west-1</LocationConstraint></CreateBucketConfiguration>`)
	for setting, element := range map[string]string{
		"versioning": "VersioningConfiguration", "accelerate": "AccelerateConfiguration", "logging": "BucketLoggingStatus", "notification": "NotificationConfiguration",
	} {
		if got := w.must(200, "GET", "/buckets-1?"+setting, "").body; !strings.HasSuffix(got, `/"></`+element+">") {
			t.Errorf("%s of a new bucket: %s", setting, got)
		}
	}
	if got := w.must(200, "GET", "/buckets-1?requestPayment", "").body; between(got, "<Payer>", "<") != "BucketOwner" {
		t.Errorf("who pays: %s", got)
	}
	if got := w.do("GET", "/buckets-1?lifecycle&withUpdatedAt=true", ""); got.code() != "NoSuchLifecycleConfiguration" {
		t.Errorf("lifecycle, as mc asks for it: %s", got.body)
	}
	w.must(200, "PUT", "/buckets-1", "")
	// A bucket that an SDK has made by its first object is a bucket like others.
	if _, err := w.c.Put(t.Context(), "buckets-2", "name", strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	w.must(200, "HEAD", "/buckets-2", "")
	list := w.must(200, "GET", "/", "").body
	if strings.Count(list, "<Name>buckets-1</Name>") != 1 || strings.Count(list, "<Name>buckets-2</Name>") != 1 || strings.Contains(list, s3.StateBucket) {
		t.Errorf("listed: %s", list)
	}
	// Clients may write the bucket into the host name.
	r := w.request("GET", "/name", "")
	r.Host = "buckets-2.localhost:7480"
	sign(r, w.key, time.Now(), "")
	if got := w.send(r); got.status != 200 || got.body != "x" {
		t.Errorf("with the bucket in the host name: %d %s", got.status, got.body)
	}
	own := *w
	own.server = w.serve(s3.Config{Domain: "S3.localhost"})
	for host, path := range map[string]string{"s3.localhost:7480": "/buckets-2/name", "buckets-2.s3.localhost": "/name"} {
		r := own.request("GET", path, "")
		r.Host = host
		sign(r, w.key, time.Now(), "")
		if got := own.send(r); got.status != 200 || got.body != "x" {
			t.Errorf("%s%s: %d %s", host, path, got.status, got.body)
		}
	}
	page := w.must(200, "GET", "/?prefix=buckets-&max-buckets=1", "").body
	if !strings.Contains(page, "<Name>buckets-1</Name>") || strings.Contains(page, "<Name>buckets-2</Name>") || !strings.Contains(page, "<ContinuationToken>") {
		t.Errorf("first page: %s", page)
	}
	if got := w.do("DELETE", "/buckets-2", ""); got.code() != "BucketNotEmpty" {
		t.Errorf("delete with an object: %s", got.body)
	}
	w.must(204, "DELETE", "/buckets-2/name", "")
	// The bucket stays without objects, as S3 clients expect.
	w.must(200, "HEAD", "/buckets-2", "")
	w.must(200, "GET", "/buckets-2", "")
	for _, bucket := range []string{"/buckets-1", "/buckets-2"} {
		w.must(204, "DELETE", bucket, "")
		if got := w.do("HEAD", bucket, ""); got.status != 404 || got.body != "" {
			t.Errorf("%s is still there: %d %q", bucket, got.status, got.body)
		}
	}
}
