package s3_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (w *world) signV2(text string) string {
	mac := hmac.New(sha1.New, []byte(w.key.Secret))
	mac.Write([]byte(text))
	return base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// linkV2 returns the query of a presigned URL of version 2. rest is the signed text after the time.
func (w *world) linkV2(method string, valid time.Duration, rest string) string {
	end := fmt.Sprint(time.Now().Add(valid).Unix())
	return url.Values{"AWSAccessKeyId": {w.key.ID}, "Expires": {end}, "Signature": {w.signV2(method + "\n\n\n" + end + "\n" + rest)}}.Encode()
}

// postForm sends a form with a signature of version 2. conditions follow those for the bucket and the key.
func (w *world) postForm(bucket, conditions string, fields ...string) reply {
	w.t.Helper()
	return w.postFormUntil("2999-01-01T00:00:00Z", bucket, conditions, fields...)
}

func (w *world) postFormUntil(expiration, bucket, conditions string, fields ...string) reply {
	w.t.Helper()
	policy := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `{"expiration": %q, "conditions": [{"bucket": %q}, {"key": "form"}%s]}`, expiration, bucket, conditions))
	fields = append(fields, "key", "form", "policy", policy, "AWSAccessKeyId", w.key.ID, "signature", w.signV2(policy), "file", "content")
	body := ""
	for i := 0; i < len(fields); i += 2 {
		body += "--line\r\nContent-Disposition: form-data; name=\"" + fields[i] + "\"\r\n\r\n" + fields[i+1] + "\r\n"
	}
	return w.anonymous("POST", "/"+bucket, body+"--line--\r\n", "Content-Type", "multipart/form-data; boundary=line")
}

// mustRespondV2 sends a signature of version 2 in a header, in a URL and in a form. Each must get the error code.
func (w *world) mustRespondV2(what, bucket, code string) {
	w.t.Helper()
	date := time.Now().UTC().Format(http.TimeFormat)
	signature := w.signV2("PUT\n\ntext/plain\n" + date + "\nx-amz-meta-color:red\n/" + bucket + "/a%20b")
	for _, got := range []reply{
		w.anonymous("PUT", "/"+bucket+"/a b", "content", "Date", date, "Content-Type", "text/plain", "X-Amz-Meta-Color", "red", "Authorization", "AWS "+w.key.ID+":"+signature),
		w.anonymous("GET", "/"+bucket+"/a b?"+w.linkV2("GET", time.Hour, "/"+bucket+"/a%20b"), ""),
		w.postForm(bucket, ""),
	} {
		if got.code() != code || (got.status < 300) != (code == "") {
			w.t.Errorf("%s: %d %s; want %q", what, got.status, got.body, code)
		}
	}
}

// derivedOnly is a source of keys that has no means to check version 2.
type derivedOnly struct{}

func (derivedOnly) FindKey(context.Context, string, s3.SigningPlace) (s3.Key, error) {
	return s3.Key{SigningKeys: [][]byte{{1}}}, nil
}

// TestSignatures uses the keys of a cluster, of which the gateway has no secrets.
func TestSignatures(t *testing.T) {
	operator, _ := startSecure(t)
	keys, err := s3.NewClusterKeys(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	made, err := admin.New(operator).CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(access.All), Bucket: "docs"}}})
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, c: operator, key: s3.OneKey{ID: made.GetKey().GetId(), Secret: made.GetSecret()}}
	w.server = w.serve(s3.Config{Keys: keys})
	w.must(200, "PUT", "/docs", "")
	w.mustRespondV2("a key of the cluster", "docs", "")
	w.mustRespondV2("outside of its scope", "other", "AccessDenied")
	t.Run("links", func(t *testing.T) { testLinksV2(t, w.in(t)) })
	t.Run("form policies", func(t *testing.T) { testFormPolicies(t, w.in(t)) })
	t.Run("repeated parameters", func(t *testing.T) { testRepeatedParameters(t, w.in(t)) })

	for id, secret := range map[string]string{"minioadmin": "minioadmin", "tenant:a.b+c/d=@" + strings.Repeat("x", 100): "wJalr/K7+MD ü"} {
		imported := w.in(t)
		imported.key = s3.OneKey{ID: id, Secret: secret}
		if _, err := admin.New(operator).ImportKey(t.Context(), &pb.KeyImportRequest{Id: id, Secret: secret, Grants: []*pb.Grant{{Verbs: uint32(access.All), Bucket: "docs"}}}); err != nil {
			t.Fatal(err)
		}
		imported.must(200, "PUT", "/docs/imported", "content")
		imported.mustRespondV2("an imported key", "docs", "")
		imported.key.Secret += "x"
		imported.must(403, "GET", "/docs/imported", "")
		imported.mustRespondV2("a wrong secret for an imported key", "docs", "SignatureDoesNotMatch")
	}

	other := w.in(t)
	other.key.Secret = "wrong"
	other.mustRespondV2("a wrong secret", "docs", "SignatureDoesNotMatch")
	other.server = w.serve(s3.Config{})
	other.mustRespondV2("a wrong secret for the key of a file", "docs", "SignatureDoesNotMatch")
	other.key = w.key
	other.mustRespondV2("the key of a file", "docs", "")
	other.server = w.serve(s3.Config{NoSignatureV2: true, AllowPublic: true})
	other.mustRespondV2("switched off", "docs", "InvalidRequest")
	other.must(200, "GET", "/docs/form", "")
	other.server, other.key.Secret = w.serve(s3.Config{Keys: derivedOnly{}}), ""
	other.mustRespondV2("a key without a secret", "docs", "InvalidRequest")

	if err := admin.New(operator).RevokeKey(t.Context(), w.key.ID); err != nil {
		t.Fatal(err)
	}
	w.mustRespondV2("a revoked key", "docs", "InvalidAccessKeyId")
}

