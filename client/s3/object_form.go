package s3

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"

	"github.com/ashlar/ashlar/client/s3/internal/sigv2"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol"
)

// Browsers upload files with HTML forms (S3's POST Object). The holder of an access key signs a policy that constrains
// the form's fields, and gives it to the web page.
const (
	maxFormFields = 100
	maxFormBytes  = 64 << 10
	// maxLateBytes bounds the values of the fields after the file. They are discarded, and may be large, such as a thumbnail.
	maxLateBytes = 16 << 20

	tokenField = "x-amz-security-token"
)

// isForm reports whether the request is an upload by an HTML form, which has its signature in the body.
func isForm(r *http.Request) bool {
	return r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Content-Type"), "multipart/form-data") && r.Header.Get("Authorization") == ""
}

// postForm stores the file of a form.
func (q *request) postForm() error {
	q.operation = formUpload
	q.bucket, q.name = q.gateway.splitPath(q.http)
	if err := q.findDialect(); err != nil {
		return err
	}
	if !q.isFormTarget() {
		return notImplemented("forms that are not sent to /BUCKET")
	}
	if err := checkOpenBucket(q.bucket); err != nil {
		return err
	}
	if _, err := q.allowOrigin(q.bucket); err != nil {
		return err
	}
	head := &formHead{&idleTimeoutBody{ReadCloser: q.http.Body, control: q.response.control, timeout: q.gateway.cfg.StallTimeout}, maxFormBytes}
	q.http.Body = head
	form, err := q.http.MultipartReader()
	if err != nil {
		return refuse("MalformedPOSTRequest", "the body is not a multipart form: "+err.Error())
	}
	fields, file, err := readFields(form)
	if err != nil {
		return err
	}
	head.left = math.MaxInt64
	q.name = strings.ReplaceAll(fields["key"], "${filename}", file.FileName())
	if q.name == "" {
		return refuse("InvalidArgument", "the form must have a field named key")
	}
	fields["key"], fields["bucket"] = q.name, q.bucket
	policy, err := q.authenticateForm(fields)
	if err != nil {
		return err
	}
	if err := q.limitSigned(); err != nil {
		return err
	}
	if err := q.checkUnsignedForm(); err != nil {
		return err
	}
	h, err := q.headersOfForm(fields)
	if err != nil {
		return err
	}
	if q.isLikeMinIO {
		h.Set("Content-Type", cmp.Or(h.Get("Content-Type"), guessContentType(q.name)))
		q.adaptUpload(h)
	} else if hasRawBytes(h) {
		q.originals = replaceUnstorable(h)
	}
	if err := q.resolveNames(h); err != nil {
		return err
	}
	if err := q.authorize(h); err != nil {
		return err
	}
	if err := q.limitAnonymous(q.row); err != nil {
		return err
	}
	for name := range q.http.Header {
		// The header Content-MD5 describes the whole form, so it cannot be sent as a field.
		if name != "Content-Md5" && q.isDroppedByForm(name, listIn(q.http.Header, name), h) {
			return refuse("InvalidArgument", "the header "+strings.ToLower(name)+" has no effect on a form; send it as a field")
		}
	}
	q.http.Header = h
	if err := q.readEncryption(); err != nil {
		return err
	}
	if q.signature, err = sigv4.Unsigned(q.http); err != nil {
		return err
	}
	if err := q.recordSlashRule(); err != nil {
		return err
	}
	checkEnd := func() error { return q.checkLateFields(form, head, h) }
	q.http.Body, q.http.ContentLength = io.NopCloser(&limitedFile{file: file, policy: policy, checkEnd: checkEnd}), -1
	o, sum, err := q.storeObject()
	if err != nil {
		return err
	}
	q.showNewExpiration(o)
	sum.write(q.response.Header())
	q.describeNewVersion(o)
	return q.respondToForm(fields, etagOf(o))
}

// formHead reads the parts of a form before and after the file. It fails after left bytes, so that an unauthenticated
// client cannot exhaust memory with fields or their headers.
type formHead struct {
	io.ReadCloser
	left int64
}

func (f *formHead) Read(p []byte) (int, error) {
	if f.left <= 0 {
		return 0, refuse("MaxPostPreDataLengthExceeded", "the fields before the file are too long")
	}
	n, err := f.ReadCloser.Read(p[:min(int64(len(p)), f.left)])
	f.left -= int64(n)
	return n, err
}

