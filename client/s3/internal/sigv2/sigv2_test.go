package sigv2

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol/access"
)

func newRequest(method, target string, header ...string) *http.Request {
	r := httptest.NewRequest(method, target, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Add(header[i], header[i+1])
	}
	return r
}

func codeOf(err error) string {
	if e, ok := errors.AsType[*sigv4.Error](err); ok {
		return e.Code
	}
	return ""
}

// TestExamples compares with the examples in Amazon's description.
func TestExamples(t *testing.T) {
	const key, secret = "AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
	bucket, puppy := Target{Bucket: "johnsmith", InHost: true}, Target{Bucket: "johnsmith", Name: "photos/puppy.jpg", InHost: true}
	signed := func(method, target, date, signature string, header ...string) *http.Request {
		return newRequest(method, target, append(header, "Date", "Tue, 27 Mar 2007 "+date+" +0000", "Authorization", "AWS "+key+":"+signature)...)
	}
	for _, c := range []struct {
		r  *http.Request
		to Target
	}{
		{signed("GET", "/photos/puppy.jpg", "19:36:42", "bWq2s1WEIj+Ydj0vQ697zp+IXMU="), puppy},
		{signed("PUT", "/photos/puppy.jpg", "21:15:45", "MyyxeRY7whkBe+bq8fHCL/2kKUg=", "Content-Type", "image/jpeg"), puppy},
		{signed("GET", "/?prefix=photos&max-keys=50&marker=puppy", "19:42:41", "htDYFYduRNen8P9ZfE/s9SuKy0U="), bucket},
		{signed("GET", "/?acl", "19:44:46", "c2WLPFtWHVgbEmeEG93a4cG37dM="), bucket},
		{newRequest("GET", "/photos/puppy.jpg?AWSAccessKeyId="+key+"&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D&Expires=1175139620"), puppy},
		{newRequest("GET", "/photos/puppy.jpg?AWSAccessKeyId="+key+"&Signature=NpgCjnDzrM+WFzoENXmpNDUsSn8=&Expires=1175139620"), puppy},
	} {
		s, err := Parse(c.r, c.to)
		if !IsUsed(c.r) || err != nil || s.KeyID != key || !access.HasSignedV2(secret, s.Texts, s.MAC) {
			t.Errorf("%s %s: %+v, %v", c.r.Method, c.r.URL, s, err)
		}
	}
}

func TestTexts(t *testing.T) {
	const link = "AWSAccessKeyId=k&Signature=x&Expires=7"
	object := Target{Bucket: "b", Name: "n", Selectors: []string{"attributes"}}
	for _, c := range []struct {
		target string
		header []string
		to     Target
		want   string
	}{
		{"/?" + link, nil, Target{}, "/"},
		{"/b?" + link, nil, Target{Bucket: "b"}, "/b/ /b"},
		{"/b/%7En?" + link, nil, Target{Bucket: "b", Name: "~n"}, "/b/%7En /b/~n"},
		{"/b/n?v=3&uploads=&attributes&" + link, nil, object, "/b/n?attributes&uploads"},
		{"/b/n?versionId=2&versionId=1&response-expires=a%26b;c&" + link, nil, object, "/b/n?response-expires=a&b;c&versionId=2&versionId=1"},
		{"/b/n?X-Amz-Acl=private&x-amz-empty=&" + link, []string{"X-Amz-Cf-Id", "1"}, object, "x-amz-acl:private\nx-amz-empty:\n/b/n"},
		{"/b/n?x-amz-acl=private&" + link, []string{"X-Amz-Acl", "private"}, object, "x-amz-acl:private\n/b/n"},
		{"/b/n?x-amz-acl=private&" + link, []string{"X-Amz-Acl", "other"}, object, "x-amz-acl:other,private\n/b/n"},
		{"/b/n?" + link, []string{"X-Amz-Meta-A-B", "3", "X-Amz-Meta-A", "2", "X-Amz-Meta-A", "1"}, object, "x-amz-meta-a:2,1\nx-amz-meta-a-b:3\n/b/n"},
	} {
		s, err := Parse(newRequest("GET", c.target, c.header...), c.to)
		if err != nil {
			t.Errorf("%s: %v", c.target, err)
			continue
		}
		var got []string
		for _, text := range s.Texts {
			got = append(got, strings.TrimPrefix(string(text), "GET\n\n\n7\n"))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, not %q", c.target, got, c.want)
		}
	}
}

func TestRefusals(t *testing.T) {
	const link, date = "/b/n?AWSAccessKeyId=k&Signature=x&Expires=1000", "Thu, 01 Jan 1970 01:00:00 GMT"
	for _, c := range []struct {
		target string
		header []string
		now    int64
		code   string
	}{
		{link, nil, 1000, ""},
		{link, nil, 1001, "AccessDenied"},
		{link + "x", nil, 0, "AccessDenied"},
		{"/b/n?AWSAccessKeyId=k&Expires=1000", nil, 0, "AccessDenied"},
		{link + "&partNumber=1%26uploadId%3D2", nil, 0, "InvalidArgument"},
		{link + "&x-amz-meta-a=1%0Ax-amz-tagging:b", nil, 0, "InvalidArgument"},
		{link + "&x-amz-tagging:a=b", nil, 0, "InvalidArgument"},
		{link, []string{"Authorization", "AWS k:x", "Date", date}, 0, "InvalidArgument"},
		{"/b/n", []string{"Authorization", "AWS k", "Date", date}, 3600, "InvalidArgument"},
		{"/b/n", []string{"Authorization", "AWS k:x"}, 3600, "AccessDenied"},
		{"/b/n", []string{"Authorization", "AWS k:x", "Date", date}, 3600, ""},
		{"/b/n", []string{"Authorization", "AWS k:x", "Date", date}, 3600 + 901, "RequestTimeTooSkewed"},
		{"/b/n", []string{"Authorization", "AWS k:x", "Date", date}, 3600 - 901, "RequestTimeTooSkewed"},
		{"/b/n", []string{"Authorization", "AWS k:x", "Date", date, "X-Amz-Date", "Thu, 01 Jan 1970 00:00:00 +0000"}, 3600, "RequestTimeTooSkewed"},
	} {
		s, err := Parse(newRequest("GET", c.target, c.header...), Target{Bucket: "b", Name: "n"})
		if err == nil {
			err = s.CheckTime(time.Unix(c.now, 0))
		}
		if codeOf(err) != c.code {
			t.Errorf("%s %q at %d: %v, not %s", c.target, c.header, c.now, err, c.code)
		}
	}
	// CloudFront's own signed URLs have two of the three parameters.
	for _, target := range []string{"/b/n?Expires=1&Signature=x&Key-Pair-Id=k", "/b/n?v=AWSAccessKeyId", link + "&X-Amz-Signature=x"} {
		if IsUsed(newRequest("GET", target)) {
			t.Errorf("%s counts as version 2", target)
		}
	}
}
