package sigv4

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// ServiceOf returns the service that the signature of a request names, or "". It checks nothing.
func ServiceOf(r *http.Request) string {
	_, credential, found := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	if !found {
		query, _ := ParseQuery(r.URL.RawQuery)
		credential = query.Get("X-Amz-Credential")
	}
	rest, _, found := strings.Cut(credential, "/"+terminator)
	if !found {
		return ""
	}
	return rest[strings.LastIndexByte(rest, '/')+1:]
}

// Call is a signed request to a service other than S3, in a form that a metaserver can verify.
type Call struct {
	KeyID, Token, Stamp, Region string
	// Canonical is the canonical request, and MAC the signature that the client has sent.
	Canonical, MAC []byte
}

// ParseCall returns nil if the request has no signature. It checks the time, but not the signature.
func ParseCall(r *http.Request, service string, body []byte, now time.Time) (*Call, error) {
	// Hash the body, because clients send the x-amz-content-sha256 header only to S3.
	sum := sha256.Sum256(body)
	s, err := parse(r, service, hex.EncodeToString(sum[:]))
	if s == nil || err != nil {
		return nil, err
	}
	if err := s.checkTime(now); err != nil {
		return nil, err
	}
	query, _ := s.canonicalQuery(sortedValues)
	mac, _ := hex.DecodeString(s.signature)
	return &Call{KeyID: s.KeyID, Token: FindToken(r), Stamp: s.stamp, Region: s.Region, Canonical: s.appendCanonical(nil, r, query), MAC: mac}, nil
}

// TokenHeader has the session token of temporary credentials. Presigned URLs and forms use the same name.
const TokenHeader = "X-Amz-Security-Token"

// FindToken returns the session token of a request, or "". It need not be signed, because the secret derives from it.
func FindToken(r *http.Request) string {
	if values := r.Header[TokenHeader]; len(values) > 0 {
		return values[0]
	}
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		if name, value, _ := strings.Cut(pair, "="); strings.EqualFold(name, TokenHeader) { // version 2 has it in lower case
			token, _ := url.QueryUnescape(value)
			return cmp.Or(token, value)
		}
	}
	return ""
}
