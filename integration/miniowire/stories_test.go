//go:build scenarios

package miniowire

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// story is some requests to a new bucket.
type story struct {
	steps []request
	// may names the difference that the story is meant to show, if any.
	may string
}

const (
	content, contentMD5, contentCRC = "data", "8d777f385d3dfec8815d20f7496026dc", "x-amz-checksum-crc32: rfPzYw=="
	past, future                    = "Wed, 21 Oct 2015 07:28:00 GMT", "Wed, 21 Oct 2099 07:28:00 GMT"
)

var (
	signings = []signing{headerV4, presignedV4, headerV2, presignedV2}
	names    = []string{"a", "c/d", "c/d/e.txt", "a b", "a+b", "a%b", "a%2Fb", "é/ü", "a?b", "a#b", "a;b&c=d", "(a)!*'", "a~b", `a\b`, `a"<b>`, " a/ b "}
)

type teller struct{ *rand.Rand }

func pick[T any](t teller, choices ...T) T { return choices[t.IntN(len(choices))] }

// lengthen returns a name with further slashes, or as it is.
func (t teller) lengthen(name string) string {
	if t.IntN(3) == 0 {
		return name
	}
	return pick(t, "/", "/", "//", "///") + strings.ReplaceAll(name, "/", pick(t, "/", "//"))
}

// path returns one of the paths that mean an object.
func (t teller) path(name string) string { return "/$BUCKET/" + sigv4.Escape(t.lengthen(name), true) }

func call(method, target string, headers ...string) request {
	return request{method: method, target: target, headers: headers}
}

func put(target string, headers ...string) request {
	return request{method: http.MethodPut, target: target, headers: headers, body: content}
}

func withXML(method, target, body string) request {
	sum := md5.Sum([]byte(body))
	return request{method: method, target: target, body: body, headers: []string{"Content-MD5: " + base64.StdEncoding.EncodeToString(sum[:])}}
}

func deleteMany(names ...string) request {
	var body strings.Builder
	for _, name := range names {
		fmt.Fprintf(&body, "<Object><Key>%s</Key></Object>", strings.NewReplacer("&", "&amp;", "<", "&lt;").Replace(name))
	}
	return withXML("POST", "/$BUCKET?delete", "<Delete>"+body.String()+"</Delete>")
}

func post(target, name string, fields ...string) request {
	r := request{method: http.MethodPost, target: target, body: content, form: map[string]string{"key": name}}
	for _, line := range fields {
		field, value := cutHeader(line)
		r.form[field] = value
	}
	return r
}

func (r request) signed(how signing) request {
	r.signing = how
	return r
}

// chooseSigning returns the signing of the story, unless MinIO would refuse it: a presigned URL of version 2 must have
// a value for each parameter.
func (r request) chooseSigning(ofStory signing) signing {
	_, query, hasQuery := strings.Cut(r.target, "?")
	lacksValue := hasQuery && slices.ContainsFunc(strings.Split(query, "&"), func(pair string) bool { return !strings.Contains(pair, "=") })
	if ofStory == presignedV2 && lacksValue {
		return headerV2
	}
	return ofStory
}