// testLinksV2: a presigned URL does what was signed, and nothing else.
func testLinksV2(t *testing.T, w *world) {
	read, write := w.linkV2("GET", time.Hour, "/docs/form"), w.linkV2("PUT", time.Hour, "/docs/new")
	withSum := func(content string) string {
		sum := sha256Of(content)
		return "x-amz-checksum-sha256=" + url.QueryEscape(sum) + "&" + w.linkV2("PUT", time.Hour, "x-amz-checksum-sha256:"+sum+"\n/docs/sum")
	}
	for _, c := range []struct{ method, path, code string }{
		{"GET", "/docs/form?v=3&" + read, ""},
		{"GET", "/docs?" + w.linkV2("GET", time.Hour, "/docs/"), ""},
		{"GET", "/docs/form?tagging&" + w.linkV2("GET", time.Hour, "/docs/form?tagging"), ""},
		{"PUT", "/docs/new?x-amz-meta-color=red&" + w.linkV2("PUT", time.Hour, "x-amz-meta-color:red\n/docs/new"), ""},
		{"GET", "/docs/form?" + w.linkV2("GET", -time.Minute, "/docs/form"), "AccessDenied"},
		{"DELETE", "/docs/form?" + read, "SignatureDoesNotMatch"},
		{"GET", "/docs/new?" + read, "SignatureDoesNotMatch"},
		{"GET", "/docs/form?attributes&" + read, "SignatureDoesNotMatch"},
		{"GET", "/docs/form?response-content-type=text/html&" + read, "SignatureDoesNotMatch"},
		{"PUT", "/docs/new?X-Amz-Copy-Source=docs/form&" + write, "SignatureDoesNotMatch"},
		{"PUT", "/docs/new?x-amz-copy-source=docs/form%20&" + w.linkV2("PUT", time.Hour, "x-amz-copy-source:docs/form\n/docs/new"), "InvalidArgument"},
		{"PUT", "/docs/sum?" + withSum(""), ""},
		{"PUT", "/docs/sum?" + withSum("other"), "BadDigest"},
		{"DELETE", "/docs?publicAccessBlock&" + w.linkV2("DELETE", time.Hour, "/docs/"), "SignatureDoesNotMatch"},
	} {
		if got := w.anonymous(c.method, c.path, ""); got.code() != c.code || (got.status == 200) != (c.code == "") {
			t.Errorf("%s %s: %d %s", c.method, c.path, got.status, got.body)
		}
	}
	if got := w.must(200, "HEAD", "/docs/new", ""); got.header.Get("X-Amz-Meta-Color") != "red" {
		t.Errorf("a header in the query: %v", got.header)
	}
	r := w.request("GET", "/form?"+read, "")
	r.Host = "docs.localhost"
	if got := w.send(r); got.body != "content" {
		t.Errorf("the bucket in the host name: %d %s", got.status, got.body)
	}
}

func testFormPolicies(t *testing.T, w *world) {
	const images = `, ["starts-with", "$Content-Type", "image/"]`
	for value, code := range map[string]string{
		"image/png": "", "image/png, image/gif": "",
		"image/png,text/html": "AccessDenied", "image/png;a=b, text/html": "AccessDenied", "text/html,image/png": "AccessDenied",
	} {
		if got := w.postForm("docs", images, "content-TYPE", value); got.code() != code {
			t.Errorf("%s: %d %s", value, got.status, got.body)
		}
	}
	if got := w.postForm("docs", `, ["starts-with", "$Cache-Control", "public"]`, "Cache-Control", "public, max-age=5"); got.status != 204 {
		t.Errorf("a list in another field: %d %s", got.status, got.body)
	}
	if got := w.postForm("docs", `, ["content-length-range", 0, 3], ["content-length-range", 0, 100]`); got.code() != "EntityTooLarge" {
		t.Errorf("two limits of the size: %d %s", got.status, got.body)
	}
	w.server.Client().CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	page := w.server.URL + "/done?z=1;a"
	redirected := w.postForm("docs", `, ["starts-with", "$success_action_redirect", ""]`, "success_action_redirect", page)
	if want := fmt.Sprintf("%s&bucket=docs&key=form&etag=%%22%x%%22", page, md5Of("content")); redirected.header.Get("Location") != want {
		t.Errorf("a redirection to %s: %d %v", want, redirected.status, redirected.header)
	}
	const checksums = `, {"x-amz-checksum-algorithm": "SHA256"}, ["starts-with", "$x-amz-checksum-sha256", ""]`
	for content, code := range map[string]string{"content": "", "other": "BadDigest"} {
		got := w.postForm("docs", checksums, "x-amz-checksum-algorithm", "SHA256", "x-amz-checksum-sha256", sha256Of(content))
		if got.code() != code || code == "" && got.header.Get("X-Amz-Checksum-Sha256") != sha256Of(content) {
			t.Errorf("the checksum of %s: %d %v %s", content, got.status, got.header, got.body)
		}
	}
}

// testRepeatedParameters: clients sign the values of a parameter sorted, as they send them, or only the first.
func testRepeatedParameters(t *testing.T, w *world) {
	for signed, status := range map[string]int{"prefix=a&prefix=form": 200, "prefix=form&prefix=a": 200, "prefix=form": 200, "prefix=a": 403} {
		r := w.request("GET", "/docs?"+signed, "")
		sign(r, w.key, time.Now(), "")
		r.URL.RawQuery = "prefix=form&prefix=a"
		if got := w.send(r); got.status != status || status == 200 && !strings.Contains(got.body, "<Prefix>form<") {
			t.Errorf("signed as %s: %d %s", signed, got.status, got.body)
		}
	}
}
