//go:build scenarios

package miniowire

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

const (
	keyID, secret, region = miniotest.RootUser, miniotest.RootPassword, "us-east-1"
	algorithm, isoTime    = "AWS4-HMAC-SHA256", "20060102T150405Z"
	requestTimeout        = 2 * time.Minute
)

type signing string

const (
	headerV4    signing = "version 4"
	presignedV4 signing = "presigned, version 4"
	headerV2    signing = "version 2"
	presignedV2 signing = "presigned, version 2"
	notSigned   signing = "not signed"
)

// request is sent byte for byte. Its texts may have the variables $BUCKET, $UPLOAD and $VERSION.
type request struct {
	method, target, body string
	// headers are lines such as "Range: bytes=0-1". Those in unsigned are added after signing.
	headers, unsigned []string
	// signing is that of the story if it is empty.
	signing signing
	// date is the name of the header with the time, a colon, and the layout of its value.
	date string
	// signedHash is signed in place of the body's hash, and is not sent. This applies to headerV4.
	signedHash string
	// form, if it is set, has the fields of a POST form, which become the body.
	form map[string]string
	// trailers follow a body in aws-chunked encoding, which a signedHash that begins with STREAMING selects.
	trailers []string
	// isEndless is set if the body of a successful response does not end. That body is not read.
	isEndless bool
}

func (r request) String() string {
	return fmt.Sprintf("%s %+q, %s: %+.200q", r.method, r.target, r.signing, slices.DeleteFunc(
		slices.Concat(r.headers, r.unsigned, []string{r.date, r.signedHash, r.form["key"], r.body}), func(s string) bool { return s == "" }))
}

type response struct {
	status int
	// headers are the lines as they were on the wire.
	headers []string
	body    string
}

func cutHeader(line string) (name, value string) {
	name, value, _ = strings.Cut(line, ":")
	return name, strings.Trim(value, " \t")
}

func (r response) header(name string) string {
	for _, line := range r.headers {
		if own, value := cutHeader(line); strings.EqualFold(own, name) {
			return value
		}
	}
	return ""
}

// send signs a request, and sends it on a connection of its own.
func send(address string, r request) (response, error) {
	now := time.Now().UTC()
	r.headers = slices.Clone(r.headers)
	switch {
	case r.form != nil:
		r.encodeForm(now)
	case r.signing == headerV4 || r.signing == presignedV4:
		r.signV4(address, now)
	case r.signing == headerV2 || r.signing == presignedV2:
		r.signV2(now)
	}
	lines := slices.Concat([]string{r.method + " " + r.target + " HTTP/1.1", "Host: " + address, "Connection: close"}, r.headers, r.unsigned)
	if r.method == http.MethodPut || r.method == http.MethodPost {
		lines = append(lines, "Content-Length: "+strconv.Itoa(len(r.body)))
	}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return response{}, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(now.Add(requestTimeout)); err != nil {
		return response{}, err
	}
	if _, err := io.WriteString(conn, strings.Join(lines, "\r\n")+"\r\n\r\n"+r.body); err != nil {
		return response{}, err
	}
	var raw bytes.Buffer
	parsed, err := http.ReadResponse(bufio.NewReader(io.TeeReader(conn, &raw)), &http.Request{Method: r.method})
	if err != nil {
		return response{}, err
	}
	defer parsed.Body.Close()
	var body []byte
	if r.isEndless && parsed.StatusCode == http.StatusOK {
		err = conn.Close()
	} else {
		body, err = io.ReadAll(parsed.Body)
	}
	head, _, _ := strings.Cut(raw.String(), "\r\n\r\n")
	return response{parsed.StatusCode, strings.Split(head, "\r\n")[1:], string(body)}, err
}

func (r *request) addDate(usual string, now time.Time) (name, value string) {
	name, layout := cutHeader(cmp.Or(r.date, usual))
	value = now.Format(layout)
	r.headers = append(r.headers, name+": "+value)
	return name, value
}

func (r *request) addQuery(query url.Values) {
	separator := "?"
	if strings.Contains(r.target, "?") {
		separator = "&"
	}
	r.target += separator + query.Encode()
}

// valuesByName returns the values of the headers by their names in lower case.
func (r *request) valuesByName() map[string][]string {
	values := map[string][]string{}
	for _, line := range r.headers {
		name, value := cutHeader(line)
		values[strings.ToLower(name)] = append(values[strings.ToLower(name)], value)
	}
	return values
}

func hashHex(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

func scopeAt(now time.Time) string { return now.Format("20060102") + "/" + region + "/s3/aws4_request" }

func macV4(text string, now time.Time) string {
	mac := hmac.New(sha256.New, sigv4.DeriveKey(secret, now.Format("20060102"), region))
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil))
}