// readFields reads the form fields that precede the file, and lowercases their names.
func readFields(form *multipart.Reader) (map[string]string, *multipart.Part, error) {
	fields := map[string]string{}
	for len(fields) < maxFormFields {
		part, err := form.NextPart()
		if err != nil {
			return nil, nil, explainForm(err, refuse("InvalidArgument", "the form must have a field named file"))
		}
		name := strings.ToLower(part.FormName())
		if name == "file" {
			return fields, part, nil
		}
		value, err := io.ReadAll(part)
		if err != nil {
			return nil, nil, explainForm(err, refuse("IncompleteBody", "the connection ended before the whole form had arrived"))
		}
		if _, again := fields[name]; again {
			return nil, nil, refuse("InvalidArgument", "the form has several fields "+protocol.Quote(name))
		}
		fields[name] = string(value)
	}
	return nil, nil, refuse("MaxPostPreDataLengthExceeded", "the form has too many fields before the file")
}

// explainForm returns the S3 error wrapped in err if there is one, and otherwise the fallback error, other.
func explainForm(err error, other *sigv4.Error) error {
	if own, ok := errors.AsType[*sigv4.Error](err); ok {
		return own
	}
	return other
}

// authenticateForm checks the signature of the form and then its policy.
func (q *request) authenticateForm(fields map[string]string) (*formPolicy, error) {
	if err := q.verifyForm(fields); err == errOldSignature { // The signature is valid, so policy errors may be reported.
		_, why := checkFormPolicy(fields["policy"], fields, q.gateway.cfg.Now())
		return nil, cmp.Or(why, err)
	} else if err != nil {
		return nil, err
	}
	if q.anonymous {
		return &formPolicy{maxSize: math.MaxInt64}, nil
	}
	return checkFormPolicy(fields["policy"], fields, q.gateway.cfg.Now())
}

// verifyForm finds the key that has signed the policy of the form.
func (q *request) verifyForm(fields map[string]string) error {
	token := fields[tokenField]
	older, err := sigv2.ParseForm(fields)
	if err != nil {
		return err
	}
	if older != nil {
		return q.verifyV2(older, token)
	}
	s, err := sigv4.ParseForm(fields)
	if err != nil {
		return err
	}
	if s == nil {
		if !q.gateway.cfg.AllowPublic {
			return refuseUnsigned("form")
		}
		return q.countAsAnonymous()
	}
	return q.identify(&signature{id: s.KeyID, token: token, at: SigningPlace{s.Day, s.Region}, verify: s.Verify, show: s.Show})
}

// formOnly has the fields that are not headers of an upload.
var formOnly = map[string]bool{
	"key": true, "bucket": true, "policy": true, "signature": true, "awsaccesskeyid": true, "x-amz-signature": true, "x-amz-credential": true,
	"x-amz-algorithm": true, tokenField: true, "success_action_status": true, "success_action_redirect": true, "redirect": true, "submit": true,
}

// headersOfForm turns the fields into the headers of an equivalent PUT.
func (q *request) headersOfForm(fields map[string]string) (http.Header, error) {
	h := http.Header{}
	for name, value := range fields {
		switch {
		case formOnly[name] || strings.HasPrefix(name, "x-ignore-"):
		case name == "acl":
			h.Set(aclHeader, value)
		case name == "tagging":
			var t tagging
			if err := decodeXML(strings.NewReader(value), &t); err != nil {
				return nil, err
			}
			tags := url.Values{}
			for _, one := range t.TagSet.Tag {
				tags.Add(one.Key, one.Value)
			}
			h.Set(taggingHeader, tags.Encode())
		case isToken(name):
			h.Set(name, value)
		case isHoisted(name):
			return nil, refuse("InvalidArgument", "the field "+protocol.Quote(name)+" has characters that the name of a header cannot have; rename it")
		}
	}
	return h, q.refuseHeaders(h, formUpload.headers)
}

// isDroppedByForm reports whether a header or a late field asks for a guarantee that the fields in h do not ask for.
func (q *request) isDroppedByForm(name, value string, h http.Header) bool {
	holdsAnyway := name == encryptionHeader && value == aes256 && q.row.EncryptionRequired
	if value == "" || value == listIn(h, name) || holdsAnyway {
		return false
	}
	isCheck := name == "If-Match" || name == "If-None-Match" || name == "Content-Md5" || checksumOf(name) != nil
	return isCheck || q.refuseHeaders(http.Header{name: {value}}, nil) != nil
}

