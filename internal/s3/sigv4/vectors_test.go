package sigv4

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// The examples of the public specification all use this key and this time:
// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html,
// sigv4-streaming.html, sigv4-streaming-trailers.html and sigv4-query-string-auth.html.
const (
	exampleKey    = "AKIAIOSFODNN7EXAMPLE"
	exampleSecret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
	exampleStamp  = "20130524T000000Z"
	exampleScope  = exampleKey + "/20130524/us-east-1/s3/aws4_request"
)

func exampleTime(t testing.TB) time.Time {
	t.Helper()
	at, err := time.Parse(stampLayout, exampleStamp)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// exampleRequest makes a request of the specification. header has pairs of names and values.
func exampleRequest(method, target, signature string, body io.Reader, header ...string) *http.Request {
	r := httptest.NewRequest(method, target, body)
	r.Host = "examplebucket.s3.amazonaws.com"
	r.Header.Set("X-Amz-Date", exampleStamp)
	r.Header.Set("X-Amz-Content-Sha256", emptyHash)
	names := []string{"host", "x-amz-content-sha256", "x-amz-date"}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
		if name := strings.ToLower(header[i]); name != "x-amz-content-sha256" {
			names = append(names, name)
		}
	}
	sortStrings(names)
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+exampleScope+",SignedHeaders="+strings.Join(names, ";")+",Signature="+signature)
	return r
}

func sortStrings(list []string) {
	for i := range list {
		for j := i; j > 0 && list[j] < list[j-1]; j-- {
			list[j], list[j-1] = list[j-1], list[j]
		}
	}
}

func verify(r *http.Request, secret string, now time.Time) (*Signature, error) {
	s, err := Parse(r)
	if err != nil {
		return nil, err
	}
	if s == nil {
		return nil, refuse("AccessDenied", "no signature")
	}
	return s, s.Verify(r, [][]byte{DeriveKey(secret, s.Day, s.Region)}, now)
}

func codeOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ""
}

func headerExamples() map[string]*http.Request {
	return map[string]*http.Request{
		"get a range": exampleRequest("GET", "/test.txt", "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41", nil, "Range", "bytes=0-9"),
		"put": exampleRequest("PUT", "/test$file.text", "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd", nil,
			"Date", "Fri, 24 May 2013 00:00:00 GMT", "X-Amz-Storage-Class", "REDUCED_REDUNDANCY",
			"X-Amz-Content-Sha256", "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072"),
		"lifecycle": exampleRequest("GET", "/?lifecycle", "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543", nil),
		"list":      exampleRequest("GET", "/?max-keys=2&prefix=J", "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7", nil),
	}
}

func TestHeaderExamples(t *testing.T) {
	now := exampleTime(t)
	for name, r := range headerExamples() {
		s, err := verify(r, exampleSecret, now)
		if err != nil || s.KeyID != exampleKey {
			t.Errorf("%s: %+v, %v", name, s, err)
		}
		if _, err := verify(r, exampleSecret+"x", now); codeOf(err) != "SignatureDoesNotMatch" {
			t.Errorf("%s, with another secret: %v", name, err)
		}
		for _, change := range []func(*http.Request){
			func(r *http.Request) { r.Method = "DELETE" },
			func(r *http.Request) { r.URL.Path += "x" },
			func(r *http.Request) { r.URL.RawQuery += "&x" },
			func(r *http.Request) { r.Host = "other" },
			func(r *http.Request) { r.Header.Set("X-Amz-Content-Sha256", unsignedPayload) },
			func(r *http.Request) { r.Header.Set("X-Amz-Date", "20130524T000001Z") },
		} {
			changed := r.Clone(t.Context())
			change(changed)
			if _, err := verify(changed, exampleSecret, now); codeOf(err) != "SignatureDoesNotMatch" {
				t.Errorf("%s, changed to %s %s: %v", name, changed.Method, changed.URL, err)
			}
		}
	}
}

func TestClocks(t *testing.T) {
	now := exampleTime(t)
	for ahead, want := range map[time.Duration]string{
		MaxSkew: "", -MaxSkew: "", MaxSkew + time.Second: "RequestTimeTooSkewed", -MaxSkew - time.Second: "RequestTimeTooSkewed",
	} {
		if _, err := verify(headerExamples()["list"], exampleSecret, now.Add(ahead)); codeOf(err) != want {
			t.Errorf("server %v ahead: %v", ahead, err)
		}
	}
}

