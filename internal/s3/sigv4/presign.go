package sigv4

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Sign signs a request in its headers, all of which are signed. payload is the SHA-256 of the body in hexadecimal
// digits, or empty if the body is not signed.
func Sign(r *http.Request, keyID, secret, region, payload string, now time.Time) {
	s := &Signature{
		KeyID: keyID, Day: now.UTC().Format("20060102"), Region: region, stamp: now.UTC().Format(stampLayout), payload: cmp.Or(payload, unsignedPayload),
	}
	r.Header.Set("X-Amz-Date", s.stamp)
	r.Header.Set("X-Amz-Content-Sha256", s.payload)
	names := []string{"host"}
	for name := range r.Header {
		names = append(names, strings.ToLower(name))
	}
	slices.Sort(names)
	s.signedHeaders = strings.Join(names, ";")
	s.query, _ = ParseQuery(r.URL.RawQuery)
	s.key = DeriveKey(secret, s.Day, region)
	r.Header.Set("Authorization", algorithm+" Credential="+keyID+"/"+s.scope()+", SignedHeaders="+s.signedHeaders+", Signature="+s.signRequest(r))
}

// Presign returns the URL with a signature in its query. Until it expires, everybody who has it can make a request
// with this method as if they had the key. The query of u is signed too.
func Presign(method string, u url.URL, keyID, secret, region string, now time.Time, expires time.Duration) string {
	s := &Signature{
		KeyID: keyID, Day: now.UTC().Format("20060102"), Region: region, stamp: now.UTC().Format(stampLayout),
		signedHeaders: "host", presigned: true, payload: unsignedPayload,
	}
	u.RawPath = Escape(u.Path, true)
	if u.RawQuery != "" {
		u.RawQuery += "&"
	}
	u.RawQuery += "X-Amz-Algorithm=" + algorithm + "&X-Amz-Credential=" + Escape(keyID+"/"+s.scope(), false) + "&X-Amz-Date=" + s.stamp +
		"&X-Amz-Expires=" + strconv.FormatInt(int64(expires/time.Second), 10) + "&X-Amz-SignedHeaders=host"
	s.query, _ = ParseQuery(u.RawQuery)
	s.key = DeriveKey(secret, s.Day, region)
	u.RawQuery += "&X-Amz-Signature=" + s.signRequest(&http.Request{Method: method, URL: &u, Host: u.Host})
	return u.String()
}

func (s *Signature) signRequest(r *http.Request) string {
	query, _ := s.canonicalQuery(sortedValues)
	return s.sign(algorithm, s.hashRequest(r, query))
}