// checkLateFields reads the fields after the file, before the object is committed. S3 ignores them, because browsers
// put the submit button there. But a second file or a lock must not get lost in silence.
func (q *request) checkLateFields(form *multipart.Reader, head *formHead, h http.Header) error {
	left := int64(maxLateBytes)
	for range maxFormFields + 1 { // The last round finds the end.
		head.left = maxFormBytes // NextPart keeps the field's headers in memory.
		part, err := form.NextPart()
		if err == nil {
			head.left = left
			err = q.checkLateField(part, h)
			left = head.left
		}
		if head.left <= 0 {
			break
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // The file is complete, even if the form is cut short.
			return nil
		}
		if err != nil {
			return explainForm(err, refuse("MalformedPOSTRequest", "a field after the file is not valid multipart/form-data; correct or remove it"))
		}
	}
	return refuse("MaxPostPreDataLengthExceeded",
		fmt.Sprintf("a form may have at most %d fields and %d MiB after the file; remove those that the upload does not need", maxFormFields, maxLateBytes>>20))
}

// checkLateField checks the start of a field, and discards the rest.
func (q *request) checkLateField(part *multipart.Part, h http.Header) error {
	name := strings.ToLower(part.FormName())
	value, _ := io.ReadAll(io.LimitReader(part, maxFormBytes)) // Copy returns the error again.
	isUsed := part.FileName() != "" || len(value) > 0          // Browsers also send an input in which no file is chosen.
	if name == "file" && isUsed {
		return refuse("InvalidArgument", "the form has several fields named file; send one form for each file")
	}
	if q.isDroppedByForm(http.CanonicalHeaderKey(name), string(value), h) {
		return refuse("InvalidArgument", "the field "+protocol.Quote(name)+" has no effect after the file; put it before the file")
	}
	_, err := io.Copy(io.Discard, part)
	return err
}

// limitedFile reads the file of a form. It fails if the file is larger or smaller than the policy says.
type limitedFile struct {
	file   io.Reader
	policy *formPolicy
	size   int64
	// checkEnd is called once, after the last byte.
	checkEnd func() error
	// ended is the error that the first read at the end has returned.
	ended error
}

func (f *limitedFile) Read(p []byte) (int, error) {
	if f.ended != nil {
		return 0, f.ended
	}
	n, err := f.file.Read(p)
	if f.size += int64(n); f.size > f.policy.maxSize {
		return 0, refuse("EntityTooLarge", "the file is larger than the policy of the form allows")
	}
	if err == io.EOF && f.size < f.policy.minSize {
		return n, refuse("EntityTooSmall", "the file is smaller than the policy of the form allows")
	}
	if err == io.EOF {
		f.ended = cmp.Or(f.checkEnd(), io.EOF)
		return n, f.ended
	}
	return n, err
}

// respondToForm sends the response that the form's fields request: a redirect, or the status 200, 201 or 204.
func (q *request) respondToForm(fields map[string]string, etag string) error {
	h := q.response.Header()
	h.Set("Etag", etag)
	location := q.endpoint() + strings.TrimRight(q.http.URL.EscapedPath(), "/") + "/" + sigv4.Escape(q.name, true)
	h.Set("Location", location)
	if to, err := url.Parse(cmp.Or(fields["success_action_redirect"], fields["redirect"])); err == nil && to.Host != "" {
		// Append the parameters in the same order as S3, and leave the redirect URL's existing query unchanged.
		added := "bucket=" + q.bucket + "&key=" + url.QueryEscape(q.name) + "&etag=" + url.QueryEscape(etag)
		to.RawQuery = strings.TrimPrefix(to.RawQuery+"&"+added, "&")
		h.Set("Location", to.String())
		q.response.WriteHeader(http.StatusSeeOther)
		return nil
	}
	switch fields["success_action_status"] {
	case "200":
		q.response.WriteHeader(http.StatusOK)
	case "201":
		q.writeXML(http.StatusCreated, struct {
			XMLName  xml.Name `xml:"PostResponse"`
			Location string
			Bucket   string
			Key      string
			ETag     string
		}{Location: location, Bucket: q.bucket, Key: q.name, ETag: etag})
	default:
		q.response.WriteHeader(http.StatusNoContent)
	}
	return nil
}