func presignedExample() *http.Request {
	r := httptest.NewRequest("GET", "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential="+strings.ReplaceAll(exampleScope, "/", "%2F")+
		"&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404", nil)
	r.Host = "examplebucket.s3.amazonaws.com"
	return r
}

func TestPresignedExample(t *testing.T) {
	now := exampleTime(t)
	for late, want := range map[time.Duration]string{
		0: "", 24 * time.Hour: "", 24*time.Hour + time.Second: "AccessDenied", -MaxSkew - time.Second: "RequestTimeTooSkewed",
	} {
		if _, err := verify(presignedExample(), exampleSecret, now.Add(late)); codeOf(err) != want {
			t.Errorf("%v late: %v", late, err)
		}
	}
	r := presignedExample()
	r.Header.Set("X-Amz-Meta-Added", "by somebody")
	if _, err := verify(r, exampleSecret, now); codeOf(err) != "AccessDenied" {
		t.Errorf("with a header that is not signed: %v", err)
	}
	r = presignedExample()
	r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "86400", "604801", 1)
	if _, err := verify(r, exampleSecret, now); codeOf(err) != "AuthorizationQueryParametersError" {
		t.Errorf("valid for too long: %v", err)
	}
}

// chunkedExample returns the body of the specification's chunked upload: 65 KiB of the letter
// a, in chunks of 64 KiB and 1 KiB.
func chunkedExample(signatures [3]string, trailer string) string {
	return "10000;chunk-signature=" + signatures[0] + "\r\n" + strings.Repeat("a", 64<<10) + "\r\n" +
		"400;chunk-signature=" + signatures[1] + "\r\n" + strings.Repeat("a", 1<<10) + "\r\n" +
		"0;chunk-signature=" + signatures[2] + "\r\n" + trailer + "\r\n"
}

var (
	chunkSignatures = [3]string{
		"ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648",
		"0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
		"b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9",
	}
	trailerChunkSignatures = [3]string{
		"b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2",
		"1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7",
		"2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992",
	}
	exampleTrailer = "x-amz-checksum-crc32c:sOO8/Q==\n\r\nx-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n"
)

func chunkedRequest(body string) *http.Request {
	return exampleRequest("PUT", "/examplebucket/chunkObject.txt", "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9", strings.NewReader(body),
		"X-Amz-Content-Sha256", signedChunks, "X-Amz-Storage-Class", "REDUCED_REDUNDANCY",
		"X-Amz-Decoded-Content-Length", "66560", "Content-Encoding", "aws-chunked", "Content-Length", "66824")
}

func trailerRequest(body string) *http.Request {
	return exampleRequest("PUT", "/examplebucket/chunkObject.txt", "106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e", strings.NewReader(body),
		"X-Amz-Content-Sha256", signedChunksTrailer, "X-Amz-Storage-Class", "REDUCED_REDUNDANCY",
		"X-Amz-Decoded-Content-Length", "66560", "Content-Encoding", "aws-chunked", "X-Amz-Trailer", "x-amz-checksum-crc32c")
}

func readBody(t *testing.T, r *http.Request) (string, *Body, error) {
	t.Helper()
	r.Host = "s3.amazonaws.com"
	s, err := verify(r, exampleSecret, exampleTime(t))
	if err != nil {
		t.Fatal(err)
	}
	body, err := s.OpenBody(r)
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(body)
	return string(content), body, err
}

func TestChunkedExamples(t *testing.T) {
	want := strings.Repeat("a", 65<<10)
	got, _, err := readBody(t, chunkedRequest(chunkedExample(chunkSignatures, "")))
	if err != nil || got != want {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	got, body, err := readBody(t, trailerRequest(chunkedExample(trailerChunkSignatures, exampleTrailer)))
	if sum, found := body.Trailer("x-amz-checksum-crc32c"); err != nil || got != want || sum != "sOO8/Q==" || !found {
		t.Errorf("with a trailer: %d bytes, checksum %q, %v", len(got), sum, err)
	}
}

// TestProxyRemovesHeader: of all signed headers, only Expect may be lost on the way.
func TestProxyRemovesHeader(t *testing.T) {
	for header, want := range map[string]string{"Expect": "", "If-Match": "SignatureDoesNotMatch"} {
		r := httptest.NewRequest(http.MethodPut, "/bucket/name", nil)
		r.Header.Set(header, "100-continue")
		Sign(r, "id", "secret", "us-east-1", "", exampleTime(t))
		r.Header.Del(header)
		if _, err := verify(r, "secret", exampleTime(t)); codeOf(err) != want {
			t.Errorf("without %s: %v, want %q", header, err, want)
		}
	}
}