func (r *request) signV4(address string, now time.Time) {
	payload := "UNSIGNED-PAYLOAD"
	if r.signing == headerV4 {
		r.addDate("x-amz-date: "+isoTime, now)
		payload = cmp.Or(r.signedHash, hashHex(r.body))
	}
	if r.signing == headerV4 && r.signedHash == "" {
		r.headers = append(r.headers, "x-amz-content-sha256: "+payload)
	}
	values := r.valuesByName()
	values["host"] = []string{address}
	names := slices.Sorted(maps.Keys(values))
	signed := strings.Join(names, ";")
	if r.signing == presignedV4 {
		r.addQuery(url.Values{
			"X-Amz-Algorithm": {algorithm}, "X-Amz-Credential": {keyID + "/" + scopeAt(now)}, "X-Amz-Date": {now.Format(isoTime)},
			"X-Amz-Expires": {"600"}, "X-Amz-SignedHeaders": {signed},
		})
	}
	escapedPath, rawQuery, _ := strings.Cut(r.target, "?")
	path, _ := url.PathUnescape(escapedPath)
	query, _ := url.ParseQuery(rawQuery)
	lines := []string{r.method, sigv4.Escape(path, true), strings.ReplaceAll(query.Encode(), "+", "%20")}
	for _, name := range names {
		words := strings.FieldsFunc(strings.Join(values[name], ","), func(c rune) bool { return c == ' ' || c == '\t' })
		lines = append(lines, name+":"+strings.Join(words, " "))
	}
	lines = append(lines, "", signed, payload)
	signature := macV4(strings.Join([]string{algorithm, now.Format(isoTime), scopeAt(now), hashHex(strings.Join(lines, "\n"))}, "\n"), now)
	if r.signing == presignedV4 {
		r.addQuery(url.Values{"X-Amz-Signature": {signature}})
		return
	}
	r.headers = append(r.headers, fmt.Sprintf("Authorization: %s Credential=%s/%s, SignedHeaders=%s, Signature=%s", algorithm, keyID, scopeAt(now), signed, signature))
	if strings.HasPrefix(payload, "STREAMING-AWS4") {
		r.signChunks(signature, now)
	} else if strings.HasPrefix(payload, "STREAMING") {
		r.body = fmt.Sprintf("%x\r\n%s\r\n0\r\n%s\n\r\n\r\n", len(r.body), r.body, strings.Join(r.trailers, "\n"))
	}
}

// signChunks encodes the body as minio-go does, which ends a trailer with an additional line feed.
func (r *request) signChunks(signature string, now time.Time) {
	sign := func(kind string, hashes ...string) string {
		lines := append([]string{algorithm + "-" + kind, now.Format(isoTime), scopeAt(now), signature}, hashes...)
		signature = macV4(strings.Join(lines, "\n"), now)
		return signature
	}
	var body strings.Builder
	for chunk := range slices.Chunk([]byte(r.body), 64<<10) {
		fmt.Fprintf(&body, "%x;chunk-signature=%s\r\n%s\r\n", len(chunk), sign("PAYLOAD", hashHex(""), hashHex(string(chunk))), chunk)
	}
	fmt.Fprintf(&body, "0;chunk-signature=%s\r\n", sign("PAYLOAD", hashHex(""), hashHex("")))
	if r.trailers != nil {
		trailers := strings.Join(r.trailers, "\n") + "\n"
		fmt.Fprintf(&body, "%s\r\nx-amz-trailer-signature:%s\r\n", trailers, sign("TRAILER", hashHex(trailers)))
	}
	r.body = body.String() + "\r\n"
}

// subresources are the parameters of these tests that version 2 signs, in their order.
var subresources = strings.Fields(`delete location partNumber response-content-disposition response-content-type tagging uploadId uploads
	versionId versioning versions`)

func (r *request) signV2(now time.Time) {
	date := strconv.FormatInt(now.Add(10*time.Minute).Unix(), 10)
	if r.signing == headerV2 {
		var name string
		if name, date = r.addDate("Date: "+http.TimeFormat, now); name != "Date" {
			date = ""
		}
	}
	values := r.valuesByName()
	first := func(name string) string { return append(values[name], "")[0] }
	lines := []string{r.method, first("content-md5"), first("content-type"), date}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if strings.HasPrefix(name, "x-amz-") {
			lines = append(lines, name+":"+strings.Join(values[name], ","))
		}
	}
	resource, rawQuery, _ := strings.Cut(r.target, "?")
	query, _ := url.ParseQuery(rawQuery)
	separator := "?"
	for _, name := range subresources {
		for _, value := range query[name] {
			resource += separator + strings.TrimSuffix(name+"="+value, "=")
			separator = "&"
		}
	}
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(strings.Join(append(lines, resource), "\n")))
	signature := base64.StdEncoding.EncodeToString(mac.Sum(nil))
	if r.signing == presignedV2 {
		r.addQuery(url.Values{"AWSAccessKeyId": {keyID}, "Expires": {date}, "Signature": {signature}})
		return
	}
	r.headers = append(r.headers, "Authorization: AWS "+keyID+":"+signature)
}

// encodeForm signs a policy that allows any value in each field.
func (r *request) encodeForm(now time.Time) {
	fields := map[string]string{"x-amz-algorithm": algorithm, "x-amz-date": now.Format(isoTime), "x-amz-credential": keyID + "/" + scopeAt(now)}
	conditions := []string{fmt.Sprintf(`{"bucket": %q}`, strings.Trim(r.target, "/"))}
	for name, value := range fields {
		conditions = append(conditions, fmt.Sprintf(`{%q: %q}`, name, value))
	}
	for name, value := range r.form {
		fields[name] = value
		conditions = append(conditions, fmt.Sprintf(`["starts-with", "$%s", ""]`, name))
	}
	policy := fmt.Sprintf(`{"expiration": %q, "conditions": [%s]}`, now.Add(time.Hour).Format(time.RFC3339), strings.Join(conditions, ", "))
	fields["policy"] = base64.StdEncoding.EncodeToString([]byte(policy))
	fields["x-amz-signature"] = macV4(fields["policy"], now)
	const part = "--line\r\nContent-Disposition: form-data; name=%q%s\r\n\r\n%s\r\n"
	var body strings.Builder
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		fmt.Fprintf(&body, part, name, "", fields[name])
	}
	fmt.Fprintf(&body, part+"--line--\r\n", "file", `; filename="file.txt"`, r.body)
	r.headers, r.body = []string{"Content-Type: multipart/form-data; boundary=line"}, body.String()
}
