package sigv4

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Verify checks that the request was signed with one of keys, which are for its day and region, and that
// it is valid now. It reads nothing of the body.
func (s *Signature) Verify(r *http.Request, keys [][]byte, now time.Time) error {
	if err := s.checkTime(now); err != nil {
		return err
	}
	if err := s.checkSignedHeaders(r.Header); err != nil {
		return err
	}
	for i, how := range []repeats{sortedValues, sentValues, firstValue} {
		query, repeated := s.canonicalQuery(how)
		canonical := s.hashRequest(r, query)
		s.tried[i] = canonical
		for _, s.key = range keys {
			if s.matches(s.signature, algorithm, canonical) {
				return nil
			}
		}
		if !repeated {
			break
		}
	}
	return refuse("SignatureDoesNotMatch", "the signature is wrong; check the secret key, and that no proxy changes the path, the query or the Host header")
}

// Show returns the strings to sign that Verify has tried, and the HMAC that the client has sent. With them, a server
// that has the secret can verify the signature.
func (s *Signature) Show() (texts [][]byte, mac []byte) {
	for _, canonical := range s.tried {
		if canonical != "" {
			texts = append(texts, s.appendText(nil, algorithm, canonical))
		}
	}
	mac, _ = hex.DecodeString(s.signature)
	return texts, mac
}

// SignedAt returns the client's clock when it signed. It is zero if there is no signature of version 4.
func (s *Signature) SignedAt() time.Time {
	if s == nil {
		return time.Time{}
	}
	return s.signed
}

func (s *Signature) checkTime(now time.Time) error {
	if s.presigned && now.After(s.signed) {
		return CheckExpiry(s.signed.Add(s.expires), now)
	}
	return CheckSkew(s.signed, now)
}

