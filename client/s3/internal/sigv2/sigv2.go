// Package sigv2 reads Signature Version 2, which older S3 clients send, and which boto3 uses by default for presigned
// URLs and forms: https://docs.aws.amazon.com/AmazonS3/latest/userguide/RESTAuthentication.html
//
// [Parse] and [ParseForm] return the key id of a request's signature, and the string to sign. The package verifies
// nothing: that needs the secret itself, which a gateway may not have.
//
// Version 2 signs less than version 4. It leaves out the host, the body, most standard headers, and
// parameters such as the prefix of a listing. Invariants, by name:
//
//   - Nothing added. The string to sign includes every parameter that selects an operation, and every x-amz- header,
//     even one sent as a query parameter.
//   - One meaning. The string to sign has no escaping, so a request is refused if one of its values could be read as
//     another header or parameter in that string.
package sigv2

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/mail"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

const (
	scheme       = "AWS "
	keyParameter = "AWSAccessKeyId"
)

// Signature is the parsed, unverified signature of a request.
type Signature struct {
	// KeyID names the key that the client has signed with.
	KeyID string
	// Texts are the candidate strings to sign. The client must have signed one of them.
	Texts [][]byte
	// MAC is the HMAC-SHA1 that the client has sent. It is nil if that has the wrong form.
	MAC []byte

	// signed is the time of a signature in a header, and expires the expiry of a presigned URL.
	signed, expires time.Time
}

// Target is the bucket and object that the server has parsed from a request's URL.
type Target struct {
	// Bucket and Name are both empty for a service-level request such as ListBuckets. Name is empty for a request on a
	// bucket.
	Bucket, Name string
	// InHost means that the host name has the bucket, and the path does not.
	InHost bool
	// Selectors are the query parameters that can select an S3 operation on this target.
	Selectors []string
}

// IsUsed reports whether a request has a signature of version 2 in a header or in its query.
func IsUsed(r *http.Request) bool {
	if headers := r.Header["Authorization"]; len(headers) > 0 {
		return strings.HasPrefix(headers[0], scheme)
	}
	if !strings.Contains(r.URL.RawQuery, keyParameter) {
		return false
	}
	query, _ := sigv4.ParseQuery(r.URL.RawQuery)
	return query.Has(keyParameter) && !query.Has("X-Amz-Signature")
}

// Parse returns the signature of a request for which IsUsed is true.
func Parse(r *http.Request, to Target) (*Signature, error) {
	query, err := sigv4.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, err
	}
	s, date := &Signature{}, ""
	switch headers := r.Header["Authorization"]; {
	case len(headers) == 0:
		date, err = s.readQuery(query)
	case len(headers) > 1 || query.Has(keyParameter) || query.Has("X-Amz-Signature"):
		err = refuse("InvalidArgument", "a request must have only one signature; send it in the header or in the query, not in both")
	default:
		date, err = s.readHeader(r.Header)
	}
	if err != nil {
		return nil, err
	}
	if s.Texts, err = writeTexts(r, date, query, to); err != nil || s.expires.IsZero() {
		return s, err
	}
	if keyless := withoutCustomerKeys(r, query); keyless != nil {
		var more [][]byte
		more, err = writeTexts(keyless, date, query, to)
		s.Texts = append(s.Texts, more...)
	}
	return s, err
}

// readHeader reads AWS KEY:SIGNATURE. It returns the date as it appears in the string to sign.
func (s *Signature) readHeader(h http.Header) (date string, err error) {
	credential := strings.TrimPrefix(h.Get("Authorization"), scheme)
	at := strings.LastIndexByte(credential, ':')
	if at < 1 {
		return "", refuse("InvalidArgument", "the Authorization header of Signature Version 2 must have the form AWS KEY:SIGNATURE")
	}
	s.KeyID, s.MAC = credential[:at], decodeMAC(credential[at+1:])
	date = h.Get("Date")
	stamp := date
	if own := h["X-Amz-Date"]; len(own) > 0 {
		date, stamp = "", own[0]
	}
	if s.signed, err = http.ParseTime(stamp); err != nil {
		s.signed, err = mail.ParseDate(stamp) // It also knows zones such as +0000.
	}
	if err != nil {
		s.signed, err = time.Parse("20060102T150405Z", stamp) // Some programs write it as in version 4.
	}
	if err != nil || s.signed.Unix() < 0 {
		return "", refuse("AccessDenied", "a signed request needs the header x-amz-date or Date with a valid time")
	}
	return date, nil
}

// readQuery reads the parameters of a presigned URL. It returns the value that replaces the date in the string to sign.
func (s *Signature) readQuery(query sigv4.Parameters) (date string, err error) {
	s.KeyID, date = query.Get(keyParameter), query.Get("Expires")
	seconds, err := strconv.ParseInt(date, 10, 48)
	if s.KeyID == "" || !query.Has("Signature") || err != nil {
		return "", refuse("AccessDenied", "a presigned URL of Signature Version 2 needs %s, Signature, and Expires in seconds since 1970", keyParameter)
	}
	// Some programs forget to escape the + of Base64.
	s.MAC, s.expires = decodeMAC(strings.ReplaceAll(query.Get("Signature"), " ", "+")), time.Unix(seconds, 0)
	return date, nil
}

// ParseForm returns the signature in the fields of an HTML form, or nil if they have none of version 2. It covers
// the policy, which says what the other fields may be. The names of fields are in lower case.
func ParseForm(fields map[string]string) (*Signature, error) {
	keyID, policy, signature := fields["awsaccesskeyid"], fields["policy"], fields["signature"]
	if keyID == "" && signature == "" || fields["x-amz-credential"] != "" {
		return nil, nil
	}
	if keyID == "" || signature == "" || policy == "" {
		return nil, refuse("InvalidArgument", "a signed form needs a policy, a key and a signature")
	}
	return &Signature{KeyID: keyID, Texts: [][]byte{[]byte(policy)}, MAC: decodeMAC(signature)}, nil
}

// CheckTime fails unless a signature from Parse is valid at now. It is not for form uploads, whose signatures expire
// with their POST policy.
func (s *Signature) CheckTime(now time.Time) error {
	if s.signed.IsZero() {
		return sigv4.CheckExpiry(s.expires, now)
	}
	return sigv4.CheckSkew(s.signed, now)
}

func decodeMAC(text string) []byte {
	mac, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil || len(mac) != sha1.Size {
		return nil
	}
	return mac
}

func refuse(code, format string, args ...any) error {
	return &sigv4.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}
