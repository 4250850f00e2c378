package sigv4

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// MaxSkew is how far the clocks of client and server may differ.
	MaxSkew = 15 * time.Minute
	// MaxExpires is how long a presigned URL may be valid.
	MaxExpires = 7 * 24 * time.Hour

	// Service is the service in every signature.
	Service = "s3"

	algorithm   = "AWS4-HMAC-SHA256"
	stampLayout = "20060102T150405Z"
	terminator  = "aws4_request"
)

// Signature is the parsed signature of a request.
type Signature struct {
	// KeyID names the key that the client has signed with.
	KeyID string
	// Day and Region are part of the credential, which is KEY/DAY/REGION/s3/aws4_request.
	Day, Region string

	// signed is the signing time, and stamp the same time as it appears in the string to sign (stampLayout).
	signed time.Time
	stamp  string
	// signedHeaders has the names of the signed headers with a semicolon between them.
	signedHeaders string
	signature     string
	// query holds the request's query parameters.
	query Parameters
	// expires is set for presigned URLs: they are valid for this long.
	presigned bool
	expires   time.Duration
	// payload is the signed x-amz-content-sha256 value: the body's hash, or a keyword such as UNSIGNED-PAYLOAD.
	payload string
	// tried has the hash of each variant of the canonical request that Verify has tried.
	tried [3]string
	// key is the signing key that has matched in Verify. The chunks of the body need it too.
	key []byte
}

// Parse returns the signature of a request, or nil if it has none.
func Parse(r *http.Request) (*Signature, error) { return parse(r, Service, "") }

// parse is Parse for any service. payload, if it is set, stands for a missing x-amz-content-sha256.
func parse(r *http.Request, service, payload string) (*Signature, error) {
	query, err := ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, err
	}
	headers := r.Header.Values("Authorization")
	presigned := query.Has("X-Amz-Signature") || query.Has("X-Amz-Credential") || query.Has("X-Amz-Algorithm")
	switch {
	case len(headers) > 1 || len(headers) == 1 && presigned:
		return nil, refuse("InvalidArgument", "a request must have only one signature; send it in the header or in the query, not in both")
	case presigned:
		return parsePresigned(r, query, service, cmp.Or(payload, unsignedPayload))
	case len(headers) == 1:
		return parseHeader(r, query, headers[0], service, payload)
	}
	return nil, nil
}

func parseHeader(r *http.Request, query Parameters, header, service, payload string) (*Signature, error) {
	rest, ok := strings.CutPrefix(header, algorithm)
	if !ok {
		return nil, refuse("InvalidRequest", "the Authorization header has an unknown kind of signature; sign with %s", algorithm)
	}
	s := &Signature{payload: cmp.Or(r.Header.Get("X-Amz-Content-Sha256"), payload), query: query}
	for field := range strings.SplitSeq(rest, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		switch name {
		case "Credential":
			if !s.parseCredential(value, service) {
				return nil, refuse("AuthorizationHeaderMalformed", "the credential must have the form KEY/DAY/REGION/%s/%s, not %q", service, terminator, value)
			}
		case "SignedHeaders":
			s.signedHeaders = value
		case "Signature":
			s.signature = value
		}
	}
	if s.KeyID == "" || s.signature == "" || s.signedHeaders == "" {
		return nil, refuse("AuthorizationHeaderMalformed", "the Authorization header needs Credential, SignedHeaders and Signature")
	}
	if s.payload == "" {
		return nil, refuse("InvalidRequest", "the header x-amz-content-sha256 is missing; its value must be the SHA-256 of the body, or %s", unsignedPayload)
	}
	if !s.parseTime(r.Header) {
		return nil, refuse("AccessDenied", "a signed request needs the header x-amz-date or Date with a valid time")
	}
	return s, s.checkDay("AuthorizationHeaderMalformed")
}

// parseTime reads X-Amz-Date, or Date if that is missing.
func (s *Signature) parseTime(h http.Header) (ok bool) {
	text := h.Get("X-Amz-Date")
	if text == "" {
		text = h.Get("Date")
		if t, err := http.ParseTime(text); err == nil {
			s.setTime(t.UTC())
			return true
		}
	}
	return s.parseStamp(text)
}

func (s *Signature) setTime(t time.Time) { s.signed, s.stamp = t, t.Format(stampLayout) }

// parseStamp reads a time in stampLayout.
func (s *Signature) parseStamp(text string) (ok bool) {
	t, err := time.Parse(stampLayout, text)
	if s.signed, s.stamp = t, text; len(text) != len(stampLayout) {
		s.setTime(t) // time.Parse also accepts parts of a second, which nobody signs.
	}
	return err == nil
}

func parsePresigned(r *http.Request, query Parameters, service, payload string) (*Signature, error) {
	const code = "AuthorizationQueryParametersError"
	get := query.Get
	if get("X-Amz-Algorithm") != algorithm {
		return nil, refuse(code, "X-Amz-Algorithm must be %s", algorithm)
	}
	s := &Signature{presigned: true, signature: get("X-Amz-Signature"), signedHeaders: get("X-Amz-SignedHeaders"), query: query}
	if !s.parseCredential(get("X-Amz-Credential"), service) {
		return nil, refuse(code, "X-Amz-Credential must have the form KEY/DAY/REGION/%s/%s, not %q", service, terminator, get("X-Amz-Credential"))
	}
	if !s.parseStamp(get("X-Amz-Date")) {
		return nil, refuse(code, "X-Amz-Date must be a time such as %s, not %q", stampLayout, get("X-Amz-Date"))
	}
	seconds, err := strconv.ParseInt(get("X-Amz-Expires"), 10, 32)
	s.expires = time.Duration(seconds) * time.Second
	if err != nil || seconds < 1 || s.expires > MaxExpires {
		return nil, refuse(code, "X-Amz-Expires must be a number of seconds from 1 to %d, not %q", int64(MaxExpires/time.Second), get("X-Amz-Expires"))
	}
	s.payload = payload
	for _, given := range []string{get("X-Amz-Content-Sha256"), r.Header.Get("X-Amz-Content-Sha256")} {
		if given != "" {
			s.payload = given
		}
	}
	return s, s.checkDay(code)
}

func (s *Signature) parseCredential(text, service string) (ok bool) {
	s.KeyID, s.Day, s.Region, ok = cutCredential(text, service)
	return ok && s.KeyID != ""
}

// cutCredential reads KEY/DAY/REGION/SERVICE/aws4_request. A key may contain slashes.
func cutCredential(text, service string) (keyID, day, region string, ok bool) {
	text, ok = strings.CutSuffix(text, "/"+service+"/"+terminator)
	at := strings.LastIndexByte(text, '/')
	if !ok || at < 0 {
		return "", "", "", false
	}
	text, region = text[:at], text[at+1:]
	at = strings.LastIndexByte(text, '/')
	if at < 0 {
		return "", "", "", false
	}
	return text[:at], text[at+1:], region, true
}

func (s *Signature) checkDay(code string) error {
	if day := s.stamp[:len("20060102")]; day != s.Day {
		return refuse(code, "the credential is for the day %q, but the request was signed on %s", s.Day, day)
	}
	return nil
}

// signatureParameters are the parameters that a presigned URL has for its signature.
var signatureParameters = []string{
	"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires",
	"X-Amz-SignedHeaders", "X-Amz-Signature", "X-Amz-Content-Sha256", "X-Amz-Security-Token",
}

// IsParameter reports whether a parameter of the query belongs to the signature.
func IsParameter(name string) bool { return slices.Contains(signatureParameters, name) }
