package s3_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
)

// owners has a key for each owner. Its id is that of the owner.
type owners []string

func (o owners) FindKey(_ context.Context, id string, _ s3.SigningPlace) (s3.Key, error) {
	if slices.Contains(o, id) {
		return s3.Key{Secret: id + "secret", Owner: id}, nil
	}
	return s3.Key{}, client.ErrNotFound
}

// share returns the worlds of two owners at one gateway, and the gateway itself for requests without a key.
func (w *world) share(cfg s3.Config) (alice, bob *world) {
	cfg.Keys = owners{"alice", "bob"}
	a := *w
	a.server, a.key = w.serve(cfg), s3.OneKey{ID: "alice", Secret: "alicesecret"}
	b := a
	b.key = s3.OneKey{ID: "bob", Secret: "bobsecret"}
	return &a, &b
}

// anonymous sends a request without a signature.
func (w *world) anonymous(method, path, body string, header ...string) reply {
	w.t.Helper()
	return w.send(w.request(method, path, body, header...))
}

// testOwners: a bucket belongs to the owner of the key that has made it. Others need a grant.
func testOwners(t *testing.T, w *world) {
	alice, bob := w.share(s3.Config{AllowPublic: true})
	alice.must(200, "PUT", "/owners", "")
	alice.must(200, "PUT", "/owners/private", "secret")
	alice.must(200, "PUT", "/owners/public", "open", "X-Amz-Acl", "public-read")
	alice.must(200, "PUT", "/owners/signed", "open", "X-Amz-Acl", "authenticated-read")
	_, atPrivateGateway := w.share(s3.Config{})
	for _, path := range []string{"/owners/public", "/owners/signed"} {
		bob.must(200, "GET", path, "")
		w.has(atPrivateGateway.must(403, "GET", path, ""), "--allow-public")
	}
	// Only somebody with a key may decide that a browser takes an object for a page.
	if got := alice.anonymous("GET", "/owners/public?response-content-type=text/html", ""); got.code() != "InvalidRequest" {
		t.Errorf("another content type without a key: %d %v", got.status, got.header)
	}
	if got := bob.do("PUT", "/owners", ""); got.code() != "BucketAlreadyExists" {
		t.Errorf("the bucket of somebody else: %s", got.body)
	}
	if _, err := w.c.Put(t.Context(), "owners-sdk", "name", strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	bob.must(200, "PUT", "/owners-bob", "")
	bob.must(200, "PUT", "/owners-bob/name", "")
	if got := bob.must(200, "GET", "/?prefix=owners", ""); strings.Count(got.body, "<Name>") != 1 || !strings.Contains(got.body, "<Name>owners-bob<") {
		t.Errorf("the buckets of bob: %s", got.body)
	}
	if got := w.must(200, "GET", "/?prefix=owners", ""); strings.Count(got.body, "<Name>") != 1 || !strings.Contains(got.body, "<Name>owners-sdk<") {
		t.Errorf("the buckets of the SDK: %s", got.body)
	}
	for _, c := range []struct {
		method, path string
		bob, nobody  int
	}{
		{"GET", "/owners/private", 403, 403},
		{"GET", "/owners/public", 200, 200},
		{"GET", "/owners/signed", 200, 403},
		{"GET", "/owners/missing", 403, 403},
		{"GET", "/owners", 403, 403},
		{"PUT", "/owners/private", 403, 403},
		{"PUT", "/owners/public", 403, 403},
		{"DELETE", "/owners/public", 403, 403},
		{"DELETE", "/owners", 403, 403},
		{"GET", "/owners/public?acl", 403, 403},
		{"PUT", "/owners/public?tagging", 403, 403},
		{"PUT", "/owners?cors", 403, 403},
		{"GET", "/", 200, 403},
		{"PUT", "/owners-2", 200, 403},
	} {
		if got := alice.anonymous(c.method, c.path, ""); got.status != c.nobody {
			t.Errorf("nobody: %s %s: %d %s", c.method, c.path, got.status, got.body)
		}
		if got := bob.do(c.method, c.path, ""); got.status != c.bob {
			t.Errorf("bob: %s %s: %d %s", c.method, c.path, got.status, got.body)
		}
	}
	if got := bob.do("PUT", "/owners-2/copy", "", "X-Amz-Copy-Source", "/owners/private"); got.status != 403 {
		t.Errorf("bob copies a private object: %d", got.status)
	}
	bob.must(200, "PUT", "/owners-2/copy", "", "X-Amz-Copy-Source", "/owners/public")
	alice.must(200, "PUT", "/owners/public?tagging", "<Tagging><TagSet><Tag><Key>secret</Key><Value>plan</Value></Tag></TagSet></Tagging>")
	if got := bob.do("PUT", "/owners-2/tagged", "", "X-Amz-Copy-Source", "/owners/public"); got.status != 403 {
		t.Errorf("bob copies tags that he may not read: %d %s", got.status, bob.do("GET", "/owners-2/tagged?tagging", "").body)
	}
	bob.must(200, "PUT", "/owners-2/tagged", "", "X-Amz-Copy-Source", "/owners/public", "X-Amz-Tagging-Directive", "REPLACE")

	// A new object does not inherit the list of the one before it.
	alice.must(200, "PUT", "/owners/public", "now secret")
	if got := alice.anonymous("GET", "/owners/public", ""); got.status != 403 {
		t.Errorf("a replaced object: %d %s", got.status, got.body)
	}

	alice.must(200, "PUT", "/owners?acl", "", "X-Amz-Acl", "public-read-write")
	if got := alice.anonymous("GET", "/owners/missing", ""); got.code() != "NoSuchKey" {
		t.Errorf("a missing object in a public bucket: %s", got.body)
	}
	bob.must(200, "PUT", "/owners/of-bob", "from bob")
	if got := bob.must(200, "GET", "/owners/of-bob?acl", ""); !strings.Contains(got.body, "<ID>bob</ID>") {
		t.Errorf("the owner of an object: %s", got.body)
	}
	alice.must(200, "GET", "/owners/of-bob", "")

	// One that only the old gateway knows has no public access at another gateway.
	closed, _ := w.share(s3.Config{})
	if got := closed.anonymous("GET", "/owners", ""); got.code() != "AccessDenied" {
		t.Errorf("a gateway without public access: %s", got.body)
	}
	if got := closed.do("PUT", "/owners?acl", "", "X-Amz-Acl", "public-read"); got.status != 403 || !strings.Contains(got.body, "--allow-public") {
		t.Errorf("a list without effect: %d %s", got.status, got.body)
	}

	// A bucket that is made again is private.
	for _, name := range []string{"private", "public", "signed", "of-bob"} {
		alice.must(204, "DELETE", "/owners/"+name, "")
	}
	alice.must(204, "DELETE", "/owners", "")
	alice.must(200, "PUT", "/owners", "")
	if got := alice.anonymous("GET", "/owners", ""); got.status != 403 {
		t.Errorf("a bucket that was made again: %d", got.status)
	}
}

// testNewOwner: who has deleted a bucket has no access to the next one of that name, at any gateway.
func testNewOwner(t *testing.T, w *world) {
	alice, bob := w.share(s3.Config{})
	other, _ := w.share(s3.Config{})
	alice.must(200, "PUT", "/passed-on", "")
	other.must(200, "PUT", "/passed-on/name", "of alice")
	alice.must(204, "DELETE", "/passed-on/name", "")
	alice.must(204, "DELETE", "/passed-on", "")
	bob.must(200, "PUT", "/passed-on", "")
	bob.must(200, "PUT", "/passed-on/name", "of bob")
	if got := other.do("GET", "/passed-on/name", ""); got.status != 403 {
		t.Errorf("alice reads the object of bob: %d %s", got.status, got.body)
	}
}

func testACLs(t *testing.T, w *world) {
	alice, bob := w.share(s3.Config{AllowPublic: true})
	alice.must(200, "PUT", "/acls", "")
	alice.must(200, "PUT", "/acls/name", "content")
	list := func(to, permission string) string {
		return `<AccessControlPolicy xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Owner><ID>alice</ID></Owner><AccessControlList><Grant>` +
			`<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>` + to + `</ID></Grantee><Permission>` + permission + `</Permission></Grant></AccessControlList></AccessControlPolicy>`
	}
	alice.must(200, "PUT", "/acls/name?acl", list("bob", "READ"))
	bob.must(200, "GET", "/acls/name", "")
	if got := alice.must(200, "GET", "/acls/name?acl", ""); !strings.Contains(got.body, "<ID>bob</ID>") || !strings.Contains(got.body, "<Permission>READ<") {
		t.Errorf("the list: %s", got.body)
	}
	for _, c := range []struct{ body, acl, code string }{
		{list("nobody", "READ"), "", "InvalidArgument"},
		{list("bob", "EAT"), "", "MalformedXML"},
		{"", "public-ready", "InvalidArgument"},
		{"", "", "InvalidRequest"},
		{list("bob", "READ"), "private", "InvalidRequest"},
	} {
		var header []string
		if c.acl != "" {
			header = []string{"X-Amz-Acl", c.acl}
		}
		if got := alice.do("PUT", "/acls/name?acl", c.body, header...); got.code() != c.code {
			t.Errorf("%+v: %s", c, got.body)
		}
	}

	alice.must(200, "PUT", "/acls/name?acl", "", "X-Amz-Acl", "public-read")
	block := func(rule string) {
		alice.must(200, "PUT", "/acls?publicAccessBlock", "<PublicAccessBlockConfiguration><"+rule+">true</"+rule+"></PublicAccessBlockConfiguration>")
	}
	block("BlockPublicAcls")
	if got := alice.do("PUT", "/acls/name", "x", "X-Amz-Acl", "public-read"); got.status != 403 {
		t.Errorf("a public object in spite of the block: %d", got.status)
	}
	if got := alice.anonymous("GET", "/acls/name", ""); got.status != 200 {
		t.Errorf("the older list: %d", got.status)
	}
	block("IgnorePublicAcls")
	if got := alice.anonymous("GET", "/acls/name", ""); got.status != 403 {
		t.Errorf("a list that is ignored: %d", got.status)
	}
	alice.must(204, "DELETE", "/acls?publicAccessBlock", "")
	if got := alice.do("GET", "/acls?publicAccessBlock", ""); got.code() != "NoSuchPublicAccessBlockConfiguration" {
		t.Errorf("the block after its deletion: %s", got.body)
	}

	alice.must(200, "PUT", "/acls?ownershipControls", "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>")
	if got := alice.anonymous("GET", "/acls/name", ""); got.status != 403 {
		t.Errorf("a list in a bucket without lists: %d", got.status)
	}
	if got := alice.do("PUT", "/acls/name?acl", "", "X-Amz-Acl", "public-read"); got.code() != "AccessControlListNotSupported" {
		t.Errorf("a new list in a bucket without lists: %s", got.body)
	}
}

func testTags(t *testing.T, w *world) {
	w.must(200, "PUT", "/tags", "")
	tags := func(path string) string {
		w.t.Helper()
		body := w.must(200, "GET", path+"?tagging", "").body
		_, body, _ = strings.Cut(body, "<TagSet>")
		body, _, _ = strings.Cut(body, "</TagSet>")
		return strings.NewReplacer("<Tag><Key>", "", "</Key><Value>", "=", "</Value></Tag>", ";").Replace(body)
	}
	xml := func(pairs ...string) string {
		out := "<Tagging><TagSet>"
		for i := 0; i < len(pairs); i += 2 {
			out += "<Tag><Key>" + pairs[i] + "</Key><Value>" + pairs[i+1] + "</Value></Tag>"
		}
		return out + "</TagSet></Tagging>"
	}
	// The tags do not take the room of metadata.
	w.must(200, "PUT", "/tags/name", "content", "X-Amz-Tagging", "b="+strings.Repeat("x", 256)+"&a", "X-Amz-Meta-Large", strings.Repeat("m", 1800))
	if got := tags("/tags/name"); got != "a=;b="+strings.Repeat("x", 256)+";" {
		t.Errorf("tags of an upload: %s", got)
	}
	w.must(200, "PUT", "/tags/name?tagging", xml("color", "blue", "size", "7"))
	for _, method := range []string{"GET", "HEAD"} {
		if got := w.must(200, method, "/tags/name", ""); got.header.Get("X-Amz-Tagging-Count") != "2" {
			t.Errorf("%s: %v", method, got.header)
		}
	}
	w.must(200, "PUT", "/tags/copy", "", "X-Amz-Copy-Source", "/tags/name")
	w.must(200, "PUT", "/tags/other", "", "X-Amz-Copy-Source", "/tags/name", "X-Amz-Tagging-Directive", "REPLACE", "X-Amz-Tagging", "new=yes")
	if copied, other := tags("/tags/copy"), tags("/tags/other"); copied != "color=blue;size=7;" || other != "new=yes;" {
		t.Errorf("tags of copies: %s and %s", copied, other)
	}
	many := []string{}
	for i := range 11 {
		many = append(many, string(rune('a'+i)), "")
	}
	for _, wrong := range []string{xml(many...), xml("a", "1", "a", "2"), xml("", "x"), xml(strings.Repeat("k", 129), ""), xml("a", strings.Repeat("v", 257))} {
		if got := w.do("PUT", "/tags/name?tagging", wrong); got.code() != "InvalidTag" || got.status != 400 {
			t.Errorf("%.100s: %s", wrong, got.body)
		}
	}
	// A new object has no tags of the one before it, and neither has one after a deletion.
	w.must(200, "PUT", "/tags/copy", "new")
	w.must(204, "DELETE", "/tags/other", "")
	w.must(200, "PUT", "/tags/other", "new")
	w.must(204, "DELETE", "/tags/name?tagging", "")
	if all := tags("/tags/copy") + tags("/tags/other") + tags("/tags/name"); all != "" {
		t.Errorf("tags are left: %s", all)
	}

	upload := between(w.must(200, "POST", "/tags/parts?uploads", "", "X-Amz-Tagging", "of=parts").body, "<UploadId>", "</UploadId>")
	etag := w.must(200, "PUT", "/tags/parts?partNumber=1&uploadId="+upload, "content").header.Get("ETag")
	complete := "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag + "</ETag></Part></CompleteMultipartUpload>"
	for range 2 { // A client may have missed the first response.
		w.must(200, "POST", "/tags/parts?uploadId="+upload, complete)
		if got := tags("/tags/parts"); got != "of=parts;" {
			t.Errorf("tags of a multipart upload: %s", got)
		}
	}

	w.must(200, "PUT", "/tags?tagging", xml("team", "x"))
	if got := tags("/tags"); got != "team=x;" {
		t.Errorf("tags of the bucket: %s", got)
	}
	w.must(204, "DELETE", "/tags?tagging", "")
	if got := w.do("GET", "/tags?tagging", ""); got.code() != "NoSuchTagSet" {
		t.Errorf("tags of the bucket after their deletion: %s", got.body)
	}
}

// between returns what is between two texts.
func between(text, before, after string) string {
	_, text, _ = strings.Cut(text, before)
	text, _, _ = strings.Cut(text, after)
	return text
}

func testCORS(t *testing.T, w *world) {
	w.must(200, "PUT", "/cors", "")
	w.must(200, "PUT", "/cors/name", "content")
	ask := func(origin, method, headers string) reply {
		return w.anonymous("OPTIONS", "/cors/name", "", "Origin", origin, "Access-Control-Request-Method", method, "Access-Control-Request-Headers", headers)
	}
	if got := ask("https://a.test", "GET", ""); got.status != 403 {
		t.Errorf("without rules: %d", got.status)
	}
	w.must(200, "PUT", "/cors?cors", `<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod><AllowedOrigin>https://*.test</AllowedOrigin>`+
		`<AllowedHeader>x-amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>60</MaxAgeSeconds></CORSRule></CORSConfiguration>`)
	for _, c := range []struct {
		origin, method, headers string
		status                  int
	}{
		{"https://a.test", "GET", "", 200},
		{"https://a.test", "PUT", "X-Amz-Date, x-amz-acl", 200},
		{"https://a.test", "PUT", "Cookie", 403},
		{"https://a.test", "DELETE", "", 403},
		{"https://a.example", "GET", "", 403},
		{"https://a.test", "", "", 400},
	} {
		got := ask(c.origin, c.method, c.headers)
		if got.status != c.status || (got.header.Get("Access-Control-Allow-Origin") == c.origin) != (c.status == 200) {
			t.Errorf("%+v: %d %v", c, got.status, got.header)
		}
	}
	for path, status := range map[string]int{"/cors/name": 200, "/cors/none": 404} {
		if got := w.do("GET", path, "", "Origin", "https://a.test"); got.status != status || got.header.Get("Access-Control-Expose-Headers") != "ETag" {
			t.Errorf("%s: %d %v", path, got.status, got.header)
		}
	}
	many := "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>" + strings.Repeat("<AllowedOrigin>x</AllowedOrigin>", 10_000) + "</CORSRule></CORSConfiguration>"
	if got := w.do("PUT", "/cors?cors", many); got.code() != "MalformedXML" {
		t.Errorf("rules of %d bytes: %d %s", len(many), got.status, got.body)
	}
	w.must(204, "DELETE", "/cors?cors", "")
	if got := w.do("GET", "/cors?cors", ""); got.code() != "NoSuchCORSConfiguration" {
		t.Errorf("after the deletion: %s", got.body)
	}
}

func testAttributes(t *testing.T, w *world) {
	w.must(200, "PUT", "/attributes", "")
	w.must(200, "PUT", "/attributes/name", "content")
	got := w.must(200, "GET", "/attributes/name?attributes", "", "X-Amz-Object-Attributes", "ETag,ObjectSize,ObjectParts").body
	if between(got, "<ObjectSize>", "<") != "7" || strings.Contains(got, "StorageClass") || strings.Contains(got, "ObjectParts") || strings.Contains(got, "&#34;") {
		t.Errorf("attributes: %s", got)
	}
	if got := w.do("GET", "/attributes/name?attributes", "", "X-Amz-Object-Attributes", "Color"); got.code() != "InvalidArgument" {
		t.Errorf("an unknown attribute: %s", got.body)
	}
	if got := w.must(200, "GET", "/attributes/name?annotation&max-annotation-results=10", "").body; between(got, "<AnnotationCount>", "<") != "0" {
		t.Errorf("annotations: %s", got)
	}
	for path, code := range map[string]string{"missing?annotation": "NoSuchKey", "name?annotation&annotationName=a": "NoSuchAnnotation"} {
		if got := w.do("GET", "/attributes/"+path, ""); got.code() != code {
			t.Errorf("%s: %s", path, got.body)
		}
	}
	if got := w.do("PUT", "/attributes/name?annotation&annotationName=a", "x"); got.code() != "NotImplemented" || !strings.Contains(got.body, "use tags") {
		t.Errorf("a new annotation: %s", got.body)
	}
	upload := between(w.must(200, "POST", "/attributes/parts?uploads", "").body, "<UploadId>", "</UploadId>")
	parts := ""
	for i, body := range []string{text(5 << 20), text(5 << 20), "end"} {
		number := string(rune('1' + i))
		etag := w.must(200, "PUT", "/attributes/parts?partNumber="+number+"&uploadId="+upload, body).header.Get("ETag")
		parts += "<Part><PartNumber>" + number + "</PartNumber><ETag>" + etag + "</ETag></Part>"
	}
	w.must(200, "POST", "/attributes/parts?uploadId="+upload, "<CompleteMultipartUpload>"+parts+"</CompleteMultipartUpload>")
	got = w.must(200, "GET", "/attributes/parts?attributes", "", "X-Amz-Object-Attributes", "ObjectParts", "X-Amz-Max-Parts", "1", "X-Amz-Part-Number-Marker", "2").body
	if between(got, "<PartsCount>", "<") != "3" || between(got, "<IsTruncated>", "<") != "false" || between(got, "<Part>", "</Part>") != "<PartNumber>3</PartNumber><Size>3</Size>" {
		t.Errorf("parts: %s", got)
	}
}

// testForms: a browser can upload what a signed policy allows, and nothing else.
func testForms(t *testing.T, w *world) {
	w.must(200, "PUT", "/forms", "")
	const good = `{"expiration": "2999-01-01T00:00:00Z", "conditions": [{"bucket": "forms"}, ["starts-with", "$key", "up/"], ["starts-with", "$x-amz-meta-color", ""], ["content-length-range", 2, 10]]}`
	host := ""
	post := func(policy, secret string, end string, fields ...string) reply {
		encoded := base64.StdEncoding.EncodeToString([]byte(policy))
		h := hmac.New(sha1.New, []byte(secret))
		h.Write([]byte(encoded))
		if policy != "" {
			fields = append(fields, "policy", encoded, "AWSAccessKeyId", w.key.ID, "signature", base64.StdEncoding.EncodeToString(h.Sum(nil)))
		}
		body := ""
		for i := 0; i < len(fields); i += 2 {
			body += "--line\r\nContent-Disposition: form-data; name=\"" + fields[i] + "\"\r\n\r\n" + fields[i+1] + "\r\n"
		}
		body += "--line\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.txt\"\r\n\r\n" + end
		if host != "" {
			r := w.request("POST", "/", body, "Content-Type", "multipart/form-data; boundary=line")
			r.Host = host
			return w.send(r)
		}
		return w.anonymous("POST", "/forms", body, "Content-Type", "multipart/form-data; boundary=line")
	}
	const end = "\r\n--line--\r\n"
	if got := post(good, w.key.Secret, "content"+end, "key", "up/${filename}", "x-amz-meta-color", "blue"); got.status != http.StatusNoContent {
		t.Fatalf("a form: %d %s", got.status, got.body)
	}
	for name, want := range map[string]string{"": w.server.URL + "/forms/up/b%20c", "forms.localhost": "http://forms.localhost/up/b%20c"} {
		host = name
		if got := post(good, w.key.Secret, "content"+end, "key", "up/b c"); got.header.Get("Location") != want {
			t.Errorf("the place of an object is %s: %d %v", want, got.status, got.header)
		}
	}
	host = ""
	if got := w.must(200, "GET", "/forms/up/a.txt", ""); got.body != "content" || got.header.Get("X-Amz-Meta-Color") != "blue" {
		t.Errorf("the object of a form: %q %v", got.body, got.header)
	}
	for _, c := range []struct {
		name, policy, secret, end string
		fields                    []string
		code                      string
	}{
		{"wrong secret", good, "x", "content" + end, []string{"key", "up/b"}, "SignatureDoesNotMatch"},
		{"no policy", "", "", "content" + end, []string{"key", "up/b"}, "AccessDenied"},
		{"other key", good, w.key.Secret, "content" + end, []string{"key", "b"}, "AccessDenied"},
		{"other field", good, w.key.Secret, "content" + end, []string{"key", "up/b", "Content-Type", "text/html"}, "AccessDenied"},
		{"no key", good, w.key.Secret, "content" + end, nil, "InvalidArgument"},
		{"too large", good, w.key.Secret, "content content" + end, []string{"key", "up/b"}, "EntityTooLarge"},
		{"too small", good, w.key.Secret, "c" + end, []string{"key", "up/b"}, "EntityTooSmall"},
		{"cut off", good, w.key.Secret, "content", []string{"key", "up/b"}, "IncompleteBody"},
		{"expired", strings.Replace(good, "2999", "1999", 1), w.key.Secret, "content" + end, []string{"key", "up/b"}, "AccessDenied"},
		{"no conditions", `{"expiration": "2999-01-01T00:00:00Z"}`, w.key.Secret, "content" + end, []string{"key", "up/b"}, "InvalidPolicyDocument"},
		{"an empty condition", `{"expiration": "2999-01-01T00:00:00Z", "conditions": [{}]}`, w.key.Secret, "content" + end, []string{"key", "up/b"}, "InvalidPolicyDocument"},
	} {
		if got := post(c.policy, c.secret, c.end, c.fields...); got.code() != c.code {
			t.Errorf("%s: %d %s", c.name, got.status, got.body)
		}
	}
	large := "--line\r\nContent-Disposition: form-data; name=\"file\"\r\nX-Large: " + strings.Repeat("x", 1<<20) + "\r\n\r\ncontent" + end
	if got := w.anonymous("POST", "/forms", large, "Content-Type", "multipart/form-data; boundary=line"); got.code() != "MaxPostPreDataLengthExceeded" {
		t.Errorf("a large header in a form: %d %s", got.status, got.body)
	}
	for _, name := range []string{"up/b", "b"} {
		if got := w.do("GET", "/forms/"+name, ""); got.status != 404 {
			t.Errorf("%s was stored: %d", name, got.status)
		}
	}
}