// CheckExpiry refuses a presigned URL that has expired.
func CheckExpiry(end, now time.Time) error {
	if now.After(end) {
		return refuse("AccessDenied", "Request has expired: the URL was valid until %s; the server's time is %s",
			end.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	return nil
}

// CheckSkew refuses a request whose signing time is more than MaxSkew from now.
func CheckSkew(signed, now time.Time) error {
	if now.Sub(signed).Abs() > MaxSkew {
		return refuse("RequestTimeTooSkewed",
			"the request was signed at %s, but the server's time is %s; the clocks may differ by %d minutes, so set the wrong one",
			signed.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339), int(MaxSkew.Minutes()))
	}
	return nil
}

// checkSignedHeaders refuses headers that change what a request does, but that the client
// has not signed: somebody may have added them.
func (s *Signature) checkSignedHeaders(h http.Header) error {
	if !s.signs("Host") {
		return refuse("AccessDenied", "the Host header must be signed")
	}
	const prefix = "x-amz-"
	for name, values := range h {
		if len(name) < len(prefix) || !strings.EqualFold(name[:len(prefix)], prefix) {
			continue
		}
		// Two headers may be missing from the signed list: x-amz-content-sha256, whose value every signature covers
		// anyway, and x-amz-cf-id, which CloudFront adds in transit.
		isExempt := strings.EqualFold(name, "x-amz-content-sha256") || strings.EqualFold(name, "x-amz-cf-id")
		if !isExempt && !s.signs(name) && !s.leavesKeyOpen(name) && !s.repeatsParameter(name, values) {
			return refuse("AccessDenied", "the header %s is not signed", strings.ToLower(name))
		}
	}
	return nil
}

// AlgorithmHeaderOf maps an SSE-C header (algorithm, key or key MD5) to the lower-case name of the corresponding
// algorithm header. It returns "" for any other header.
func AlgorithmHeaderOf(header string) string {
	const middle = "-server-side-encryption-customer-"
	prefix, last, _ := strings.Cut(strings.ToLower(header), middle)
	if (prefix == "x-amz" || prefix == "x-amz-copy-source") && (last == "algorithm" || last == "key" || last == "key-md5") {
		return prefix + middle + "algorithm"
	}
	return ""
}

// leavesKeyOpen reports whether header is an SSE-C header that may be unsigned, because a presigned URL signs the SSE-C
// algorithm. The URL's user supplies the encryption key, so the signer need not know it.
func (s *Signature) leavesKeyOpen(header string) bool {
	needed := AlgorithmHeaderOf(header)
	return s.presigned && needed != "" && (s.signs(needed) || slices.ContainsFunc(s.query, func(p Parameter) bool { return strings.EqualFold(p.Name, needed) }))
}

// repeatsParameter reports whether a header only repeats a signed parameter. SDKs move x-amz-tagging into a presigned
// URL, and pages send it again.
func (s *Signature) repeatsParameter(header string, values []string) bool {
	var signed []string
	for _, p := range s.query {
		if strings.EqualFold(p.Name, header) {
			signed = append(signed, p.Value)
		}
	}
	return s.presigned && len(signed) == 1 && slices.Equal(signed, values)
}

// signs reports whether the client has signed a header. Names are signed in lower case.
func (s *Signature) signs(header string) bool {
	for name := range strings.SplitSeq(s.signedHeaders, ";") {
		if strings.EqualFold(name, header) && !strings.ContainsFunc(name, isCapital) {
			return true
		}
	}
	return false
}

func isCapital(c rune) bool { return c >= 'A' && c <= 'Z' }

// hashRequest returns the hash of the canonical request, in hexadecimal digits.
func (s *Signature) hashRequest(r *http.Request, query Parameters) string {
	var room [1 << 10]byte // enough for most requests
	sum := sha256.Sum256(s.appendCanonical(room[:0], r, query))
	return string(hex.AppendEncode(room[:0], sum[:]))
}

// appendCanonical appends the text whose hash is signed.
func (s *Signature) appendCanonical(b []byte, r *http.Request, query Parameters) []byte {
	b = append(append(b, r.Method...), '\n')
	b = append(append(b, Escape(r.URL.Path, true)...), '\n')
	for i, p := range query {
		if i > 0 {
			b = append(b, '&')
		}
		b = append(append(append(b, p.Name...), '='), p.Value...)
	}
	b = append(b, '\n')
	for name := range strings.SplitSeq(s.signedHeaders, ";") {
		b = append(append(b, name...), ':')
		b = append(append(b, canonicalValue(r, name)...), '\n')
	}
	b = append(append(b, '\n'), s.signedHeaders...)
	return append(append(b, '\n'), s.payload...)
}

// storedNames maps the most commonly signed headers to their canonical names in net/http, to avoid converting them for
// each request.
var storedNames = map[string]string{"host": "Host", "x-amz-date": "X-Amz-Date", "x-amz-content-sha256": "X-Amz-Content-Sha256"}

// canonicalValue returns a header's value as it is signed. Some headers, such as Host, need special handling because
// net/http moves them out of r.Header.
func canonicalValue(r *http.Request, name string) string {
	stored := storedNames[name]
	if stored == "" {
		stored = http.CanonicalHeaderKey(name)
	}
	values := r.Header[stored]
	switch {
	case name == "host":
		values = []string{r.Host}
	case name == "content-length" && len(values) == 0:
		values = []string{strconv.FormatInt(max(r.ContentLength, 0), 10)}
	case name == "transfer-encoding" && len(values) == 0:
		values = r.TransferEncoding
	case name == "expect" && len(values) == 0:
		// A proxy such as nginx consumes and removes the Expect header. Restore its only possible value.
		return "100-continue"
	}
	if len(values) == 1 && !strings.ContainsAny(values[0], " \t") {
		return values[0]
	}
	trimmed := make([]string, len(values))
	for i, v := range values {
		trimmed[i] = strings.Join(strings.FieldsFunc(v, func(c rune) bool { return c == ' ' || c == '\t' }), " ")
	}
	return strings.Join(trimmed, ",")
}

// Escape encodes text as signatures and listings have it: everything but letters, digits
// and "-._~" becomes %XX. keepSlash leaves slashes as they are.
func Escape(text string, keepSlash bool) string {
	const digits = "0123456789ABCDEF"
	plain := func(c byte) bool {
		return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '.' || c == '_' || c == '~' || keepSlash && c == '/'
	}
	first := 0
	for first < len(text) && plain(text[first]) {
		first++
	}
	if first == len(text) {
		return text
	}
	out := make([]byte, 0, len(text)+16)
	for i := range len(text) {
		if c := text[i]; plain(c) {
			out = append(out, c)
		} else {
			out = append(out, '%', digits[c>>4], digits[c&15])
		}
	}
	return string(out)
}