// upload returns the steps of a multipart upload.
func (t teller) upload(name string, headers ...string) []request {
	const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"` + contentMD5 + `"</ETag></Part></CompleteMultipartUpload>`
	return []request{
		call("POST", t.path(name)+"?uploads", headers...), put(t.path(name) + "?partNumber=1&uploadId=$UPLOAD"),
		call("GET", t.path(name)+"?uploadId=$UPLOAD"), withXML("POST", t.path(name)+"?uploadId=$UPLOAD", parts),
	}
}

// tellAll returns each kind of story once, with random names and slashes.
func (t teller) tellAll() []story {
	return slices.Concat(t.tellOfNames(), t.tellOfCopies(), t.tellOfUploads(), t.tellOfReads(), t.tellOfQueries(), t.tellOfSignatures())
}

func tell(may string, steps ...request) story { return story{steps, may} }

func (t teller) tellOfNames() (all []story) {
	versioning := withXML("PUT", "/$BUCKET?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	for _, name := range names {
		source := "x-amz-copy-source: " + pick(t, "", "/") + t.path(name)[1:]
		prefix := "/$BUCKET?prefix=" + sigv4.Escape(name, false)
		all = append(all,
			tell("", put(t.path(name)), call("HEAD", t.path(name)), call("PUT", t.path("copy"), source), call("GET", prefix),
				pick(t, call("DELETE", t.path(name)), deleteMany(t.lengthen(name))), call("GET", t.path(name))),
			tell("", versioning, put(t.path(name), "x-amz-tagging: a=b"), call("GET", t.path(name)+"?versionId=$VERSION"),
				call("PUT", t.path("copy"), source+"?versionId=$VERSION"), call("DELETE", t.path(name)), call("GET", t.path(name))),
			tell("", t.upload(name)...),
			tell("", post(pick(t, "/$BUCKET", "/$BUCKET/", "/$BUCKET//", "/$BUCKET?x=1"), t.lengthen(name), "success_action_status: "+pick(t, "201", "204"))),
		)
	}
	abort := call("DELETE", t.path("a")+"?uploadId=$UPLOAD")
	folder := put(t.path("folder/"))
	folder.body = ""
	all = append(all,
		tell("", call("POST", t.path("a")+"?uploads"), abort, abort),
		tell("", put(t.path("a.png"), "Content-Type:"), put(t.path("b.png")), post("/$BUCKET", "c.png"), post("/$BUCKET", "d.html")),
		tell("", folder, call("HEAD", t.path("folder/"))),
		tell("", put("/$BUCKET/"+strings.Repeat("/", 30)+strings.Repeat(strings.Repeat("x", 199)+"/", 5)+"a")),
		tell("", put("/$BUCKET/a"), call("PUT", "/$BUCKET//a", "x-amz-copy-source: $BUCKET/a")),
		tell("", call("OPTIONS", "/").signed(notSigned)),
	)
	for _, name := range []string{"a//b", "a//", "/", "a/./b", "../a", "/a/../b", strings.Repeat("x", 256)} {
		all = append(all, tell(takesMore, put("/$BUCKET/"+name)))
	}
	return all
}

func (t teller) tellOfCopies() (all []story) {
	copyFrom := func(may, source string) story {
		other := put("/$BUCKET/p%20q")
		other.body = "other"
		return tell(may, put("/$BUCKET/p%2Bq"), other, put("/$BUCKET/9%25"), call("PUT", t.path("copy"), "x-amz-copy-source: "+source))
	}
	for _, source := range []string{"$BUCKET/p+q", "$BUCKET//p+q", "$BUCKET/p q", "%2F$BUCKET%2F%2Fp%2Bq", "$BUCKET/9%", "http://host.invalid/$BUCKET/p+q"} {
		all = append(all, copyFrom("", source))
	}
	return append(all, copyFrom(ambiguous, "$BUCKET/p+q?x=y"), copyFrom(ambiguous, "$BUCKET/p+q#x"))
}

func (t teller) tellOfUploads() (all []story) {
	for _, header := range []string{
		"x-amz-meta-My-name: é", "x-amz-meta-a: M\xfcller", "x-amz-meta-a: a\tb", "x-amz-meta-a: a  b", "x-amz-meta-a: =?UTF-8?B?w6k=?=",
		"x-amz-meta-a_b.c: %C3%A9", "x-amz-meta-a: " + strings.Repeat("é", 200), "Content-Type: text/plain; name=é", "Content-Type: a/b;\tname=\xe9",
		"Content-Type: a/b; c=" + strings.Repeat("d", 300), `Content-Disposition: attachment; filename="é"`, "Content-Disposition: inline; filename=\xe9",
		"Content-Language: de, en", "Content-Encoding: identity", "Expires: " + future, "Cache-Control: max-age=1",
	} {
		name := pick(t, names...)
		replace := call("PUT", t.path(name), "x-amz-copy-source: $BUCKET/source", "x-amz-metadata-directive: REPLACE", header)
		all = append(all, tell("", put(t.path(name), header)), pick(t,
			tell("", t.upload(name, header)...), tell("", put("/$BUCKET/source"), replace), tell("", post("/$BUCKET", t.lengthen(name), header))))
	}
	for may, sets := range inorder.Of(map[string][][]string{
		"": {
			{"x-amz-meta-a: 1", "X-Amz-Meta-A: 2"},
			{"Cache-Control: a", "Cache-Control: b"},
			{"x-amz-tagging: a=b", "x-amz-tagging: c=d"},
			{"x-amz-meta-a:"},
			{"Content-Type:"},
			{contentCRC},
			{contentCRC, contentCRC},
			{"x-amz-checksum-crc32:"},
			{"x-amz-acl: nonsense"},
			{"x-amz-storage-class: REDUCED_REDUNDANCY"},
			{"Content-Encoding: aws-chunked,gzip"},
			{"Content-MD5: " + contentMD5},
			{"x-amz-meta-a: " + strings.Repeat("x", 2100)},
			{"Expires: 0"},
			{"x-minio-meta-a: 1"},
		},
		takesMore:  {{"x-amz-tagging: a=%C3%A9"}},
		ambiguous:  {{"Content-Type: a/b", "Content-Type: c/d"}},
		conditions: {{"If-Match: *"}, {"If-Unmodified-Since: " + past}, {"x-amz-expected-bucket-owner: 123"}},
		unstorable: {{"x-amz-meta-: 1"}, {"x-amz-website-redirect-location: x"}, {"Content-Disposition: " + strings.Repeat("x", 4000)}},
	}) {
		for _, headers := range sets {
			all = append(all, tell(may, put(t.path(pick(t, names...)), headers...)))
		}
	}
	return all
}

func (t teller) tellOfReads() (all []story) {
	for may, headers := range inorder.Of(map[string][]string{
		"": {
			"Range: bytes=1-2", "Range: bytes=9-", "Range: bytes=-9", "Range: bytes=0-0,2-2", "Range: 1-2", "If-None-Match: " + contentMD5,
			`If-Match: "x"`, "If-Modified-Since: x", "If-Modified-Since: " + future, "x-amz-storage-class: GLACIER",
			"x-amz-object-lock-mode: GOVERNANCE", "x-amz-checksum-mode: ENABLED", "Accept-Encoding: gzip",
		},
		takesMore:  {"Range: bytes=2-1"},
		conditions: {"Range: Bytes=1-2", `If-None-Match: W/"` + contentMD5 + `"`, `If-None-Match: "x", "` + contentMD5 + `"`},
		cors:       {"Origin: http://app.example"},
	}) {
		for _, header := range headers {
			name := pick(t, names...)
			all = append(all, tell(may, put(t.path(name), contentCRC), call(pick(t, "GET", "HEAD"), t.path(name), header)))
		}
	}
	preflight := call("OPTIONS", t.path("a"), "Origin: http://app.example", "Access-Control-Request-Method: PUT")
	return append(all, tell(cors, preflight.signed(notSigned)), tell("", call("HEAD", "/$BUCKET")))
}

func (t teller) tellOfQueries() (all []story) {
	for _, query := range []string{
		"versionId=", "versionId=null", "versionId=x", "partNumber=1", "partNumber=", "x", "x=0&x=1", "x-id=GetObject",
		"response-content-disposition=" + url.QueryEscape("é"), "response-content-type=a%2Fb",
	} {
		all = append(all, tell("", put(t.path("a")), call("GET", t.path("a")+"?"+query)))
	}
	for _, query := range []string{"prefix=a&prefix=b", "max-keys=", "max-keys=-1", "encoding-type=URL", "list-type=2&start-after=%2Fb"} {
		all = append(all, tell("", put(t.path("a")), call("GET", "/$BUCKET?"+query)))
	}
	for _, query := range []string{"x=1", "versionId=", "x-amz-meta-a=%E9", "cache-control=a", "Content-Disposition=b"} {
		all = append(all, tell("", put(t.path("a")+"?"+query).signed(pick(t, headerV4, presignedV4))))
	}
	for _, query := range []string{"x", "partNumber=1", "uploadId=", "versionId=null", "x-amz-meta-a=1&x-amz-meta-a=2"} {
		all = append(all, tell(ambiguous, put(t.path("a")+"?"+query).signed(pick(t, headerV4, presignedV4))))
	}
	capitals := call("GET", t.path("a")+"?Response-Content-Type=a")
	return append(all,
		tell("", put(t.path("a")+"?Content-Type=a%2Fb").signed(presignedV4)),
		tell("", put(t.path("a")+"?Cache-Control=a").signed(presignedV2)),
		tell("", put(t.path("a")), capitals.signed(presignedV4)),
		tell(unsigned, put(t.path("a")), capitals.signed(presignedV2)),
		tell(ambiguous, put(t.path("a")), call("GET", t.path("a")+"?response-content-type=a&response-content-type=b").signed(headerV4)),
		tell("", put("/$BUCKET/a"), call("GET", "/$BUCKET?prefix=%2F")),
		tell(slashPrefix, put("/$BUCKET//a"), call("GET", "/$BUCKET?versions&prefix=%2F")),
		tell(slashPrefix, put(t.path("a/b")), call("GET", "/$BUCKET?prefix=%2Fa%2F")),
		tell(takesMore, call("GET", "/$BUCKET?prefix=a%2F%2F")),
	)
}

func (t teller) tellOfSignatures() (all []story) {
	for _, date := range []string{"Date: " + isoTime, "x-amz-date: " + isoTime, "x-amz-date: " + http.TimeFormat, "Date: Mon, 02 Jan 2006 15:04:05 -0700"} {
		r := put(t.path("a")).signed(headerV2)
		r.date = date
		all = append(all, tell("", r))
	}
	for _, hash := range []string{hashHex(""), "UNSIGNED-PAYLOAD"} {
		steps := []request{put(t.path("a")), put(t.path("b")), call("GET", t.path("a")), call("DELETE", t.path("b"))}
		for i := range steps {
			steps[i].signing, steps[i].signedHash = headerV4, hash
		}
		all = append(all, tell("", steps...))
	}
	add := func(may string, how signing, header string) {
		r := put(t.path("a")).signed(how)
		r.unsigned = []string{header}
		all = append(all, tell(may, r))
	}
	for _, how := range []signing{headerV4, presignedV4} {
		add("", how, "x-amz-acl: public-read")
		add("", how, "x-amz-user-agent: a")
		add(unsigned, how, "x-amz-tagging: a=b")
	}
	all = append(all, tell(takesMore, call("POST", t.path("a")+"?uploads").signed(presignedV2)))
	add(unsigned, headerV4, "x-amz-meta-a: b")
	add("", headerV2, "x-amz-meta-a: b")
	add("", presignedV2, "Authorization: Basic eA==")
	add("", presignedV4, "Authorization:")
	return all
}
